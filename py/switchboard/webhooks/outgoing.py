"""Takes the calls of notify hooks from the outbox, signs and sends them. The database decides about retries."""

import asyncio
import json
import logging
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from uuid import UUID

from standardwebhooks import Webhook

from switchboard.config import Settings, parse_networks
from switchboard.crypto import Keyring
from switchboard.database import Database
from switchboard.errors import ApiError
from switchboard.listener import ALL, Listener
from switchboard.operations import Json
from switchboard.webhooks.client import HookClient, HookError
from switchboard.webhooks.signatures import decode_whsec

log = logging.getLogger(__name__)

MAX_CALLS = 200
MAX_CALLS_PER_HOOK = 4  # an endpoint has up to 5 hooks, so it can occupy a tenth of MAX_CALLS
POLL_SECONDS = 1  # finds retries and nudges, and calls whose notification was lost
IDLE_SECONDS = 0.1  # limits the queries caused by todos that have no hook


@dataclass(eq=False, repr=False)
class HookCall:
    endpoint_id: UUID
    hook_id: UUID
    id: UUID
    try_number: int
    url: str
    encrypted_secrets: list[bytes]
    body: Json


class HookSender:
    def __init__(self, settings: Settings) -> None:
        # Its own connections and threads, so that many calls or a slow name server delay no request.
        self._database = Database(settings.database_url, pool_size=2)
        self._resolver = ThreadPoolExecutor(MAX_CALLS)
        self._client = HookClient(parse_networks(settings.hook_allowed_networks), self._resolver)
        self._keyring = Keyring(settings.encryption_keys)
        self._sending: set[HookCall] = set()

    async def run(self, listener: Listener) -> None:
        with self._resolver, listener.subscribe(ALL) as subscription:
            async with self._database.pool, asyncio.TaskGroup() as tasks:
                while True:
                    calls = await self._take_calls()
                    self._sending.update(calls)
                    for call in calls:
                        tasks.create_task(self._deliver(call)).add_done_callback(lambda _: subscription.notify())
                    if not calls:
                        await asyncio.sleep(IDLE_SECONDS)
                    await subscription.wait(POLL_SECONDS)

    async def _take_calls(self) -> list[HookCall]:
        query = """select endpoint_id, hook_id, id, try, url, encrypted_secrets, body
                   from switchboard_server.take_hook_calls(%s, %s, %s)"""
        hook_ids = [call.hook_id for call in self._sending]
        try:
            rows = await self._database.rows(query, MAX_CALLS - len(hook_ids), MAX_CALLS_PER_HOOK, hook_ids)
        except ApiError:  # already logged
            return []
        return [HookCall(*row) for row in rows]

    async def _deliver(self, call: HookCall) -> None:
        error = await self._send(call)
        with suppress(ApiError):  # the call will be sent again
            query = "select switchboard_server.finish_hook_call(%s, %s, %s, %s)"
            await self._database.rows(query, str(call.endpoint_id), call.id, call.try_number, error)
        self._sending.remove(call)

    async def _send(self, call: HookCall) -> str | None:
        """Return what went wrong, or None."""
        body = json.dumps(call.body).encode()
        try:
            await self._client.post(call.url, self._signed_headers(call, body), body)
        except HookError as error:
            log.warning("Notify hook %s of endpoint %s failed: %s", call.hook_id, call.body["endpoint"], error)
            return str(error)
        except Exception:  # no URL or response may stop the calls of other hooks
            log.exception("Notify hook %s failed unexpectedly.", call.hook_id)
            return "The call could not be sent. Check the URL and the server's log."
        return None

    def _signed_headers(self, call: HookCall, body: bytes) -> dict[str, str]:
        """See https://www.standardwebhooks.com. After a rotation, there is a signature for each of the two secrets."""
        secrets = [secret for encrypted in call.encrypted_secrets if (secret := self._keyring.decrypt(encrypted))]
        if not secrets:
            raise HookError("Cannot decrypt the secret. Add its key to SWITCHBOARD_ENCRYPTION_KEYS or rotate the hook.")
        now = datetime.now(UTC)
        signatures = [Webhook(decode_whsec(secret.encode())).sign(str(call.id), now, body) for secret in secrets]
        return {
            "content-type": "application/json",
            "user-agent": "Switchboard",
            "webhook-id": str(call.id),
            "webhook-timestamp": str(int(now.timestamp())),
            "webhook-signature": " ".join(signatures),
        }
