"""A transaction's status, as a node reports it."""

import re
from dataclasses import dataclass
from typing import Self

from .calls import CallResult, FailedCall, results_in
from .entry import Entry
from .errors import MalformedError
from .limits import MAX_CHECKS, MAX_OPS
from .parsing import items, optional, required

# The reasons that depend on other transactions or on timing, so that a new attempt may succeed.
CONFLICTS = ("CHECK_FAILED", "CONFLICT", "DEADLINE")
FINAL = 3
STAGES = {"unknown": 0, "accepted": 1, "pending": 2} | dict.fromkeys(
    ("committed", "failed", "aborted", "expired"), FINAL
)


@dataclass(frozen=True)
class Outcome:
    """`group` and `height` name the deciding block, and `reads` has the results of the `Get` operations.

    `failed_check` is the index of a check that failed. Protocol version 5 records it if there are several checks.
    `calls` has the results of the contract operations, which are also among `reads`, and `failed_call` their failure.
    `witnessed` is the outcome of a three-phase transaction while only another group than its coordinator reports it.
    There is then no `height`, and a commit with reads stays `pending`.
    """

    tx_id: str
    status: str
    reason: str | None = None
    reads: tuple[Entry, ...] = ()
    group: int | None = None
    height: int | None = None
    sealed: bool = False
    applied: bool = False
    failed_check: int | None = None
    calls: tuple[CallResult, ...] = ()
    failed_call: FailedCall | None = None
    witnessed: str | None = None

    @classmethod
    def from_json(cls, view: object, tx_id: str) -> Self:
        status, result = required(view, "status", str), optional(view, "result", dict) or {}
        reason, failed_check = optional(result, "reason", str), optional(result, "failedCheck", int)
        if required(view, "txId", str) != tx_id:
            raise MalformedError("the status is for another transaction")
        if status not in STAGES or not re.fullmatch("[A-Z0-9_]{0,64}", reason or ""):
            raise MalformedError("invalid transaction status")
        if failed_check is not None and not 0 <= failed_check < MAX_CHECKS:
            raise MalformedError("the index of the failed check is out of range")
        reads = tuple(map(Entry.from_json, items(result, "reads", MAX_OPS)))
        failed_call = optional(result, "failedCall", dict)
        witnessed = optional(optional(view, "witness", dict) or {}, "outcome", str)
        if witnessed not in (None, "committed", "aborted"):
            raise MalformedError("invalid outcome of a witness")
        return cls(
            tx_id=tx_id,
            status=status,
            reason=reason,
            reads=reads,
            group=optional(view, "group", int),
            height=optional(view, "height", int),
            sealed=required(view, "sealed", bool),
            applied=required(view, "applied", bool),
            failed_check=failed_check,
            calls=results_in(reads),
            failed_call=None if failed_call is None else FailedCall.from_json(failed_call),
            witnessed=witnessed,
        )

    @property
    def is_final(self) -> bool:
        return STAGES[self.status] == FINAL
