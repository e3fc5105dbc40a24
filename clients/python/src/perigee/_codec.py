"""Conversion between JSON and the dataclasses of _models."""

import dataclasses
import functools
import json
import re
from datetime import datetime
from typing import Any, TypeVar, Union, cast, get_args, get_origin, get_type_hints

T = TypeVar("T")


def decode(model: type[T], text: bytes) -> T:
    """Ignores unknown fields, which later versions may add. Raises ValueError for anything but the model."""
    try:
        return cast(T, _convert(model, json.loads(text)))
    except (TypeError, AttributeError) as error:
        raise ValueError(str(error)) from error


@functools.cache
def field_types(model: type) -> dict[str, Any]:
    """Returns the types of a dataclass's fields, without Optional."""
    hints = get_type_hints(model)
    return {name: get_args(hint)[0] if get_origin(hint) is Union else hint for name, hint in hints.items()}


def _convert(kind: Any, value: Any) -> Any:
    if kind is datetime:
        # Before Python 3.11, fromisoformat takes no Z, and only fractions of 3 or 6 digits.
        text = re.sub(r"\.(\d+)", lambda match: "." + match[1].ljust(6, "0")[:6], value)
        return datetime.fromisoformat(text.replace("Z", "+00:00"))
    if get_origin(kind) is list:
        return [_convert(get_args(kind)[0], item) for item in value]
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        for field in dataclasses.fields(kind):
            if field.metadata.get("required") and field.name not in value:  # it may be null, which selects its default
                raise ValueError(f"{field.name} is missing")
        types = field_types(kind)
        return kind(**{k: _convert(types[k], v) for k, v in value.items() if k in types and v is not None})
    return value


def encode(body: Any) -> bytes:
    """Omits fields that have their default. Keys are sorted, since a retry must have the same bytes."""
    return json.dumps(body, default=_fields, sort_keys=True, allow_nan=False).encode()


def _fields(value: Any) -> dict[str, Any]:
    if not dataclasses.is_dataclass(value):
        raise TypeError(f"a {type(value).__name__} cannot be sent as JSON: convert it to a string")
    return {f.name: getattr(value, f.name) for f in dataclasses.fields(value) if getattr(value, f.name) != f.default}
