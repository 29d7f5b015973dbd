"""How each sender proves that a delivery is genuine. All signatures are HMAC-SHA256 over the bytes as received."""

import base64
import binascii
import hmac
import json
import re
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime

from starlette.datastructures import Headers

from switchboard.http.bearer import bearer_token

TOLERANCE_SECONDS = 300
MAX_SIGNATURES = 10
MAX_JSON_VALUES = 300_000
ID_AND_EVENT_HEADERS = (
    "x-github-delivery",
    "x-github-event",
    "x-gitea-delivery",
    "x-gitea-event",
    "x-delivery-id",
    "webhook-id",
)


class VerificationError(Exception):
    """The message is a reason code for the operator. The sender is not told the reason."""


@dataclass(frozen=True, repr=False)
class Delivery:
    token: str
    headers: Headers
    body: bytes

    def header(self, name: str) -> bytes:
        values = self.headers.getlist(name)
        if len(values) > 1:
            raise VerificationError("duplicate_header")
        if not any(values):
            raise VerificationError("missing_header")
        return values[0].encode("latin-1")


def verify(source_type: str, delivery: Delivery, secrets: list[str]) -> None:
    """Raise VerificationError unless the delivery is genuine. During a rotation there are two secrets."""
    if any(len(delivery.headers.getlist(name)) > 1 for name in ID_AND_EVENT_HEADERS):
        raise VerificationError("duplicate_header")
    SENDERS[source_type](delivery, [secret.encode() for secret in secrets])


def verify_github(delivery: Delivery, keys: list[bytes]) -> None:
    check_signatures([delivery.header("x-hub-signature-256")], b"sha256=", keys, delivery.body)


def verify_gitea(delivery: Delivery, keys: list[bytes]) -> None:
    check_signatures([delivery.header("x-gitea-signature")], b"", keys, delivery.body)


def verify_stripe(delivery: Delivery, keys: list[bytes]) -> None:
    items = [item.strip() for item in delivery.header("stripe-signature").split(b",")]
    timestamps = [item.removeprefix(b"t=") for item in items if item.startswith(b"t=")]
    if len(timestamps) != 1:
        raise VerificationError("invalid_timestamp")
    signatures = [item for item in items if item.startswith(b"v1=")]
    check_signatures(signatures, b"v1=", keys, b"%b.%b" % (timestamps[0], delivery.body))
    check_age(parse_timestamp(timestamps[0]))


def verify_slack(delivery: Delivery, keys: list[bytes]) -> None:
    timestamp = delivery.header("x-slack-request-timestamp")
    check_signatures([delivery.header("x-slack-signature")], b"v0=", keys, b"v0:%b:%b" % (timestamp, delivery.body))
    check_age(parse_timestamp(timestamp))


def verify_standard(delivery: Delivery, keys: list[bytes]) -> None:
    delivery_id, timestamp = delivery.header("webhook-id"), delivery.header("webhook-timestamp")
    # With a timestamp inside the id, an old signed message could be split differently and pass as a new one.
    if re.search(rb"\.\d{10,}(\.|$)", delivery_id):
        raise VerificationError("invalid_delivery_id")
    signatures = delivery.header("webhook-signature").split()
    message = b"%b.%b.%b" % (delivery_id, timestamp, delivery.body)
    check_signatures(signatures, b"v1,", [decode_whsec(key) for key in keys], message, base64.b64encode)
    check_age(parse_timestamp(timestamp))


def verify_cairn(delivery: Delivery, keys: list[bytes]) -> None:
    check_signatures([delivery.header("x-cairn-signature")], b"sha256=", keys, delivery.body)
    check_age(parse_created_at(delivery.body))


def verify_generic(delivery: Delivery, keys: list[bytes]) -> None:
    """The token in the URL is enough. If a bearer token is sent as well, it must be the same."""
    if "authorization" in delivery.headers:
        token = bearer_token(delivery.headers)
        if not hmac.compare_digest(token.encode("latin-1"), delivery.token.encode()):
            raise VerificationError("invalid_token")


SENDERS: dict[str, Callable[[Delivery, list[bytes]], None]] = {
    "github": verify_github,
    "gitea": verify_gitea,
    "stripe": verify_stripe,
    "slack": verify_slack,
    "standard": verify_standard,
    "cairn": verify_cairn,
    "generic": verify_generic,
    "open": lambda delivery, keys: None,
}


def check_signatures(
    signatures: list[bytes],
    prefix: bytes,
    keys: list[bytes],
    message: bytes,
    encode: Callable[[bytes], bytes] = binascii.hexlify,
) -> None:
    """Signatures are compared in encoded form, so only one spelling is valid. An empty key verifies nothing."""
    if len(signatures) > MAX_SIGNATURES:
        raise VerificationError("too_many_signatures")
    valid = [prefix + encode(hmac.digest(key, message, "sha256")) for key in keys if key]
    if not any(hmac.compare_digest(given, expected) for given in signatures for expected in valid):
        raise VerificationError("invalid_signature")


def check_age(signed_at: float) -> None:
    if not abs(time.time() - signed_at) <= TOLERANCE_SECONDS:  # also refuses NaN
        raise VerificationError("stale_timestamp")


def parse_timestamp(text: bytes) -> float:
    if not text.isdigit():
        raise VerificationError("invalid_timestamp")
    return float(text)


def parse_created_at(body: bytes) -> float:
    """Read created_at from a JSON object: Unix time, or ISO 8601 with a time zone."""
    if sum(map(body.count, b",[{")) > MAX_JSON_VALUES:  # parsing them would take hundreds of megabytes
        raise VerificationError("invalid_timestamp")
    with suppress(ValueError, RecursionError):
        match json.loads(body, parse_int=float):
            case {"created_at": float(seconds)}:
                return seconds
            case {"created_at": str(text)} if (created_at := datetime.fromisoformat(text)).tzinfo:
                return created_at.timestamp()
    raise VerificationError("invalid_timestamp")


def decode_whsec(secret: bytes) -> bytes:
    """Standard Webhooks writes a key as whsec_<base64>, often without padding. Other secrets are used as they are."""
    if secret.startswith(b"whsec_"):
        encoded = secret.removeprefix(b"whsec_")
        with suppress(ValueError):
            return base64.b64decode(encoded + b"=" * (-len(encoded) % 4), validate=True)
    return secret
