"""Checked conversions of text and JSON. Errors never quote a value, which may be huge or secret."""

import re
from collections.abc import Collection, Mapping
from typing import Any, TypeVar

from .errors import MalformedError

T = TypeVar("T")


def to_bytes(value: str | bytes) -> bytes:
    """Encodes text as UTF-8."""
    if isinstance(value, str):
        return value.encode()
    if not isinstance(value, bytes):
        raise TypeError(f"expected str or bytes, got {type(value).__name__}")
    return value


def to_hex(value: str | bytes) -> str:
    return "0x" + to_bytes(value).hex()


def from_hex(text: object) -> bytes:
    if not isinstance(text, str) or len(text) % 2 or not re.fullmatch("0x[0-9a-f]*", text):
        raise MalformedError("expected lowercase 0x hex")
    return bytes.fromhex(text[2:])


def from_decimal(text: object) -> int:
    if not isinstance(text, str) or not re.fullmatch("-?[0-9]{1,39}", text):
        raise MalformedError("expected a decimal string of at most 39 digits")
    return int(text)


def optional(parent: object, name: str, kind: type[T]) -> T | None:
    if not isinstance(parent, Mapping):
        raise MalformedError(f"expected an object with the field {name}")
    value = parent.get(name)
    if value is None or type(value) is kind:
        return value
    raise MalformedError(f"{name}: expected {kind.__name__}")


def required(parent: object, name: str, kind: type[T]) -> T:
    value = optional(parent, name, kind)
    if value is None:
        raise MalformedError(f"{name} is missing")
    return value


def items(parent: object, name: str, limit: int) -> list[Any]:
    """Returns a list field. Nodes omit some lists when they are empty."""
    found = optional(parent, name, list) or []
    if len(found) > limit:
        raise MalformedError(f"{name}: expected at most {limit} items")
    return found


def reject_unknown(value: object, known: Collection[str]) -> None:
    if not isinstance(value, Mapping):
        raise MalformedError(f"expected an object with the fields {', '.join(known)}")
    for name in value:
        if name not in known:
            raise MalformedError(f"unknown field {str(name)[:32]!r:.32}; the fields are {', '.join(known)}")
