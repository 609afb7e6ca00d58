"""The known committees, and seal verification against them (docs/protocol.md, Epochs)."""

from collections.abc import Iterable
from dataclasses import replace

from ..errors import MissingEpochError, ProofError
from ..governance import CRASH_FAULT_ENGINES
from ..keys import has_small_order, verify_signature
from ..limits import MAX_VALIDATORS
from ..parsing import to_hex
from .results import Trust, VerifiedBlock
from .retired import Retirements
from .wire import BlockOutcome, EpochLink, EpochRecord, LastBlock, Seal, SealedHeader

ROOT = 0
MAX_EPOCHS = 65_536  # In one document. A verifier keeps every epoch that is proved to it.
_FIRST_GENERATION_EPOCH = 1 << 20


class Epochs:
    """Grows only: a record that contradicts a known one is rejected."""

    def __init__(self, chain: bytes, first_root: int, trusted: Iterable[EpochRecord], retirements: Retirements) -> None:
        self.chain = chain
        self.retirements = retirements
        self.first_root = self.newest_root = first_root
        self.known: dict[tuple[int, int], EpochRecord] = {}
        for record in trusted:
            self.learn(record)

    def learn(self, record: EpochRecord) -> None:
        """Adds a record that the caller has verified."""
        _check_members(record)
        if record.group == ROOT and record.epoch < self.first_root:
            raise ProofError("BEFORE_THE_START", "the epoch is older than the checkpoint")
        if known := self.known.get((record.group, record.epoch)):
            if known.digest() != record.digest() or (known.closed and record.closed and known.closed != record.closed):
                raise ProofError("CONFLICTING_EPOCH", "a different record of the epoch is already known")
            record = replace(record, closed=known.closed or record.closed)
        self.known[record.group, record.epoch] = record
        if record.group == ROOT:
            self.newest_root = max(self.newest_root, record.epoch)

    def follow(self, link: EpochLink) -> bool:
        """Learns the root group's next epoch. Returns false for a link before the trust anchor, which is ignored."""
        header, outcome, record = link.closing.header, link.closing.seal.outcome, link.record
        if header.group != ROOT or record.group != ROOT:
            raise ProofError("NOT_THE_ROOT", "only epochs of the root group form a chain")
        if record.epoch <= self.first_root:
            return False
        if header.epoch + 1 != record.epoch:
            raise ProofError("EPOCH_SKIPPED", "the linked epochs are not consecutive")
        if header.epoch > self.newest_root:
            raise MissingEpochError("EPOCH_SKIPPED", ROOT, header.epoch)
        self.verify(link.closing)
        if outcome.next_epoch is None:
            raise ProofError("NOT_THE_END", "the block does not end its epoch")
        if outcome.next_epoch != record.digest():
            raise ProofError("FORGED_EPOCH", "the seal names a different next epoch")
        self.learn(replace(self.known[ROOT, header.epoch], closed=LastBlock(outcome.height, outcome.block_id)))
        # The sealed hash does not cover `closed`.
        self.learn(replace(record, closed=None))
        return True

    def verify(self, sealed: SealedHeader) -> VerifiedBlock:
        header, outcome = sealed.header, sealed.seal.outcome
        group, epoch, height = header.group, header.epoch, header.height
        claimed = (outcome.chain, outcome.group, outcome.epoch, outcome.height, outcome.block_id)
        if claimed != (header.chain, group, epoch, height, header.block_id()):
            raise ProofError("SEAL_OF_ANOTHER_BLOCK", "the seal and the header are for different blocks")
        if header.chain != self.chain:
            raise ProofError("WRONG_CHAIN", f"the proof is for chain {to_hex(header.chain)}")
        self.retirements.check(group, epoch)
        record = self._record_for(outcome)
        signers = _verify_quorum(record, sealed.seal)
        trust: Trust = "members" if record.engine in CRASH_FAULT_ENGINES else "quorum"
        block_id = to_hex(outcome.block_id)
        return VerifiedBlock(group, epoch, height, block_id, header.time_ms, record.engine, signers, trust)

    def _previous(self, group: int, epoch: int) -> EpochRecord | None:
        """The known epoch whose end precedes this one's blocks. Only generations leave gaps."""
        number = epoch - 1
        if epoch >= _FIRST_GENERATION_EPOCH and (group, number) not in self.known:
            number = max((known for of, known in self.known if of == group and known < epoch), default=0)
        return self.known.get((group, number))

    def _record_for(self, outcome: BlockOutcome) -> EpochRecord:
        group, epoch, height = outcome.group, outcome.epoch, outcome.height
        record, previous = self.known.get((group, epoch)), self._previous(group, epoch)
        if record is None:
            has_group = any(known == group for known, _ in self.known)
            raise MissingEpochError("UNKNOWN_EPOCH" if has_group else "UNKNOWN_GROUP", group, epoch)
        if previous and previous.closed and height <= previous.closed.height:
            raise ProofError("OUTSIDE_EPOCH", "the block precedes the epoch that sealed it")
        if record.closed and height >= record.closed.height and record.closed != LastBlock(height, outcome.block_id):
            raise ProofError("OUTSIDE_EPOCH", "the epoch that sealed the block had already ended")
        return record


def _check_members(record: EpochRecord) -> None:
    keys, places = {member.key for member in record.members}, {member.place for member in record.members}
    if record.epoch == 0 or not 0 < len(record.members) == len(keys) == len(places):
        raise ProofError("UNSOUND_EPOCH", "an epoch needs a positive number, and members that are distinct")
    if any(map(has_small_order, keys)):
        raise ProofError("UNSOUND_EPOCH", "a member has a small-order key, whose signatures anyone can forge")


def _quorum(record: EpochRecord) -> int:
    if record.engine == "primary-backup":
        # All members of a view decide a block, so one of them can seal it.
        return 1
    size = len(record.members)
    byzantine = 0 if record.engine in CRASH_FAULT_ENGINES else (size - 1) // 3
    return (size + byzantine) // 2 + 1


def _verify_quorum(record: EpochRecord, seal: Seal) -> tuple[int, ...]:
    signers = tuple(index for index in range(MAX_VALIDATORS) if seal.signers >> index & 1)
    if len(signers) != len(seal.signatures) or len(signers) < _quorum(record):
        raise ProofError("SEAL", f"expected at least {_quorum(record)} signers, each with one signature")
    message = seal.outcome.signing_bytes()
    for index, signature in zip(signers, seal.signatures, strict=True):
        if index >= len(record.members) or not verify_signature(record.members[index].key, message, signature):
            raise ProofError("SEAL", f"the signature of member {index} is invalid")
    return signers
