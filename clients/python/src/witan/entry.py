"""Stored values. A new type of value needs a variant in `VALUE` and a case in `_value_from_json`."""

from dataclasses import dataclass, field, replace
from typing import Annotated, Self, TypeVar

from .codec import I128, U64, U128, Blob, Choice, Fields, List, Variant, encode, sha256
from .errors import MalformedError
from .limits import MAX_VALUE_BYTES
from .parsing import from_decimal, from_hex, items, optional, required

MAX_LIST_ITEMS = 16_384
MAX_RECORD_BYTES = 768 * 1024

T = TypeVar("T")
Value = bytes | tuple[bytes, ...] | int
VALUE = Choice(
    bytes=Blob(MAX_VALUE_BYTES),
    list=List(Blob(MAX_VALUE_BYTES), MAX_LIST_ITEMS),
    counter=I128,
    balance=U128,
    record=Blob(MAX_RECORD_BYTES),
    expiring=Fields(bytes=Blob(MAX_VALUE_BYTES), expires_at_ms=U64),
)


def _value_from_json(kind: str | None, view: object) -> Value | None:
    match kind:
        case None:
            return None
        case "bytes":
            return from_hex(required(view, "value", str))
        case "list":
            return tuple(map(from_hex, items(view, "value", MAX_LIST_ITEMS)))
        case "counter" | "balance":
            return from_decimal(required(view, "value", str))
    raise MalformedError("unknown value type: the node may be newer than this package")


@dataclass(frozen=True)
class StoredEntry:
    """An entry as the state tree hashes it."""

    value: Annotated[Variant, VALUE]
    version: U128

    def digest(self) -> bytes:
        return sha256(b"witan entry", encode(self))


@dataclass(frozen=True)
class Entry:
    """A key's state. `type` is bytes, list, counter or balance. For an absent key, it and `value` are None.

    Bytes that were put with a TTL have `expires_at_ms`: the block time from which the key is absent.
    If a read in an outcome is `provisional`, that time and `version` are unconfirmed: do not use them in a check.
    In a consistent scan, a `provisional` counter or balance has an exact value, but a version that passes no check.
    A plain read is `out_of_touch` if no quorum confirms the node's chain: it may be stale, or lost in a recovery.
    """

    key: bytes
    type: str | None
    value: Value | None
    version: int
    expires_at_ms: int | None = None
    provisional: bool = field(default=False, compare=False)
    out_of_touch: bool = field(default=False, compare=False)

    @classmethod
    def from_json(cls, view: object, type_field: str = "type") -> Self:
        kind = optional(view, type_field, str)
        key, version = from_hex(required(view, "key", str)), from_decimal(required(view, "version", str))
        expires_at_ms, provisional = optional(view, "expiresAtMs", int), bool(optional(view, "provisional", bool))
        return cls(key, kind, _value_from_json(kind, view), version, expires_at_ms, provisional)

    @classmethod
    def from_stored(cls, key: bytes, stored: StoredEntry | None) -> Self:
        if stored is None:
            return cls(key, None, None, 0)
        kind, content = stored.value
        if kind == "expiring":
            return cls(key, "bytes", content["bytes"], stored.version, content["expires_at_ms"])
        return cls(key, kind, content, stored.version)

    def has_expired(self, time_ms: float) -> bool:
        """Whether the key's TTL has ended at this time, in Unix milliseconds."""
        return self.expires_at_ms is not None and self.expires_at_ms <= time_ms

    def as_bytes(self) -> bytes:
        """Returns the bytes, which are empty for an absent key. Raises `TypeError` for another type."""
        return self._value_or(b"")

    def as_int(self) -> int:
        """Returns the counter or balance, which is 0 for an absent key. Raises `TypeError` for another type."""
        return self._value_or(0)

    def as_list(self) -> tuple[bytes, ...]:
        """Returns the list, which is empty for an absent key. Raises `TypeError` for another type."""
        return self._value_or(())

    def _value_or(self, default: T) -> T:
        if self.value is None:
            return default
        if not isinstance(self.value, type(default)):
            raise TypeError(f"the key holds a value of type {self.type}")
        return self.value


def entries_of(result: object, limit: int) -> list[Entry]:
    """Parses the items of a plain or strict read, or of a scan's page."""
    entries = [Entry.from_json(item) for item in items(result, "items", limit)]
    return [replace(entry, out_of_touch=True) for entry in entries] if optional(result, "outOfTouch", bool) else entries
