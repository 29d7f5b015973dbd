"""POST /webhooks/w/{token}: find the webhook, read the body, verify it, and store the delivery."""

import asyncio
import binascii
import logging
import re
from dataclasses import dataclass
from functools import partial

from cachetools import TTLCache
from psycopg.types.json import Jsonb
from starlette.requests import Request
from starlette.responses import JSONResponse

from switchboard.config import Settings
from switchboard.crypto import Keyring
from switchboard.database import ANONYMOUS, Database, Share
from switchboard.errors import ApiError
from switchboard.http.bodies import MIB, Bodies
from switchboard.http.rates import RateLimits
from switchboard.webhooks.signatures import Delivery, VerificationError, verify

log = logging.getLogger(__name__)

SECRET_HEADER = re.compile("signature|hmac|auth|cookie|token|secret|key|passw|credential|session|jwt")
REDACTED = "[redacted]"


@dataclass(frozen=True, repr=False)
class Webhook:
    id: str
    share: Share
    source_type: str
    secrets: list[str]


class IncomingWebhooks:
    def __init__(self, settings: Settings, database: Database, limits: RateLimits, bodies: Bodies) -> None:
        self._database = database
        # A connection keeps a buffer as large as its largest statement. A person gets one of these two at a time.
        self.database_for_large_bodies = Database(settings.database_url, pool_size=2)
        self._keyring = Keyring(settings.encryption_keys)
        self._limits = limits
        self._bodies = bodies
        self._max_bytes = settings.webhook_max_mib * MIB
        self._lookups: TTLCache[str, asyncio.Task[Webhook | None]] = TTLCache(1000, ttl=1)  # by token

    async def receive(self, request: Request) -> JSONResponse:
        token = request.path_params["token"]
        webhook = await self._limits.look_up(request, token, partial(self._find_webhook, request, token))
        if webhook is None:
            raise ApiError("not_found", "No webhook has this URL.")
        delivery = Delivery(token, request.headers, await self._bodies.read(request, webhook.share, self._max_bytes))
        try:
            verify(webhook.source_type, delivery, webhook.secrets)
        except VerificationError as reason:
            await self._limits.count_failure(request)
            log.info("Refused a delivery to webhook %s: %s", webhook.id, reason)
            refusal = str(reason)
        else:
            return await self._store(request, webhook, delivery)
        del delivery  # free the body before waiting for the database
        await self._database.rows("select switchboard_server.refuse_delivery(%s, %s)", token, refusal, share=ANONYMOUS)
        raise ApiError("unauthenticated", "The delivery could not be verified.")

    async def _find_webhook(self, request: Request, token: str, share: Share) -> Webhook | None:
        """Limit the lookups that a stranger who knows the URL can cause.

        Requests that arrive during a lookup wait for its result. An address with too many failures reuses the last
        result for one second.
        """
        is_failing = await self._limits.has_too_many_failures(request)
        lookup = self._lookups.get(token)
        if lookup is None or (lookup.done() and not is_failing):
            lookup = self._lookups[token] = asyncio.create_task(self._read_webhook(token, share))
        return await asyncio.shield(lookup)

    async def _read_webhook(self, token: str, share: Share) -> Webhook | None:
        query = """select id::text, person_id::text, endpoint_id::text, source_type, encrypted_secrets
                   from switchboard_server.find_webhook(%s)"""
        if "\0" in token or not (rows := await self._database.rows(query, token, share=share)):
            return None
        webhook_id, person_id, endpoint_id, source_type, encrypted_secrets = rows[0]
        secrets = [self._keyring.decrypt(encrypted) for encrypted in encrypted_secrets or []]
        if secrets and secrets[0] is None:
            log.error("No key in SWITCHBOARD_ENCRYPTION_KEYS decrypts the secret of webhook %s.", webhook_id)
            raise ApiError("unavailable", "Deliveries cannot be verified at the moment. Try again later.")
        return Webhook(webhook_id, Share(person_id, endpoint_id), source_type, [*filter(None, secrets)])

    async def _store(self, request: Request, webhook: Webhook, delivery: Delivery) -> JSONResponse:
        await self._limits.count_request(webhook)
        await self._bodies.hold(request, webhook.share, len(delivery.body))
        database = self.database_for_large_bodies if len(delivery.body) > MIB else self._database
        receipt = await database.value(
            "select switchboard_server.receive_delivery(%s, %s, %s, %s)",
            delivery.token,
            delivery.body,
            Jsonb(redact_headers(delivery)),
            decode_form_payload(delivery),
            share=webhook.share,
        )
        return JSONResponse(receipt, 200 if "challenge" in receipt else 202)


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
    encoded = delivery.body.removeprefix(b"payload=")
    if re.search(rb"&|%00|%(?![0-9A-Fa-f]{2})|\0", encoded):  # a second field, NUL, or a broken escape
        return None
    # urllib's unquote takes seconds and 500 MB for 5 MiB. Quoted-printable is the same encoding, with = for %.
    quoted_printable = encoded.replace(b"=", b"=3D").replace(b"%", b"=").replace(b"+", b" ")
    try:
        return binascii.a2b_qp(quoted_printable).decode() or None
    except UnicodeError:
        return None
