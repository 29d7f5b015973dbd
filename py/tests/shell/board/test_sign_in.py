"""Links, tokens, cookies and OpenID Connect. db/tests/access/sessions.sql tests how sessions expire."""

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl

import httpx2
import pytest
from authlib.oauth2.rfc7636 import create_s256_code_challenge
from joserfc import jwt
from joserfc.jwk import ECKey

from shell.board.support import OPERATOR, Visitor, link_path, parse, run


def test_a_link_survives_a_preview_and_works_once(admin, agent, base_url):
    link = base_url + link_path(admin)
    Visitor(base_url).get(link)
    assert Visitor.from_link(link).is_signed_in()
    assert Visitor(base_url).press(link, "Sign in").status_code == 401


def test_a_token_leads_to_the_requested_page_and_signing_out_ends_the_session(admin, agent, base_url):
    visitor, token = Visitor(base_url), run(admin, "create_token", human=OPERATOR)["token"]
    assert visitor.press("/todos?state=done", "Sign in", secret=token).url == f"{base_url}/todos?state=done"
    for elsewhere in "//127.0.0.2", "/\\127.0.0.2", "http://127.0.0.2":
        assert visitor.press(f"/sign-in?next={elsewhere}", "Sign in", secret=token).url == f"{base_url}/"
    assert len(run(admin, "list_sessions", human=OPERATOR)["sessions"]) == 1
    cookies = dict(visitor.cookies)
    visitor.press("/sessions", "Sign out")
    visitor.cookies = cookies
    assert not visitor.is_signed_in()


def test_two_servers_on_one_host_keep_their_own_sessions(visitor, admin, start_server):
    second = Visitor(start_server())
    second.cookies = visitor.cookies.jar
    second.press(link_path(admin), "Sign in")
    second.press("/sessions", "Sign out")
    assert visitor.is_signed_in()


def test_behind_an_https_proxy_that_removes_a_path(admin, agent, start_server):
    proxy = Visitor(start_server(public_url="https://example.org/queue"))
    response = proxy.post("/sign-in", data={"secret": link_path(admin).partition("=")[2]}, follow_redirects=False)
    assert response.headers["Location"] == "/queue/"
    cookie, *attributes = response.headers["Set-Cookie"].split("; ")
    assert cookie.startswith("__Host-")
    assert {"Secure", "HttpOnly", "SameSite=lax", "Path=/"} <= set(attributes)
    elements = parse(proxy.get("/", headers={"Cookie": cookie})).select(":not(.skip)")
    addresses = [tag[name] for tag in elements for name in ("href", "src", "action", "data-stream") if tag.get(name)]
    assert {address.split("/")[1] for address in addresses} == {"queue"}
    assert proxy.get("/todos/?state=done", follow_redirects=False).headers["Location"] == "/queue/todos?state=done"


def test_a_trailing_slash_never_leads_to_another_host(visitor, base_url):
    for path in "//evil.example/", "/%5Cevil.example/", "/%09/evil.example/":
        location = visitor.get(base_url + path, follow_redirects=False).headers["Location"]
        assert location in ("/evil.example", "/%5Cevil.example", "/%09/evil.example")


class ProviderHandler(BaseHTTPRequestHandler):
    def do_GET(self):
        issuer = self.server.issuer
        metadata = {name: f"{issuer}/{name}" for name in ("authorization_endpoint", "token_endpoint", "jwks_uri")}
        metadata |= {"issuer": issuer, "id_token_signing_alg_values_supported": ["ES256"]}
        self.answer({"keys": [self.server.key.as_dict(private=False)]} if self.path == "/jwks_uri" else metadata)

    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        assert create_s256_code_challenge(form["code_verifier"]) == self.server.challenge
        assert self.headers["Authorization"] == "Basic Ym9hcmQ6c2VjcmV0"  # board:secret
        self.answer({"access_token": "unused", "token_type": "Bearer", "id_token": self.server.id_token})

    def answer(self, body):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


class Provider(HTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), ProviderHandler)
        self.issuer = f"http://127.0.0.1:{self.server_port}"
        self.key = ECKey.generate_key()

    def authorize(self, visitor, key=None, **changes):
        """Start a sign-in, approve it, and return the address that the browser is sent back to."""
        redirect = visitor.get("/sign-in/oidc?next=/todos", follow_redirects=False)
        query, now = httpx2.URL(redirect.headers["Location"]).params, int(time.time())
        claims = {"iss": self.issuer, "sub": "7", "aud": "board", "iat": now, "exp": now + 60, "nonce": query["nonce"]}
        self.id_token = jwt.encode({"alg": "ES256"}, claims | changes, key or self.key)
        self.challenge = query["code_challenge"]
        return f"{query['redirect_uri']}?code=1&state={query['state']}"


@pytest.fixture
def provider():
    with Provider() as server:
        threading.Thread(target=server.serve_forever, args=[0.02]).start()
        yield server
        server.shutdown()


@pytest.mark.slow
def test_openid_connect_accepts_only_a_valid_token_of_a_known_account(provider, admin, start_server):
    base_url = start_server(oidc_issuer=provider.issuer, oidc_client_id="board", oidc_client_secret="secret")
    admin.vend(base_url)
    visitor = Visitor(base_url)
    assert f"identity add NAME {provider.issuer} 7" in visitor.get(provider.authorize(visitor)).text
    run(admin, "add_identity", human=OPERATOR, issuer=provider.issuer, account="7")
    for fault in {"iss": "x"}, {"aud": "x", "azp": "board"}, {"nonce": "x"}, {"exp": 1}, {"key": ECKey.generate_key()}:
        assert visitor.get(provider.authorize(visitor, **fault)).status_code == 401, fault
    callback = provider.authorize(visitor)
    provider.id_token = None
    assert visitor.get(callback).status_code == 401
    assert not visitor.is_signed_in()
    callback = provider.authorize(visitor)
    assert Visitor(base_url).get(callback).status_code == 401
    assert visitor.get(callback).url.path == "/todos"
    assert visitor.get(callback).status_code == 401


def test_an_unreachable_provider_is_reported(start_server):
    visitor = Visitor(start_server(oidc_issuer="http://127.0.0.1:1", oidc_client_id="board"))
    assert "provider is unavailable" in visitor.get("/sign-in/oidc").text
