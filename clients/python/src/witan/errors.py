"""The package's errors. Invalid arguments raise `TypeError` or `ValueError` instead."""

from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .calls import FailedCall
    from .ops import Check
    from .outcome import Outcome
    from .transaction import SignedTransaction


class Code(IntEnum):
    """The JSON-RPC error codes that the client acts on."""

    REQUEST_TOO_LARGE = -32007
    REJECTED = -32020
    NOT_FOUND = -32030
    PRUNED = -32031
    ABANDONED = -32035
    RATE_LIMITED = -32040
    UNAUTHORIZED = -32041
    METHOD_NOT_FOUND = -32601
    BAD_PARAMETER = -32602


class WitanError(Exception):
    """The base class. `retryable` says whether the identical request may succeed later on the same node."""

    retryable = False

    def __reduce__(self) -> tuple[Any, ...]:
        # The default would pass `args` to the constructor, but those of the subclasses take other arguments.
        return _restore, (type(self), self.args), vars(self)


def _restore(kind: type[WitanError], args: tuple[object, ...]) -> WitanError:
    return kind.__new__(kind, *args)


class RpcError(WitanError):
    """A node's error response. docs/rpc.md lists the codes and reasons."""

    def __init__(self, code: int, message: str, data: Mapping[str, Any]) -> None:
        super().__init__(message)
        self.code = code
        self.data = data
        self.reason = str(data.get("reason", ""))
        self.hint = str(data.get("hint", ""))
        self.retryable = data.get("retryable") is True


class ScanExpiredError(RpcError):
    """The node has dropped or pruned a consistent scan's view. Do not mix its entries with those of a new scan."""

    def __init__(self, error: RpcError) -> None:
        super().__init__(error.code, "the scan's view has expired: discard its entries, and scan again", error.data)


def is_abandoned(error: WitanError) -> bool:
    """Whether a recovery discarded what was read. That is final, even if a node that missed the recovery disagrees."""
    return isinstance(error, RpcError) and error.code == Code.ABANDONED


class TransportError(WitanError):
    """No response arrived. `sent` is false if the request cannot have reached the node."""

    def __init__(self, message: str, *, sent: bool = True, retryable: bool = True) -> None:
        super().__init__(message)
        self.sent = sent
        self.retryable = retryable


class MalformedError(WitanError, ValueError):
    """A response, document or encoding has the wrong form or exceeds a bound."""


class ProofError(WitanError):
    """A proof is invalid. `reason` has the same names as in the Rust and TypeScript verifiers."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(f"not proved ({reason}): {message}")
        self.reason = reason


class MissingEpochError(ProofError):
    """A proof depends on an epoch that the verifier has not learned."""

    retryable = True

    def __init__(self, reason: str, group: int, epoch: int) -> None:
        super().__init__(reason, f"the members of group {group} in epoch {epoch} are unknown")
        self.group = group
        self.epoch = epoch


class TransactionFailedError(WitanError):
    """A transaction failed, was aborted or expired. It had no effect and never will.

    `check` is the check that failed, or None. Identifying one of several needs protocol version 5.
    `failed_call` has a contract's error code or the cause of its trap, or is None.
    """

    def __init__(self, outcome: "Outcome", checks: Sequence["Check"] = ()) -> None:
        index = outcome.failed_check
        where = "" if index is None else f" at checks[{index}]"
        if call := outcome.failed_call:
            where = f" at ops[{call.op}]: {call.message}"
        super().__init__(f"transaction {outcome.tx_id} had no effect: {outcome.reason or outcome.status}{where}")
        if outcome.reason == "CHECK_FAILED" and len(checks) == 1:
            index = 0
        self.outcome = outcome
        self.failed_call = call
        self.check = checks[index] if index is not None and index < len(checks) else None


class ConflictError(TransactionFailedError):
    """An update used all its attempts. `outcome` is that of the last one."""


class QueryFailedError(WitanError):
    """A contract's method failed in a query. `failed_call` has its error code or the cause of its trap."""

    def __init__(self, method: str, failed_call: "FailedCall") -> None:
        super().__init__(f"the query {method} failed: {failed_call.message}")
        self.failed_call = failed_call


class ClockSkewError(WitanError):
    """A lock was given back, because block time is behind this clock by more than half of its TTL."""


class SigningError(WitanError):
    """A signer failed, timed out or returned an invalid signature, so nothing was sent. `__cause__` is its error."""


class OutcomeUnknownError(WitanError):
    """A transaction may have committed, or may still commit. Signing a replacement could apply it twice."""

    def __init__(self, signed: "SignedTransaction") -> None:
        super().__init__(f"transaction {signed.tx_id} may commit: submit this error's `signed` again to find out")
        self.signed = signed
