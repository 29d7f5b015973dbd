"""Calls of notify hooks, as their receivers see them. db/tests/notify tests the schedule."""

import asyncio
import json
import socket
import ssl
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import trustme
from psycopg.types.json import Jsonb
from standardwebhooks import Webhook

from servers import ROOT
from shell.support import KEY, wait_until
from switchboard.crypto import Keyring, generate_key, generate_signing_secret
from switchboard.webhooks import client, outgoing

SECRET = generate_signing_secret()
SETTING = "SWITCHBOARD_HOOK_ALLOWED_NETWORKS"


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.body = self.rfile.read(int(self.headers["content-length"]))
        self.server.calls.append(self)
        if self.path == "/slow":
            self.server.stopped.wait()
            return
        if self.path.startswith("/continue/"):
            self.wfile.write(b"HTTP/1.1 100 Continue\r\n\r\n" * int(self.path.removeprefix("/continue/")))
        self.send_response(self.server.statuses.pop(0) if self.server.statuses else 200)
        self.send_header("location", "/redirected")
        self.send_header("content-length", "1000000000")  # the sender must not wait for the body
        self.end_headers()


class Receiver(ThreadingHTTPServer):
    request_queue_size = 100

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.calls, self.statuses, self.stopped = [], [], threading.Event()

    def wait_for(self, count):
        wait_until(lambda: len(self.calls) >= count)
        return self.calls


@pytest.fixture
def receiver():
    with Receiver() as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        yield server
        server.stopped.set()
        server.shutdown()


@pytest.fixture
def server_settings(server_settings):
    return server_settings | {"hook_allowed_networks": "127.0.0.0/30"}


@pytest.fixture
def dns(no_dns, monkeypatch):
    """Maps a name that ends in .test to the answers for its next lookups. Each answer is a list of addresses."""
    answers, getaddrinfo = {}, socket.getaddrinfo

    def look_up(host, *arguments, **options):
        if not str(host).endswith(".test"):
            return getaddrinfo(host, *arguments, **options)
        if not answers.get(host):
            raise socket.gaierror
        return [getaddrinfo(address, *arguments, **options)[0] for address in answers[host].pop(0)]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    return answers


def run(admin, operation, secret=SECRET, key=KEY, **arguments):
    query = "select switchboard.run(%s, %s, %s)"
    return admin.column(query, operation, Jsonb(arguments), Keyring(key).encrypt(secret))[0]


def create_hook(admin, url, endpoint="agent", **options):
    return run(admin, "create_notify_hook", endpoint=endpoint, url=url, **options)["hook"]["id"]


def wait_until_sent(admin):
    wait_until(lambda: not any(hook["calls_pending"] for hook in run(admin, "list_notify_hooks")["hooks"]))


def try_url(admin, url, **options):
    """Send a test call to a new hook. Return the error that the list of hooks shows, or "ok"."""
    hook_id = create_hook(admin, url, **options)
    run(admin, "test_notify_hook", id=hook_id)
    wait_until_sent(admin)
    [hook] = run(admin, "list_notify_hooks")["hooks"]
    run(admin, "delete_notify_hook", id=hook_id)
    return hook["last_error"] or hook["status"]


def test_a_call_is_sent_without_polling_and_signed_with_both_secrets(admin, start_server, receiver, monkeypatch):
    monkeypatch.setattr(outgoing, "POLL_SECONDS", 60)
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", "")
    admin.vend(start_server())
    new_secret = generate_signing_secret()
    run(admin, "rotate_notify_hook", new_secret, id=create_hook(admin, f"{receiver.url}/path?token=1"))
    todo_id = admin.create_todo("Grüße")
    [call] = receiver.wait_for(1)
    assert call.path == "/path?token=1"
    for secret in SECRET, new_secret:
        body = Webhook(secret).verify(call.body, dict(call.headers))
        assert (body["type"], body["todo_id"], body["summary"]) == ("todo.ready", todo_id, "Grüße")


@pytest.mark.slow
def test_a_failed_call_is_repeated_even_without_notifications(admin, start_server, postgres, receiver):
    admin.vend(start_server(listen_url=postgres.url()))  # listens in the wrong database
    receiver.statuses = [503]
    hook_id = create_hook(admin, receiver.url)
    admin.create_todo()
    wait_until_sent(admin)
    first, second = receiver.calls
    [call] = run(admin, "list_hook_calls", id=hook_id)["calls"]
    assert (call["outcome"], call["tries"]) == ("delivered", 2)
    assert first.headers["webhook-id"] == second.headers["webhook-id"] == call["id"]
    assert first.headers["webhook-timestamp"] < second.headers["webhook-timestamp"]


def test_two_servers_send_each_call_once(admin, agent, start_server, receiver):
    start_server()
    create_hook(admin, receiver.url)
    created = [admin.create_todo() for _ in range(100)]
    wait_until_sent(admin)
    assert sorted(json.loads(call.body)["todo_id"] for call in receiver.calls) == created


def test_slow_hooks_delay_no_other_endpoint(admin, agent, base_url, receiver, monkeypatch):
    monkeypatch.setattr(client, "TIMEOUT_SECONDS", 60)
    for _ in range(5):
        create_hook(admin, f"{receiver.url}/slow")
    for _ in range(50):
        admin.create_todo()
    receiver.wait_for(20)
    admin.vend(base_url, "other")
    create_hook(admin, f"{receiver.url}/fast", "other")
    admin.create_todo(slug="other")
    assert [call.path for call in receiver.wait_for(21)] == ["/slow"] * 20 + ["/fast"]


