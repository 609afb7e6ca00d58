"""Operations and checks. To add one, declare its fields in wire order, append it to `Op` or `Check`, and export it."""

from dataclasses import dataclass
from typing import Annotated, Any

from .address import Account
from .codec import I128, U64, U128, Blob
from .governance import CHANGE
from .limits import MAX_KEY_BYTES, MAX_TTL_MS, MAX_VALUE_BYTES
from .parsing import to_bytes


def to_ttl_ms(seconds: float) -> int:
    if not 1 <= seconds * 1000 <= MAX_TTL_MS:
        raise ValueError(f"a TTL must be 0.001 to {MAX_TTL_MS // 1000} seconds")
    return round(seconds * 1000)


@dataclass(frozen=True)
class Keyed:
    """An operation or check on one key. Text is converted to UTF-8."""

    key: Annotated[str | bytes, Blob(MAX_KEY_BYTES)]

    def __post_init__(self) -> None:
        object.__setattr__(self, "key", to_bytes(self.key))


@dataclass(frozen=True)
class _KeyValue(Keyed):
    value: Annotated[str | bytes, Blob(MAX_VALUE_BYTES)]

    def __post_init__(self) -> None:
        super().__post_init__()
        object.__setattr__(self, "value", to_bytes(self.value))


@dataclass(frozen=True)
class Put(_KeyValue):
    """Sets a key."""


@dataclass(frozen=True)
class Delete(Keyed):
    """Removes a key, if it exists."""


@dataclass(frozen=True)
class Append(_KeyValue):
    """Appends an item to a list. An absent key counts as the empty list."""


@dataclass(frozen=True)
class Add(Keyed):
    """Adds to a counter. An absent key counts as 0."""

    delta: I128


@dataclass(frozen=True)
class Transfer:
    """Moves balance from the signer to an account."""

    to: Account
    amount: U128


@dataclass(frozen=True)
class Get(Keyed):
    """Returns a key's entry in the outcome's `reads`."""


@dataclass(frozen=True)
class Approve:
    """Approves a configuration change, such as `("action", ("upgrade", {"protocol": 2}))`: see governance.py."""

    version: U64
    change: Annotated[tuple[str, Any], CHANGE]


@dataclass(frozen=True)
class PutExpiring(_KeyValue):
    """Sets a key that expires `ttl_ms` after the block that writes it. A later `Put` makes it permanent."""

    ttl_ms: U64


@dataclass(frozen=True)
class Renew(Keyed):
    """Gives an expiring key a new lifetime, and keeps its value and version. Fails on any other key."""

    ttl_ms: U64


@dataclass(frozen=True)
class AddBounded(Keyed):
    """Like `Add`, but fails unless min <= result <= max. Unlike a check, it lets other adds share the key."""

    delta: I128
    min: I128 = -(2**127)
    max: I128 = 2**127 - 1


@dataclass(frozen=True)
class Absent(Keyed):
    """Passes if the key has no value."""


@dataclass(frozen=True)
class Exists(Keyed):
    """Passes if the key has a value."""


@dataclass(frozen=True)
class ValueIs(_KeyValue):
    """Passes if the key holds exactly these bytes."""


@dataclass(frozen=True)
class VersionIs(Keyed):
    """Passes if the key was last written at this version. 0 means absent."""

    version: U128


@dataclass(frozen=True)
class BalanceAtLeast:
    """Passes if the account has at least this balance."""

    account: Account
    amount: U128


@dataclass(frozen=True)
class AtLeast(Keyed):
    """Passes if the key holds a counter of at least this value. An absent key counts as 0."""

    bound: I128


@dataclass(frozen=True)
class AtMost(Keyed):
    """Passes if the key holds a counter of at most this value. An absent key counts as 0."""

    bound: I128


# A member's position is its tag on the wire.
Op = Put | Delete | Append | Add | Transfer | Get | Approve | PutExpiring | Renew | AddBounded
Check = Absent | Exists | ValueIs | VersionIs | BalanceAtLeast | AtLeast | AtMost
