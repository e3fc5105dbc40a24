"""Verification of webhook deliveries, which are signed as Standard Webhooks."""

from __future__ import annotations

import base64
import hmac
import re
import time
from collections.abc import Iterable, Sequence
from typing import Protocol

from ._codec import decode
from ._errors import InvalidSignature
from ._models import Event

_TOLERANCE = 300  # in seconds


class Headers(Protocol):
    """A dict, or the headers of a request in any web framework."""

    def items(self) -> Iterable[tuple[str, str]]: ...


def verify_webhook(secret: str | Sequence[str], headers: Headers, body: bytes) -> Event:
    """Returns the event of a delivery, or raises InvalidSignature.

    body must be the raw bytes of the request. During a rotation, pass both secrets. Perigee may deliver an event more
    than once, so drop those whose ID you have seen.
    """
    keys = [_key(text) for text in ([secret] if isinstance(secret, str) else secret)]
    if not keys:
        raise ValueError("pass at least one secret")
    fields = {name.lower(): value for name, value in headers.items()}
    timestamp = fields.get("webhook-timestamp", "")
    if not re.fullmatch(r"[0-9]{1,12}", timestamp):
        raise InvalidSignature("the header Webhook-Timestamp is missing or malformed")
    signed = f"{fields.get('webhook-id', '')}.{timestamp}.".encode(errors="replace") + body
    expected = [b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256")) for key in keys]
    given = fields.get("webhook-signature", "").encode(errors="replace").split()
    if not any(hmac.compare_digest(a, b) for a in expected for b in given):
        raise InvalidSignature("no signature matches: check the secret, and pass the body exactly as it arrived")
    if abs(time.time() - int(timestamp)) > _TOLERANCE:
        raise InvalidSignature(f"the timestamp is more than {_TOLERANCE}s from this machine's clock")
    return decode(Event, body)


def _key(secret: str) -> bytes:
    match = re.fullmatch(r"whsec_([A-Za-z0-9+/]{32,}={0,2})", secret.strip())
    if not match:
        raise ValueError("the secret must be whsec_ and at least 24 bytes in base64, as it was printed")
    return base64.b64decode(match[1])
