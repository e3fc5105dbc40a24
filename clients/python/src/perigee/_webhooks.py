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

    def items(self) -> Iterable[tuple[str | bytes, str | bytes]]: ...


def verify_webhook(
    secret: str | Sequence[str], headers: Headers | Iterable[tuple[str | bytes, str | bytes]], body: bytes | str
) -> Event:
    """Returns the event of a delivery, or raises InvalidSignature.

    headers is a mapping, or a list of pairs as in ASGI. body is the unparsed body of the request. During a rotation,
    pass both secrets. Perigee may deliver an event more than once, so drop those whose ID you have seen.
    """
    keys = [_key(text) for text in ([secret] if isinstance(secret, str) else secret)]
    if not keys:
        raise ValueError("pass at least one secret")
    body = body.encode(errors="replace") if isinstance(body, str) else body
    if not isinstance(body, (bytes, bytearray)):
        raise TypeError(f"the body is a {type(body).__name__}: pass it as it arrived, since the signature covers that")
    pairs = headers.items() if hasattr(headers, "items") else headers
    fields = {_text(name).lower(): _text(value) for name, value in pairs}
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


def _text(value: str | bytes) -> str:
    return value.decode("latin-1") if isinstance(value, bytes) else value


def _key(secret: str) -> bytes:
    match = re.fullmatch(r"whsec_([A-Za-z0-9+/]{32,}={0,2})", secret.strip())
    if not match:
        raise ValueError("the secret must be whsec_ and at least 24 bytes in base64, as it was printed")
    return base64.b64decode(match[1])
