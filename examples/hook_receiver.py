"""Receives the calls of a notify hook, verifies their signature and prints them. See docs/notifications.md.

Usage: SIGNING_SECRET=whsec_... [PORT=9000] python3 examples/hook_receiver.py
"""

import base64
import hmac
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SECRET = os.environ.get("SIGNING_SECRET") or sys.exit(__doc__)
KEY = base64.b64decode(SECRET.removeprefix("whsec_")) if SECRET.startswith("whsec_") else SECRET.encode()


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if not self.is_signed(body):
            self.send_error(401, "Wrong signature. Check SIGNING_SECRET.")
            return
        self.send_response(204)
        self.end_headers()
        print(body.decode(), flush=True)  # a real receiver would start a worker here

    def is_signed(self, body: bytes) -> bool:
        timestamp = self.headers.get("webhook-timestamp", "")
        if not timestamp.isdecimal() or abs(time.time() - int(timestamp)) > 300:
            return False
        message = f"{self.headers['webhook-id']}.{timestamp}.".encode() + body
        expected = b"v1," + base64.b64encode(hmac.digest(KEY, message, "sha256"))
        signatures = self.headers.get("webhook-signature", "").encode().split()
        return any(hmac.compare_digest(signature, expected) for signature in signatures)


with ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", 9000))), Receiver) as server:
    print(f"Listening on http://127.0.0.1:{server.server_port}", flush=True)
    server.serve_forever()
