"""Conversion of parameters and environment variables to the text that the API takes."""

from __future__ import annotations

import json
import numbers
import os
from collections.abc import Mapping, Sequence, Set
from datetime import date, time
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from uuid import UUID


def as_texts(argument: str, values: Mapping[str, object] | None) -> dict[str, str]:
    """Omits the values that are None, so that the job's defaults apply."""
    if not values:
        return {}
    if not hasattr(values, "items"):
        raise TypeError(f"{argument} is of type {type(values).__name__}: pass a dict of names and values")
    return {name: _as_text(name, value) for name, value in values.items() if value is not None}


def _as_text(name: str, value: object) -> str:
    plain = _as_plain(name, value)
    if isinstance(plain, str):
        return plain
    try:
        return json.dumps(plain, ensure_ascii=False, allow_nan=False)
    except (TypeError, ValueError) as error:
        raise type(error)(f"{name} cannot be sent as JSON: {error}") from None


def _as_plain(name: str, value: object) -> object:
    """Returns a value that consists only of the types of JSON."""
    if isinstance(value, Enum):
        return _as_plain(name, value.value)
    if value is None:
        return None
    if isinstance(value, bool):
        return bool(value)
    if isinstance(value, (str, PurePath, UUID)):  # os.fspath would drop the bucket of a path in object storage
        return str(value)
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, Decimal):
        return format(value, "f")  # a float would lose digits
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, numbers.Integral):
        return int(value)
    if isinstance(value, numbers.Real):
        return float(value)
    if isinstance(value, Mapping):
        return {_as_plain(name, key): _as_plain(name, item) for key, item in value.items()}
    if isinstance(value, Set):  # sorted, since a retry in another process must send the same text
        return sorted((_as_plain(name, item) for item in value), key=repr)
    if isinstance(value, Sequence) and not isinstance(value, (bytes, bytearray, memoryview)):
        return [_as_plain(name, item) for item in value]
    raise TypeError(f"{name} has a value of type {type(value).__name__}: convert it to a string")
