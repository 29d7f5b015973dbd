"""Incoming webhooks, from the HTTP request to the claimed todo."""

import base64
import json
from contextlib import ExitStack
from dataclasses import replace
from datetime import UTC, datetime
from urllib.parse import urlencode

import pytest

from shell.support import KEY, SIGNING_SENDERS, http, lease, start_request

MIB = 1024 * 1024
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def test_every_sender_creates_one_todo_per_delivery_id(admin, agent, base_url):
    trust_modes = dict.fromkeys(SIGNING_SENDERS, "signed") | {"generic": "token", "open": "open"}
    for source_type, trust_mode in trust_modes.items():
        sender = admin.create_open_webhook(base_url) if source_type == "open" else agent.create_webhook(source_type)
        responses = [sender.deliver(), sender.deliver(age=10), sender.deliver(delivery_id="d2")]
        assert [(r.status_code, r.json()["created"]) for r in responses] == [(202, 1), (202, 0), (202, 1)], source_type
        assert responses[0].json()["trust_mode"] == trust_mode
        assert [agent.call("claim_next")["todo"]["payload"]["id"] for _ in range(2)] == ["d1", "d2"]


@pytest.mark.parametrize("source_type", SIGNING_SENDERS)
def test_forgeries_get_the_same_answer_and_use_up_nothing(admin, agent, source_type):
    sender = agent.create_webhook(source_type)
    body, headers = sender.sign()
    (name, signature), *rest = headers.items()
    values = ["", b"\xff\xfe", signature[:-2], signature + "0", signature[:-40] + signature[-40:].upper()]
    forgeries = [(body, [(name, value), *rest]) for value in values]
    forgeries += [(body, rest), (body + b" ", headers), replace(sender, secret="").sign()]
    forgeries += [(body, [*headers.items(), twice]) for twice in headers.items() if twice[0] != "Content-Type"]
    forgeries += [replace(sender, source_type=other).sign() for other in SIGNING_SENDERS if other != source_type]
    responses = [http.post(sender.url, content=content, headers=forged) for content, forged in forgeries]
    assert {(response.status_code, response.text) for response in responses} == {(401, responses[0].text)}
    assert admin.states() == []
    assert admin.column("select id from switchboard.events") == []
    assert sender.deliver().json()["created"]


def test_timestamps_must_be_within_five_minutes(agent):
    for source_type in "stripe", "slack", "standard", "cairn":
        sender = agent.create_webhook(source_type)
        assert [sender.deliver(age=age).status_code for age in (-310, -290, 290, 310)] == [401, 202, 202, 401]


def test_cairn_needs_an_unambiguous_time_in_the_body(agent):
    sender, now = agent.create_webhook("cairn"), datetime.now(UTC).strftime("%FT%T")
    for created_at, status in (f"{now}Z", 202), (now, 401), (None, 401), (float("nan"), 401), ("today", 401):
        assert sender.deliver(json.dumps({"created_at": created_at}).encode()).status_code == status


def test_one_of_at_most_ten_signatures_must_match(agent):
    for source_type, name, wrong in ("stripe", "Stripe-Signature", "v1=0,"), ("standard", "Webhook-Signature", "v1,0 "):
        sender = agent.create_webhook(source_type)
        body, headers = sender.sign()
        for count, status in (9, 202), (10, 401):
            response = http.post(sender.url, content=body, headers=headers | {name: wrong * count + headers[name]})
            assert response.status_code == status


def test_part_of_an_old_standard_delivery_cannot_pass_as_a_new_one(agent):
    sender, now = agent.create_webhook("standard"), str(int(datetime.now(UTC).timestamp()))
    _, headers = sender.sign(f"{now}.rest".encode(), age=3600)
    headers |= {"Webhook-Id": f"d1.{headers['Webhook-Timestamp']}", "Webhook-Timestamp": now}
    assert http.post(sender.url, content=b"rest", headers=headers).status_code == 401


def test_a_bearer_token_must_match_the_url(agent):
    sender = agent.create_webhook("generic")
    for token, status in (sender.url.rpartition("/")[2], 202), ("wrong", 401):
        assert sender.deliver(headers={"Authorization": f"Bearer {token}"}).status_code == status


def test_repeated_deliveries_share_a_todo_while_it_is_live(admin, agent, threads):
    sender = agent.create_webhook()
    answers = list(threads.map(lambda number: sender.deliver(b'{"n": %d}' % number).json(), range(20)))
    assert sum(answer["created"] for answer in answers) == 1
    todo = agent.call("claim_next")["todo"]
    assert {answer["todos"][0]["id"] for answer in answers} == {todo["id"]}
    agent.call("complete", **lease(todo))
    sender.deliver()
    agent.create_webhook().deliver()
    assert admin.states() == ["done", "pending", "pending"]


