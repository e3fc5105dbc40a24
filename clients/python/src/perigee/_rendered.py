"""The operator's arguments after Airflow has rendered their templates, by default as text.

This module does not import Airflow.
"""

from __future__ import annotations

import ast
import json
from collections.abc import Mapping
from typing import Any

# The texts of a template that has no value, without and with the filter tojson.
_UNSET = ("", "None", "null")


def as_mapping(name: str, value: Any) -> Mapping[str, object]:
    """Also takes the text of "{{ params | tojson }}", which is JSON, and of "{{ params }}", which is Python."""
    if isinstance(value, str):
        value = None if value.strip() in _UNSET else _parse(name, value.strip())
    if value is None or isinstance(value, Mapping):
        return value or {}
    raise TypeError(f"{name} is of type {type(value).__name__}: pass a dict, or a template that renders one")


def _parse(name: str, text: str) -> object:
    try:
        return json.loads(text)
    except ValueError as json_error:
        try:
            return ast.literal_eval(text)
        except (ValueError, SyntaxError, TypeError):
            # The text may have a password, so it is not shown.
            raise ValueError(f"{name} is not JSON ({json_error}): end its template with `| tojson`") from None


def as_resources(values: Mapping[str, Any]) -> dict[str, Any]:
    """Returns those of cpus, memory, disk and gpus that are set, as arguments of start_run."""
    resources: dict[str, Any] = {}
    for name, value in values.items():
        text = str(value).strip()
        if text in _UNSET:
            continue
        if name in ("memory", "disk"):
            resources[name] = text
            continue
        try:
            number = float(text)
        except ValueError:
            raise ValueError(f"{name} is {text!r}: pass a number") from None
        if name == "gpus" and not number.is_integer():
            raise ValueError(f"gpus is {text!r}: pass a whole number")
        resources[name] = int(number) if name == "gpus" else number
    return resources
