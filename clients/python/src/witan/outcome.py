"""A transaction's status, as a node reports it."""

import re
from dataclasses import dataclass
from typing import Self

from .entry import Entry
from .errors import MalformedError
from .limits import MAX_OPS
from .parsing import items, optional, required

FINAL = 3
STAGES = {"unknown": 0, "accepted": 1, "pending": 2} | dict.fromkeys(
    ("committed", "failed", "aborted", "expired"), FINAL
)


@dataclass(frozen=True)
class Outcome:
    """`group` and `height` name the deciding block, and `reads` has the results of the `Get` operations."""

    tx_id: str
    status: str
    reason: str | None = None
    reads: tuple[Entry, ...] = ()
    group: int | None = None
    height: int | None = None
    sealed: bool = False
    applied: bool = False

    @classmethod
    def from_json(cls, view: object, tx_id: str) -> Self:
        status, result = required(view, "status", str), optional(view, "result", dict) or {}
        reason = optional(result, "reason", str)
        if required(view, "txId", str) != tx_id:
            raise MalformedError("the status is for another transaction")
        if status not in STAGES or not re.fullmatch("[A-Z0-9_]{0,64}", reason or ""):
            raise MalformedError("invalid transaction status")
        return cls(
            tx_id=tx_id,
            status=status,
            reason=reason,
            reads=tuple(map(Entry.from_json, items(result, "reads", MAX_OPS))),
            group=optional(view, "group", int),
            height=optional(view, "height", int),
            sealed=required(view, "sealed", bool),
            applied=required(view, "applied", bool),
        )

    @property
    def is_final(self) -> bool:
        return STAGES[self.status] == FINAL