def test_skipped_calls_do_not_delay_a_new_one(admin, start_server, receiver, monkeypatch):
    monkeypatch.setattr(outgoing, "POLL_SECONDS", 60)
    admin.vend(start_server())
    create_hook(admin, receiver.url)
    with admin.connection.transaction():
        admin.column("""select switchboard.claim('agent', (switchboard.create_todo('agent', 'work', 'Taken')).id, 'w')
                        from generate_series(1, 400)""")
        todo_id = admin.create_todo()
    assert json.loads(receiver.wait_for(1)[0].body)["todo_id"] == todo_id


def test_errors_say_what_is_wrong(admin, agent, receiver, dns, monkeypatch):
    receiver.statuses = [307]
    assert "3xx" in try_url(admin, receiver.url)
    assert "SWITCHBOARD_ENCRYPTION_KEYS" in try_url(admin, receiver.url, key=generate_key())
    assert len(receiver.calls) == 1
    assert "connection failed" in try_url(admin, "http://127.0.0.1:1")
    for url in "https://unknown.test", "https://[", "https://a..b", "http://127.0.0.1:99999":
        assert "Check the URL" in try_url(admin, url)
    monkeypatch.setattr(client, "TIMEOUT_SECONDS", 0.1)
    assert "No response" in try_url(admin, f"{receiver.url}/slow")


def test_a_receiver_cannot_keep_the_server_busy_with_interim_responses(admin, agent, receiver):
    assert try_url(admin, f"{receiver.url}/continue/2") == "ok"
    assert "1xx" in try_url(admin, f"{receiver.url}/continue/100")


@pytest.mark.slow
def test_by_default_only_public_https_addresses_are_called(admin, start_server, receiver, dns, monkeypatch, caplog):
    connected, open_connection = [], asyncio.open_connection

    async def connect_to_receiver(address, **_):
        connected.append(address)
        return await open_connection(*receiver.server_address)

    monkeypatch.setattr(asyncio, "open_connection", connect_to_receiver)
    monkeypatch.setattr(outgoing, "IDLE_SECONDS", 0)
    admin.vend(start_server(hook_allowed_networks=""))
    dns["mixed.test"] = [["8.8.8.8", "10.0.0.1"]]
    hosts = """localhost 127.1 0x7f000001 2130706433 0 10.0.0.1 172.16.0.1 192.168.0.1 169.254.169.254 100.64.0.1
        224.0.0.1 [::1] [::] [::ffff:127.0.0.1] [::127.0.0.1] [64:ff9b::7f00:1] [2002:7f00:1::] [fec0::1] [fd00::1]
        [fe80::1] [ff0e::1] mixed.test 8.8.8.8:22"""
    for host in hosts.split():
        assert SETTING in try_url(admin, f"https://{host}/?token=hidden"), host
    assert SETTING in try_url(admin, "http://8.8.8.8:443")
    assert SETTING in caplog.text
    assert "hidden" not in caplog.text

    dns["changing.test"] = [["8.8.8.8"], ["2606:4700::1"], ["127.0.0.1"]]
    assert try_url(admin, "https://changing.test") == try_url(admin, "https://changing.test:8443") == "ok"
    assert SETTING in try_url(admin, "https://changing.test")
    assert connected == ["8.8.8.8", "2606:4700::1"]


def test_tls_is_verified_for_the_host_name(admin, start_server, receiver, dns, monkeypatch, tmp_path):
    authority, context, names = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    authority.issue_cert("hook.test").configure_cert(context)
    context.sni_callback = lambda _socket, name, _context: names.append(name)
    receiver.socket = context.wrap_socket(receiver.socket, server_side=True)
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    admin.vend(start_server())
    dns["hook.test"] = [["127.0.0.2", "127.0.0.1"], ["127.0.0.1"]]  # nothing listens on the first address
    dns["other.test"] = [["127.0.0.1"]]
    port = receiver.server_port

    assert try_url(admin, f"https://hook.test:{port}") == "ok"
    assert "certificate" in try_url(admin, f"https://other.test:{port}")
    trustme.CA().issue_cert("hook.test").configure_cert(context)
    assert "certificate" in try_url(admin, f"https://hook.test:{port}")
    assert names == ["hook.test", "other.test", "hook.test"]
    assert [call.headers["host"] for call in receiver.calls] == [f"hook.test:{port}"]


@pytest.mark.slow
def test_the_example_receiver_accepts_only_signed_calls(admin, agent):
    command = [sys.executable, ROOT / "examples/hook_receiver.py"]
    with subprocess.Popen(command, env={"SIGNING_SECRET": SECRET, "PORT": "0"}, stdout=subprocess.PIPE) as process:
        try:
            url = process.stdout.readline().decode().split()[-1]
            assert "4xx" in try_url(admin, url, secret=generate_signing_secret())
            assert try_url(admin, url) == "ok"
            assert json.loads(process.stdout.readline()) == {"type": "hook.test", "reason": "test", "endpoint": "agent"}
        finally:
            process.kill()
