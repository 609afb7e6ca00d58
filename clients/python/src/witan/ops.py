"""Operations and checks. To add one, declare its fields in wire order, append it to `Op` or `Check`, and export it."""

import re
import secrets
from dataclasses import dataclass, field
from typing import Annotated, Any, Literal, get_args

from .address import Account
from .codec import I128, U64, U128, Blob, Choice, Fields, Int, List, Text
from .entry import MAX_LIST_ITEMS
from .governance import CHANGE
from .limits import MAX_CODE_BYTES, MAX_INPUT_BYTES, MAX_KEY_BYTES, MAX_METHOD_BYTES, MAX_TTL_MS, MAX_VALUE_BYTES
from .parsing import to_bytes


def to_ttl_ms(seconds: float) -> int:
    if not 1 <= seconds * 1000 <= MAX_TTL_MS:
        raise ValueError(f"a TTL must be 0.001 to {MAX_TTL_MS // 1000} seconds")
    return round(seconds * 1000)


def check_method(name: str) -> None:
    if len(name) > MAX_METHOD_BYTES or not re.fullmatch("[A-Za-z0-9][A-Za-z0-9_]*", name):
        raise ValueError(
            f"a method's name has 1 to {MAX_METHOD_BYTES} letters, digits and _, and does not start with _"
        )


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


_Code = Annotated[bytes, Blob(MAX_CODE_BYTES)]
_Input = Annotated[str | bytes, Blob(MAX_INPUT_BYTES)]
# None has no encoding: a client's `sign` replaces it with an estimate.
_Fuel = Annotated[int | None, Int(8)]
_Withdrawal = Annotated[int | None, Int(16)]


def _normalize(op: "ContractOp") -> None:
    if not isinstance(op, Call) and not isinstance(op.code, bytes):
        raise TypeError(f"code must be the bytes of a WebAssembly module, not {type(op.code).__name__}")
    object.__setattr__(op, "input", to_bytes(op.input))


@dataclass(frozen=True)
class Deploy:
    """Creates a contract at `contract_address(signer, salt)`, and passes `input` to its `_init`.

    Only `admin` may upgrade it. The default salt is random, and a client estimates `fuel` if it is None.
    """

    salt: U64 = field(default_factory=lambda: secrets.randbits(64), kw_only=True)
    code: _Code = field(repr=False)
    admin: Account | None = field(default=None, kw_only=True)
    input: _Input = b""
    fuel: _Fuel = field(default=None, kw_only=True)

    def __post_init__(self) -> None:
        _normalize(self)


@dataclass(frozen=True)
class Upgrade:
    """Replaces a contract's code and admin, and passes `input` to the new `_migrate`. Only the admin may sign it.

    `admin` has no default, because None makes the code final. A client estimates `fuel` if it is None.
    """

    contract: Account
    code: _Code = field(repr=False)
    admin: Account | None = field(kw_only=True)
    input: _Input = b""
    fuel: _Fuel = field(default=None, kw_only=True)

    def __post_init__(self) -> None:
        _normalize(self)


@dataclass(frozen=True)
class Call:
    """Runs a method. `deposit` moves from the signer to the contract, which must pay the signer exactly `withdraw`.

    A client estimates `fuel` and `withdraw` if they are None.
    """

    contract: Account
    method: Annotated[str, Text(MAX_METHOD_BYTES)]
    input: _Input = b""
    fuel: _Fuel = field(default=None, kw_only=True)
    deposit: U128 = field(default=0, kw_only=True)
    withdraw: _Withdrawal = field(default=None, kw_only=True)

    def __post_init__(self) -> None:
        _normalize(self)


_FORCED_VALUE = Choice(
    bytes=Blob(MAX_VALUE_BYTES),
    list=List(Blob(MAX_VALUE_BYTES), MAX_LIST_ITEMS),
    counter=I128,
    expiring=Fields(bytes=Blob(MAX_VALUE_BYTES), ttl_ms=U64),
)


@dataclass(frozen=True)
class Force(Keyed):
    """A devnet's write to a key of any owner, as `witan tx force` and a fork make it.

    `value` is a type and its content, such as `("counter", 7)`: see `_FORCED_VALUE`.
    """

    value: Annotated[tuple[str, Any], _FORCED_VALUE]


@dataclass(frozen=True)
class ForceContract:
    """Like `Force`, for a contract's code and admin. The code does not run."""

    contract: Account
    code: _Code = field(repr=False)
    admin: Account | None = field(kw_only=True)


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


@dataclass(frozen=True)
class ThreePhase:
    """Always passes, and selects three-phase commit if the transaction spans shards. `commit="three-phase"` adds it."""


Commit = Literal["two-phase", "three-phase"]
ContractOp = Deploy | Upgrade | Call
ForcedOp = Force | ForceContract
# A member's position is its tag on the wire.
Op = Put | Delete | Append | Add | Transfer | Get | Approve | PutExpiring | Renew | AddBounded | ContractOp | ForcedOp
Check = Absent | Exists | ValueIs | VersionIs | BalanceAtLeast | AtLeast | AtMost | ThreePhase


def commit_checks(commit: Commit) -> tuple[Check, ...]:
    """The checks that select a commit protocol."""
    if commit not in get_args(Commit):
        raise ValueError(f"commit must be one of {', '.join(get_args(Commit))}")
    return (ThreePhase(),) if commit == "three-phase" else ()


def is_incomplete(op: Op) -> bool:
    """Whether it needs an estimate before it can be signed."""
    return isinstance(op, ContractOp) and (op.fuel is None or (isinstance(op, Call) and op.withdraw is None))
