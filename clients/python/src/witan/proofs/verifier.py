"""Offline verification of state, slot, outcome and epoch proofs."""

import struct
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, Self, TypeVar

from ..calls import FailedCall, result_owner, results_in
from ..codec import decode, encode
from ..entry import Entry, StoredEntry
from ..errors import MalformedError, ProofError
from ..ops import Get
from ..parsing import from_hex, items, required, to_bytes, to_hex
from ..transaction import SignedTransaction
from . import merkle, wire
from .claims import check_calls
from .epochs import MAX_EPOCHS, ROOT, Epochs
from .genesis import read_genesis
from .links import RecentLinks
from .results import VerifiedBlock, VerifiedEntry, VerifiedOutcome, VerifiedSlot
from .retired import Retirements

# The largest valid proof, of an epoch with 128 links of 128 members, is just below this.
MAX_PROOF_BYTES = 4 * 1024 * 1024

T = TypeVar("T")
Proof = bytes | str | Mapping[str, Any]

_FORMATS: dict[type, str] = {
    wire.StateProof: "witan-state-proof-1",
    wire.SlotProof: "witan-slot-proof-1",
    wire.OutcomeProof: "witan-outcome-proof-1",
    wire.EpochProof: "witan-epoch-proof-1",
}


class Verifier:
    """Verifies proofs against a parsed genesis.json, which must come from a trusted source. It makes no requests.

    A proof is its bytes, their 0x hex, a `{format, bytes}` object, or a document with that object in `proof`. Of a
    document, only `proof`, `epochLinks`, `epochProofs` and an outcome's `calls` and `failedCall` are checked, so rely
    on the result and not on its other fields. Methods raise `ProofError` or `MalformedError`. A verifier is not
    thread-safe.
    """

    def __init__(self, genesis: Mapping[str, Any]) -> None:
        parsed = read_genesis(genesis)
        self._start(Epochs(parsed.chain, 1, parsed.epochs, Retirements()))

    @classmethod
    def from_checkpoint(cls, checkpoint: Mapping[str, Any]) -> Self:
        """Trusts one epoch of the root group instead of genesis: the result of `chain_getEpoch` on a trusted node.

        Pass the whole result: without its `retiredEpochs`, the verifier may trust the retired keys of shards.
        """
        record = _decode(wire.EpochRecord, required(checkpoint, "record", str))
        named = (ROOT, required(checkpoint, "epoch", int), from_hex(checkpoint.get("hash")))
        if (record.group, record.epoch, record.digest()) != named:
            raise ProofError("NOT_THE_CHECKPOINT", "the record does not match the checkpoint")
        verifier = cls.__new__(cls)
        chain, trusted = from_hex(checkpoint.get("chain")), [replace(record, closed=None)]
        verifier._start(Epochs(chain, record.epoch, trusted, Retirements(checkpoint)))
        return verifier

    def _start(self, epochs: Epochs) -> None:
        self._epochs = epochs
        # The evidence for each learned epoch, for the documents of results.
        self._links = RecentLinks()
        self._epoch_proofs: dict[tuple[int, int], str] = {}

    @property
    def chain(self) -> bytes:
        """The chain id."""
        return self._epochs.chain

    @property
    def root_epochs(self) -> range:
        """The known epochs of the root group."""
        return range(self._epochs.first_root, self._epochs.newest_root + 1)

    @property
    def lacks_retired_list(self) -> bool:
        """Whether it started from a checkpoint without `retiredEpochs`, and so may trust the retired keys of shards."""
        return self._epochs.retirements.is_unlisted

    def known_epoch(self, group: int, epoch: int) -> wire.EpochRecord | None:
        """Returns an epoch's engine and members, if they are trusted or proved."""
        return self._epochs.known.get((group, epoch))

    def verify_header(self, encoded: bytes | str) -> VerifiedBlock:
        """Verifies a sealed header, such as `encoded` of `chain_getLightBlock`."""
        return self._epochs.verify(_decode(wire.SealedHeader, encoded))

    def verify_state(self, proof: Proof, key: str | bytes) -> VerifiedEntry:
        """Verifies a key's value or absence. A key that has expired by the block's time is absent."""
        state = self._open(wire.StateProof, proof)
        if state.key != to_bytes(key):
            raise ProofError("ANOTHER_SUBJECT", "the proof is for another key")
        _require_shard(state.sealed)
        if state.path.marker is None:
            raise ProofError("SLOT_NOT_OWNED", "the group does not own the key's slot")
        _verify_path(state)
        block = self._epochs.verify(state.sealed)
        if state.path.marker.state == "frozen":
            raise ProofError("SLOT_FROZEN", "the key's slot is moving to another group")
        entry = Entry.from_stored(state.key, state.entry)
        if entry.has_expired(block.time_ms):
            entry = Entry.from_stored(state.key, None)
        return VerifiedEntry(entry, block, self._document(state, block))

    def verify_slot(self, proof: Proof, slot: int) -> VerifiedSlot:
        """Verifies the complete contents of a slot, and leaves out the keys that have expired by the block's time."""
        contents = self._open(wire.SlotProof, proof)
        if contents.slot != slot:
            raise ProofError("ANOTHER_SUBJECT", f"the proof is for slot {contents.slot}")
        _require_shard(contents.sealed)
        if merkle.state_root_of_slot(contents) != contents.sealed.seal.outcome.state_root:
            raise ProofError("WRONG_SLOT", "the entries do not match the sealed state root")
        block = self._epochs.verify(contents.sealed)
        if contents.marker.state == "frozen":
            raise ProofError("WHOLE_SLOT_FROZEN", "the slot is moving to another group")
        stored = (Entry.from_stored(item.key, item.entry) for item in contents.items)
        entries = tuple(entry for entry in stored if not entry.has_expired(block.time_ms))
        return VerifiedSlot(entries, block, self._document(contents, block))

    def verify_outcome(self, proof: Proof, tx_id: str) -> VerifiedOutcome:
        """Verifies how a transaction ended in every shard that it touches. Check the result's `status`."""
        outcome = self._open(wire.OutcomeProof, proof)
        receipt = outcome.receipt
        if receipt.tx_id != from_hex(tx_id):
            raise ProofError("ANOTHER_SUBJECT", f"the proof is for transaction {to_hex(receipt.tx_id)}")
        if merkle.list_root(outcome.path, receipt.digest()) != outcome.sealed.seal.outcome.receipts_root:
            raise ProofError("WRONG_RECEIPT", "the receipt does not match the sealed receipts root")
        block = self._epochs.verify(outcome.sealed)
        if outcome.signed:
            self._verify_transaction(outcome.signed, tx_id)
        if [part.sealed.header.group for part in outcome.parts] != [each.group for each in receipt.participants]:
            raise ProofError("WRONG_PARTS", "the proof's parts do not match the receipt's participants")
        pairs = zip(outcome.parts, receipt.participants, strict=True)
        parts = tuple(self._verify_part(part, block.group, each.sequence) for part, each in pairs)
        transaction = outcome.signed.transaction if outcome.signed else None
        failed_check = receipt.result.value["check"] if receipt.result.name == "checkFailed" else None
        document = self._document(outcome, block, *parts)
        status, reason, reads = _result_of(receipt)
        if parts and not (transaction and all(isinstance(op, Get) for op in transaction.ops)):
            # A participant reports its reads before it writes, and the proof does not show which shard holds a key.
            reads = tuple(replace(read, provisional=read.type is not None and not result_owner(read)) for read in reads)
        calls, failed_call = results_in(reads), _failed_call_of(receipt)
        proved = VerifiedOutcome(
            status, reason, reads, transaction, block, parts, document, failed_check, calls, failed_call
        )
        if isinstance(proof, Mapping):
            check_calls(proof, proved)
        return proved

    def learn_epoch(self, proof: Proof, *, expected: tuple[int, int] | None = None) -> wire.EpochRecord:
        """Verifies an epoch proof, optionally for an expected (group, epoch), and then accepts that epoch's seals."""
        epoch = self._open(wire.EpochProof, proof)
        for link in epoch.links:
            self._follow(link)
        if epoch.state.sealed.header.group != ROOT:
            raise ProofError("NOT_THE_ROOT", "epoch records belong to the root group")
        self._epochs.verify(epoch.state.sealed)
        record = _proved_record(epoch.state)
        if expected not in (None, (record.group, record.epoch)):
            raise ProofError("ANOTHER_SUBJECT", "the proof is for another epoch")
        self._epochs.learn(record)
        written = (epoch.state.entry.version >> 32) % 2**64 if epoch.state.entry else 0
        end = self._epochs.known[ROOT, self._epochs.first_root].closed
        self._epochs.retirements.observe(record, written, epoch.state.sealed.header.height, end)
        self._epoch_proofs[record.group, record.epoch] = to_hex(encode(replace(epoch, links=())))
        return record

    def learn_link(self, encoded: bytes | str) -> None:
        """Verifies a step between two epochs of the root group: one of `links` of `chain_getEpochLinks`."""
        self._follow(_decode(wire.EpochLink, encoded))

    def _follow(self, link: wire.EpochLink) -> None:
        if self._epochs.follow(link):
            self._links.add(link.record.epoch, encode(link))

    def _open(self, kind: type[T], proof: Proof) -> T:
        if not isinstance(proof, Mapping):
            return _decode(kind, proof)
        for link in items(proof, "epochLinks", MAX_EPOCHS):
            self.learn_link(link)
        for epoch in items(proof, "epochProofs", MAX_EPOCHS):
            self.learn_epoch(from_hex(epoch))
        view = proof.get("proof", proof)
        if required(view, "format", str) != _FORMATS[kind]:
            raise ProofError("FORMAT", f"expected the format {_FORMATS[kind]}")
        return _decode(kind, required(view, "bytes", str))

    def _document(self, proof: object, *blocks: VerifiedBlock) -> dict[str, Any]:
        epochs = [(block.group, block.epoch) for block in blocks]
        return {
            "proof": {"format": _FORMATS[type(proof)], "bytes": to_hex(encode(proof))},
            "epochLinks": self._links.to_json(),
            "epochProofs": [self._epoch_proofs[epoch] for epoch in epochs if epoch in self._epoch_proofs],
        }

    def _verify_transaction(self, signed: SignedTransaction, tx_id: str) -> None:
        if signed.tx_id != tx_id:
            raise ProofError("ANOTHER_TRANSACTION", "the transaction does not match the receipt")
        if signed.transaction.chain != self.chain:
            raise ProofError("WRONG_CHAIN", "the transaction is for another chain")
        if not signed.has_valid_signature():
            raise ProofError("NOT_SIGNED", "the transaction's signature is invalid")

    def _verify_part(self, part: wire.Part, coordinator: int, sequence: int) -> VerifiedBlock:
        """A participant applies a decision as it consumes it, so its channel cursor proves that it has."""
        _verify_path(wire.StateProof(part.sealed, b"\0i" + coordinator.to_bytes(4), part.cursor, part.path))
        block = self._epochs.verify(part.sealed)
        cursor = _record_in(part.cursor, wire.Cursor)
        if cursor is None or cursor.consumed <= sequence:
            raise ProofError("NOT_HEARD", f"group {block.group} had not received the decision by block {block.height}")
        return block


