"""A contract's address and keys, and what nodes report about it."""

from dataclasses import dataclass
from typing import Self

from .address import Account, address_of, public_key_of
from .calls import FailedCall
from .codec import U32, Hash, Int, decode, sha256
from .errors import MalformedError
from .parsing import from_decimal, from_hex, optional, required, to_bytes


def contract_address(creator: str, salt: int) -> str:
    """Returns the address of the contract that the account `creator` deploys with this salt."""
    return address_of(sha256(b"witan contract", public_key_of(creator), Int(8).write(salt)))


class ContractKeys:
    """A contract's keys, for reads, proofs and checks. Only the contract's own operations write them.

    `descriptor` holds a `ContractDescriptor`, `code` the two parts of the module, and `event_count` a little-endian
    u64.
    """

    def __init__(self, contract: str) -> None:
        public_key_of(contract)
        self._tag = tag = f"{{{contract}}}".encode()
        self.descriptor = b"@/contract/" + tag
        self.code = (b"@/code/" + tag + b"/0", b"@/code/" + tag + b"/1")
        self.event_count = b"@/events/" + tag

    def data(self, key: str | bytes = b"") -> bytes:
        """Returns the ledger's key for a key in the contract's storage. The default is the prefix of them all."""
        return b"@/data/" + self._tag + b"/" + to_bytes(key)


@dataclass(frozen=True)
class ContractDescriptor:
    """The SHA-256 and size of a contract's module, and the account that may upgrade it, if any."""

    abi: U32
    code_hash: Hash
    code_bytes: U32
    admin: Account | None

    @classmethod
    def from_bytes(cls, data: bytes) -> Self:
        """Decodes the value of `ContractKeys.descriptor`."""
        return decode(cls, data)


@dataclass(frozen=True)
class ContractInfo:
    """A contract after a block. `events` counts its events, and `version` is that of its descriptor's key.

    `out_of_touch` is as in `Entry`.
    """

    contract: str
    descriptor: ContractDescriptor
    version: int
    balance: int
    events: int
    group: int
    height: int
    out_of_touch: bool = False

    @classmethod
    def from_json(cls, view: object, contract: str) -> Self:
        _require_contract(view, contract)
        code_hash, admin = from_hex(required(view, "codeHash", str)), optional(view, "admin", str)
        if admin is not None:
            public_key_of(admin)
        return cls(
            contract=contract,
            descriptor=ContractDescriptor(
                required(view, "abi", int), code_hash, required(view, "codeBytes", int), admin
            ),
            version=from_decimal(required(view, "version", str)),
            balance=from_decimal(required(view, "balance", str)),
            events=required(view, "events", int),
            group=required(view, "group", int),
            height=required(view, "height", int),
            out_of_touch=bool(optional(view, "outOfTouch", bool)),
        )


@dataclass(frozen=True)
class QueryResult:
    """A method's output on the state after a block. `out_of_touch` is as in `Entry`."""

    output: bytes
    fuel_used: int
    group: int
    height: int
    out_of_touch: bool = False


def query_result_of(view: object) -> QueryResult | FailedCall:
    if (failure := optional(view, "failedCall", dict)) is not None:
        return FailedCall.from_json(failure)
    output, fuel_used = from_hex(required(view, "output", str)), required(view, "fuelUsed", int)
    group, height = required(view, "group", int), required(view, "height", int)
    return QueryResult(output, fuel_used, group, height, bool(optional(view, "outOfTouch", bool)))


@dataclass(frozen=True)
class ContractEvent:
    """`sequence` numbers a contract's events from 0. `group` and `height` name the block that decided `tx_id`."""

    contract: str
    sequence: int
    data: bytes
    tx_id: str
    signer: str
    group: int
    height: int

    @classmethod
    def from_json(cls, view: object, contract: str) -> Self:
        _require_contract(view, contract)
        return cls(
            contract=contract,
            sequence=required(view, "sequence", int),
            data=from_hex(required(view, "data", str)),
            tx_id=required(view, "txId", str),
            signer=required(view, "signer", str),
            group=required(view, "group", int),
            height=required(view, "height", int),
        )


def _require_contract(view: object, contract: str) -> None:
    if required(view, "contract", str) != contract:
        raise MalformedError("the response is for another contract")
