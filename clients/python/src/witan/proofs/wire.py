"""The layouts of seals, epochs and proofs (docs/protocol.md)."""

from dataclasses import dataclass, replace
from typing import Annotated, Literal

from ..calls import CAUSES
from ..codec import (
    BOOL,
    U8,
    U16,
    U32,
    U64,
    U128,
    Blob,
    Choice,
    Fields,
    Hash,
    List,
    Signature,
    Tag,
    Variant,
    encode,
    sha256,
)
from ..entry import StoredEntry
from ..governance import Engine
from ..keys import domain
from ..limits import MAX_GROUPS, MAX_KEY_BYTES, MAX_LINKS, MAX_NAME_BYTES, MAX_OPS, MAX_VALIDATORS, SLOT_BITS
from ..transaction import SignedTransaction

MAX_TREE_DEPTH = 256
MAX_LIST_DEPTH = 32
MAX_SLOT_ENTRIES = 4096

Key = Annotated[bytes, Blob(MAX_KEY_BYTES)]
SlotSiblings = Annotated[tuple[Hash, ...], SLOT_BITS + 1]
FAILURE = Tag(
    "CHECK_FAILED",
    "INSUFFICIENT_BALANCE",
    "WRONG_TYPE",
    "OVERFLOW",
    "READ_TOO_LARGE",
    "FORBIDDEN_KEY",
    "NOT_AN_OPERATOR",
    "STALE_VERSION",
    "BAD_CHANGE",
    "NOT_PERMITTED",
    "QUOTA_EXCEEDED",
    "OUT_OF_BOUNDS",
    "KEY_ABSENT",
    "CALL_FAILED",
)
_ABORT = Choice(CONFLICT=Fields(), DEADLINE=Fields(), participant=FAILURE)


@dataclass(frozen=True)
class Header:
    chain: Hash
    group: U32
    epoch: U64
    height: U64
    tag: U64
    parent: Hash
    proposer: U16
    time_ms: U64
    payload_root: Hash

    def block_id(self) -> bytes:
        return sha256(b"witan block", encode(self))


@dataclass(frozen=True)
class BlockOutcome:
    chain: Hash
    group: U32
    epoch: U64
    height: U64
    block_id: Hash
    state_root: Hash
    receipts_root: Hash
    outbox_root: Hash
    next_epoch: Hash | None

    def signing_bytes(self) -> bytes:
        return domain(self.chain, self.group, self.epoch, "seal") + encode(self)


@dataclass(frozen=True)
class Seal:
    outcome: BlockOutcome
    signers: U128
    signatures: Annotated[tuple[Signature, ...], MAX_VALIDATORS]


@dataclass(frozen=True)
class SealedHeader:
    header: Header
    seal: Seal


@dataclass(frozen=True)
class Marker:
    incarnation: U32
    state: Literal["serving", "frozen"]


@dataclass(frozen=True)
class Leaf:
    path: Hash
    entry: Hash


@dataclass(frozen=True)
class StatePath:
    marker: Marker | None
    slot_siblings: SlotSiblings
    siblings: Annotated[tuple[Hash, ...], MAX_TREE_DEPTH]
    other: Leaf | None


@dataclass(frozen=True)
class StateProof:
    sealed: SealedHeader
    key: Key
    entry: StoredEntry | None
    path: StatePath


@dataclass(frozen=True)
class SlotItem:
    key: Key
    entry: StoredEntry


@dataclass(frozen=True)
class SlotProof:
    sealed: SealedHeader
    slot: U16
    items: Annotated[tuple[SlotItem, ...], MAX_SLOT_ENTRIES]
    marker: Marker
    siblings: SlotSiblings


@dataclass(frozen=True)
class Read:
    key: Key
    entry: StoredEntry | None


RESULT = Choice(
    committed=List(Read, MAX_OPS),
    failed=FAILURE,
    aborted=_ABORT,
    checkFailed=Fields(check=U8, aborted=BOOL),
    callFailed=Fields(op=U8, cause=Tag(*CAUSES), code=U32, aborted=BOOL),
)


@dataclass(frozen=True)
class Participant:
    group: U32
    sequence: U64


@dataclass(frozen=True)
class Receipt:
    tx_id: Hash
    expires_at_ms: U64
    index: U32
    result: Annotated[Variant, RESULT]
    participants: Annotated[tuple[Participant, ...], MAX_GROUPS]

    def digest(self) -> bytes:
        return sha256(b"witan receipt", encode(self))


@dataclass(frozen=True)
class ListPath:
    index: U64
    length: U64
    siblings: Annotated[tuple[Hash, ...], MAX_LIST_DEPTH]


@dataclass(frozen=True)
class Part:
    sealed: SealedHeader
    cursor: StoredEntry
    path: StatePath


@dataclass(frozen=True)
class Cursor:
    consumed: U64
    acknowledged: U64


@dataclass(frozen=True)
class OutcomeProof:
    signed: SignedTransaction | None
    sealed: SealedHeader
    receipt: Receipt
    path: ListPath
    parts: Annotated[tuple[Part, ...], MAX_GROUPS]


@dataclass(frozen=True)
class Member:
    place: U16
    key: Hash
    node: Hash
    name: Annotated[bytes, Blob(MAX_NAME_BYTES)]


@dataclass(frozen=True)
class LastBlock:
    height: U64
    block_id: Hash


@dataclass(frozen=True)
class EpochRecord:
    group: U32
    epoch: U64
    engine: Engine
    members: Annotated[tuple[Member, ...], MAX_VALIDATORS]
    closed: LastBlock | None

    def digest(self) -> bytes:
        return sha256(b"witan epoch", encode(replace(self, closed=None)))


@dataclass(frozen=True)
class EpochLink:
    closing: SealedHeader
    record: EpochRecord


@dataclass(frozen=True)
class EpochProof:
    links: Annotated[tuple[EpochLink, ...], MAX_LINKS]
    state: StateProof