def _decode(kind: type[T], encoded: bytes | str) -> T:
    data = encoded if isinstance(encoded, bytes) else from_hex(encoded)
    if len(data) > MAX_PROOF_BYTES:
        raise MalformedError(f"the proof exceeds {MAX_PROOF_BYTES} bytes")
    return decode(kind, data)


def _require_shard(sealed: wire.SealedHeader) -> None:
    if sealed.header.group == ROOT:
        raise ProofError("ROOT_GROUP", "the root group holds no user keys")


def _verify_path(state: wire.StateProof) -> None:
    if merkle.state_root(state.path, state.key, state.entry) != state.sealed.seal.outcome.state_root:
        raise ProofError("WRONG_PATH", "the entry does not match the sealed state root")


def _record_in(entry: StoredEntry, kind: type[T]) -> T | None:
    if entry.value.name == "record":
        with suppress(MalformedError):
            return decode(kind, entry.value.value)
    return None


def _proved_record(state: wire.StateProof) -> wire.EpochRecord:
    if len(state.key) != 14 or not state.key.startswith(b"\0E"):
        raise ProofError("NOT_AN_EPOCH", "the key is not that of an epoch record")
    _verify_path(state)
    if state.entry is None:
        raise ProofError("NO_SUCH_EPOCH", "the proof shows that the epoch did not exist")
    record = _record_in(state.entry, wire.EpochRecord)
    if record is None or (record.group, record.epoch) != struct.unpack(">IQ", state.key[2:]):
        raise ProofError("NOT_AN_EPOCH", "the value is not the record of the epoch that its key names")
    return record


def _result_of(receipt: wire.Receipt) -> tuple[str, str | None, tuple[Entry, ...]]:
    status, detail = receipt.result
    if status == "committed":
        return status, None, tuple(Entry.from_stored(read.key, read.entry) for read in detail)
    if status == "aborted":
        return status, detail.value if detail.name == "participant" else detail.name, ()
    if status in ("checkFailed", "callFailed"):
        reason = "CHECK_FAILED" if status == "checkFailed" else "CALL_FAILED"
        return "aborted" if detail["aborted"] else "failed", reason, ()
    return status, detail, ()


def _failed_call_of(receipt: wire.Receipt) -> FailedCall | None:
    status, detail = receipt.result
    if status != "callFailed":
        return None
    return FailedCall(detail["op"], detail["cause"], detail["code"] if detail["cause"] == "REJECTED" else None)
