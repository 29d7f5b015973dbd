"""POST /webhooks/w/{token}: find the webhook, read the body, verify it, and store the delivery."""

import logging
import re
from dataclasses import dataclass
from urllib.parse import parse_qs

from psycopg.types.json import Jsonb
from starlette.requests import Request
from starlette.responses import JSONResponse

from switchboard.crypto import Keyring
from switchboard.database import Database
from switchboard.errors import ApiError
from switchboard.server.limits import RateLimits, read_body
from switchboard.webhooks.signatures import Delivery, VerificationError, verify

log = logging.getLogger(__name__)

SECRET_HEADER = re.compile("signature|hmac|auth|cookie|token|secret|key|passw|credential|session|jwt")
REDACTED = "[redacted]"


@dataclass(frozen=True)
class IncomingWebhooks:
    database: Database
    keyring: Keyring
    limits: RateLimits
    max_body_bytes: int

    async def receive(self, request: Request) -> JSONResponse:
        token = request.path_params["token"]
        endpoint_id, webhook_id, source_type, secrets = await self._find_webhook(request, token)
        delivery = Delivery(token, request.headers, await read_body(request, self.max_body_bytes))
        try:
            verify(source_type, delivery, secrets)
        except VerificationError as reason:
            self.limits.limit_failures(request)
            log.info("Refused a delivery to webhook %s: %s", webhook_id, reason)
            await self.database.rows("select switchboard_server.refuse_delivery(%s, %s)", token, str(reason))
            raise ApiError("unauthenticated", "The delivery could not be verified.") from None
        self.limits.limit_requests(webhook_id)
        receipt = await self.database.value_within_share(
            endpoint_id,
            "select switchboard_server.receive_delivery(%s, %s, %s, %s)",
            token,
            delivery.body,
            Jsonb(redact_headers(delivery)),
            decode_form_payload(delivery),
        )
        return JSONResponse(receipt, 200 if "challenge" in receipt else 202)

    async def _find_webhook(self, request: Request, token: str) -> tuple[str, str, str, list[str]]:
        query = """select endpoint_id::text, id::text, source_type, encrypted_secrets
                   from switchboard_server.find_webhook(%s)"""
        if "\0" in token or not (rows := await self.database.rows(query, token)):
            self.limits.limit_failures(request)
            raise ApiError("not_found", "No webhook has this URL.")
        endpoint_id, webhook_id, source_type, encrypted_secrets = rows[0]
        secrets = [self.keyring.decrypt(encrypted) for encrypted in encrypted_secrets or []]
        if secrets and secrets[0] is None:
            log.error("No key in SWITCHBOARD_ENCRYPTION_KEYS decrypts the secret of webhook %s.", webhook_id)
            raise ApiError("unavailable", "Deliveries cannot be verified at the moment. Try again later.")
        return endpoint_id, webhook_id, source_type, [secret for secret in secrets if secret]


def redact_headers(delivery: Delivery) -> dict[str, str]:
    """Hide credentials, and the URL's token, which proxies copy into headers such as X-Original-URI."""
    return {
        name: REDACTED if SECRET_HEADER.search(name) else value.replace(delivery.token, REDACTED)
        for name, value in delivery.headers.items()
    }


def decode_form_payload(delivery: Delivery) -> str | None:
    """GitHub, Gitea and Slack can send their JSON as the form field `payload`."""
    is_form = delivery.headers.get("content-type", "").lower().startswith("application/x-www-form-urlencoded")
    # curl labels every body as a form by default, and a JSON string may contain "&payload=".
    if not is_form or not delivery.body.startswith(b"payload="):
        return None
    try:
        (payload,) = parse_qs(delivery.body.decode(), errors="strict", max_num_fields=1)["payload"]
    except (ValueError, KeyError):
        return None
    return None if "\0" in payload else payload