def test_the_signature_covers_the_bytes_as_sent(agent):
    for body, headers, payload in [
        ('\ufeff{"a":\r\n"<>&é\\u00e9", "b": 1.0}\n'.encode(), {}, {"a": "<>&éé", "b": 1.0}),
        (urlencode({"payload": '{"a": "é &+"}'}).encode(), FORM, {"a": "é &+"}),
        (b'payload={"a":\r\n"=41_%3d41%2541+"}', FORM, {"a": "=41_=41%41 "}),
        (b'{"a": "&payload=1&"}', FORM, {"a": "&payload=1&"}),
        (b'{"a": 1e500}', {}, {"a": "1" + "0" * 500}),
    ]:
        assert agent.create_webhook().deliver(body, headers=headers).status_code == 202
        assert agent.call("claim_next")["todo"]["payload"] == payload


def test_a_verified_body_is_never_refused_for_its_content(admin, agent):
    bodies = [b'{"a":"\\u0000"}', b'"\\ud800"', b"1e131000", b"[" * 10_000 + b"]" * 10_000, b"text", b"", b"null"]
    bodies += [b"\xff\0", b"payload=%00", b"payload=%ff", b"payload=", b"x" * 5 * MIB]
    sender = agent.create_webhook()
    for number, body in enumerate(bodies):
        response = sender.deliver(body, str(number), headers=FORM if body.startswith(b"payload") else {})
        assert response.status_code == 202, body[:20]
        assert agent.call("claim_next")["todo"]["id"] == response.json()["todos"][0]["id"]
    assert set(admin.column("select body from switchboard_private.events")) == set(bodies)


def test_a_large_body_is_refused_before_it_ends(agent):
    url = agent.create_webhook().url
    with start_request(url, {"Content-Length": 5 * MIB + 1}) as upload:
        assert upload.recv(12) == b"HTTP/1.1 413"
    with start_request(url, {"Transfer-Encoding": "chunked"}) as upload:
        upload.sendall(b"%x\r\n%b" % (6 * MIB, b"x" * (5 * MIB + 1)))
        assert upload.recv(12) == b"HTTP/1.1 413"


@pytest.mark.slow
def test_the_limit_for_bodies_can_be_raised(admin, start_server):
    sender = admin.vend(start_server(webhook_max_mib=25)).create_webhook()
    assert sender.deliver(b'{"text": "%b"}' % (b"x" * 25_000_000)).status_code == 202


def test_slow_uploads_do_not_block_deliveries(agent, base_url):
    sender = agent.create_webhook()
    refusals = {f"{base_url}/webhooks/w/unknown": 404, f"{base_url}/webhooks/w/%00": 404, agent.url: 401}
    with ExitStack() as uploads:
        for url in [*refusals, sender.url] * 15:
            upload = uploads.enter_context(start_request(url, {"Content-Length": 1000}))
            if url in refusals:
                assert upload.recv(12) == b"HTTP/1.1 %d" % refusals[url]
        assert sender.deliver().status_code == 202


def test_pings_are_answered_and_create_no_todo(admin, agent):
    assert agent.create_webhook().deliver(headers={"X-GitHub-Event": "ping"}).status_code == 202
    response = agent.create_webhook("slack").deliver(b'{"type": "url_verification", "challenge": "abc"}')
    assert (response.status_code, response.json()) == (200, {"challenge": "abc"})
    assert admin.states() == []


def test_secrets_are_not_stored_in_plain_text(admin, agent):
    sender = agent.create_webhook()
    token = sender.url.rpartition("/")[2]
    headers = dict.fromkeys(["Authorization", "Cookie", "X-Api-Key"], "private")
    sender.deliver(headers=headers | {"X-Original-URI": sender.url, "User-Agent": "kept"})
    [stored] = admin.column("select headers::text from switchboard_private.events")
    assert [text for text in ("kept", "private", "sha256=", token) if text in stored] == ["kept"]
    [[encrypted]] = admin.column("select encrypted_secrets from switchboard_server.find_webhook(%s)", token)
    assert sender.secret.encode() not in encrypted


def test_the_previous_secret_works_during_a_rotation(agent):
    sender = agent.create_webhook(signing_secret="chosen by the sender")
    secrets = ["chosen by the sender"]
    for expected in [202, 202], [401, 202, 202]:
        secrets.append(agent.call("rotate_webhook", id=sender.webhook_id)["signing_secret"])
        assert [replace(sender, secret=secret).deliver().status_code for secret in secrets] == expected


def test_the_encryption_key_can_be_rotated(agent, base_url, start_server):
    def at(url, client):
        return replace(client, url=client.url.replace(base_url, url))

    sender, new_key = agent.create_webhook(), base64.b64encode(b"\xfb" * 32).decode()
    both_keys, only_new_key = start_server(encryption_keys=f"{new_key},{KEY}"), start_server(encryption_keys=new_key)
    assert at(both_keys, sender).deliver().status_code == 202
    assert at(only_new_key, sender).deliver().status_code == 503
    at(both_keys, agent).call("rotate_webhook", id=sender.webhook_id, signing_secret=sender.secret)
    assert at(only_new_key, sender).deliver().status_code == 202
