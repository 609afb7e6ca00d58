"""What proofs establish. Each `document` is JSON that proves the same result offline, from the same trust anchor."""

from dataclasses import dataclass, field
from typing import Any, Literal

from ..calls import CallResult, FailedCall
from ..entry import Entry
from ..governance import Engine
from ..transaction import Transaction

Trust = Literal["quorum", "members"]


@dataclass(frozen=True)
class VerifiedBlock:
    """A sealed block, which need not be the latest. `signers` are indices into its epoch's members.

    `trust` is `quorum` under a BFT engine. Otherwise it is `members`: all members of the group must be honest.
    """

    group: int
    epoch: int
    height: int
    block_id: str
    time_ms: int
    engine: Engine
    signers: tuple[int, ...]
    trust: Trust


@dataclass(frozen=True)
class VerifiedEntry:
    """A key's value or absence after a block."""

    entry: Entry
    block: VerifiedBlock
    document: dict[str, Any] = field(repr=False, compare=False)


@dataclass(frozen=True)
class VerifiedSlot:
    """All entries of a slot after a block, in key order."""

    entries: tuple[Entry, ...]
    block: VerifiedBlock
    document: dict[str, Any] = field(repr=False, compare=False)


@dataclass(frozen=True)
class VerifiedOutcome:
    """How a transaction ended: `committed`, `failed` or `aborted`.

    `block` decided it, and each other shard had applied the decision by its block in `parts`. `transaction` is None if
    the proof omits it. `failed_check`, `calls` and `failed_call` are as in `Outcome`.
    """

    status: str
    reason: str | None
    reads: tuple[Entry, ...]
    transaction: Transaction | None
    block: VerifiedBlock
    parts: tuple[VerifiedBlock, ...]
    document: dict[str, Any] = field(repr=False, compare=False)
    failed_check: int | None = None
    calls: tuple[CallResult, ...] = ()
    failed_call: FailedCall | None = None

    @property
    def trust(self) -> Trust:
        """That of the weakest group involved."""
        return "members" if any(block.trust == "members" for block in (self.block, *self.parts)) else "quorum"
