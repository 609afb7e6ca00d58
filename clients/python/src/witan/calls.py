"""The results and failures of contract operations, as receipts record them (docs/protocol.md, Contracts)."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Annotated, Self

from .address import public_key_of
from .codec import U64, Blob, decode
from .entry import Entry
from .errors import MalformedError
from .limits import MAX_OPS, MAX_RESULT_BYTES
from .parsing import optional, required

# A cause's position is its tag on the wire.
CAUSES = {
    "REJECTED": "the contract returned an error code",
    "OUT_OF_FUEL": "the contract ran out of fuel",
    "UNREACHABLE": "the contract panicked, or reached an unreachable instruction",
    "BAD_POINTER": "the contract accessed memory out of bounds",
    "BAD_INDIRECT_CALL": "the contract called an invalid function pointer",
    "ARITHMETIC": "the contract divided by zero, or a division or conversion overflowed",
    "CALL_DEPTH": "the contract nested more than 256 function calls",
    "LIMIT_EXCEEDED": "a key, a value, a payment, or the output and events exceeded their limit",
    "READ_ONLY": "a query tried to write, pay or emit an event",
    "WRONG_WITHDRAWAL": "the contract's payments differ from the call's withdraw amount",
    "NO_CONTRACT": "there is no contract at this address",
    "NO_METHOD": "the contract has no such method, or no _init or _migrate to take the input",
    "CONTRACT_EXISTS": "the signer has already deployed a contract with this salt",
    "NOT_ADMIN": "the signer is not the contract's admin, or the contract has none",
    "INVALID_CODE": "the module is not a valid contract; `witan contract check` says why",
    "TOO_MUCH_CODE": "the transaction's contracts in one shard have more than 240 KiB of code",
}
_RESULT_KEY = re.compile(rb"@/result/\{([a-z0-9]+)\}")


@dataclass(frozen=True)
class FailedCall:
    """Why the operation at index `op` failed. `code` is the contract's own error code if `cause` is `REJECTED`."""

    op: int
    cause: str
    code: int | None = None

    @classmethod
    def from_json(cls, view: object) -> Self:
        op, cause, code = required(view, "op", int), required(view, "cause", str), optional(view, "code", int)
        if not (0 <= op < MAX_OPS and re.fullmatch("[A-Z0-9_]{1,64}", cause) and 0 <= (code or 0) < 2**32):
            raise MalformedError("invalid description of a failed call")
        if cause == "REJECTED" and code is None:
            raise MalformedError("a rejected call has no error code")
        return cls(op, cause, code)

    @property
    def message(self) -> str:
        """A description for users. It is not a node's text, so it is also available offline and safe to print."""
        if self.cause == "REJECTED":
            return f"the contract returned error code {self.code}"
        return CAUSES.get(self.cause, f"the contract failed with {self.cause}")


@dataclass(frozen=True)
class StoredResult:
    """A result as a receipt encodes it."""

    fuel_used: U64
    output: Annotated[bytes, Blob(MAX_RESULT_BYTES)]
    first_event: U64
    events: Annotated[tuple[Annotated[bytes, Blob(MAX_RESULT_BYTES)], ...], MAX_RESULT_BYTES // 4]


@dataclass(frozen=True)
class CallResult:
    """The result of a deploy, an upgrade or a call. `first_event` is the sequence number of `events[0]`, if any."""

    contract: str
    fuel_used: int
    output: bytes
    first_event: int
    events: tuple[bytes, ...]


def result_owner(read: Entry) -> str | None:
    """Returns the contract whose result this read is. A plain get of the same key has no value."""
    match = _RESULT_KEY.fullmatch(read.key)
    if match is None or read.type != "bytes":
        return None
    contract = match[1].decode()
    public_key_of(contract)
    return contract


def results_in(reads: Iterable[Entry]) -> tuple[CallResult, ...]:
    return tuple(
        CallResult(contract, **vars(decode(StoredResult, read.as_bytes())))
        for read in reads
        if (contract := result_owner(read))
    )
