//! Queries on channels and cross-shard transactions.

use super::Ledger;
use crate::model::records::Record;
use crate::model::value::Value;
use crate::store::Store;
use crate::tables::channels::Sent;
use crate::tables::coordinator::CoordinatorRecord;
use crate::tables::locks::HeldLock;
use crate::tables::participant::ParticipantRecord;
use witan_types::{Envelope, Epoch, GroupId, Height, Key, Seal, TxId, Wire};

impl<S: Store> Ledger<S> {
    /// The number of a group's messages that were consumed here, and so the position of its next one.
    pub fn consumed(&self, source: GroupId) -> u64 {
        self.state.channels().consumed(source)
    }

    /// How many messages to a group it has acknowledged.
    pub fn acknowledged(&self, destination: GroupId) -> u64 {
        self.state.channels().acknowledged(destination)
    }

    /// The oldest epoch of a group whose envelopes count. No consumed message is from a later one.
    pub fn fence(&self, source: GroupId) -> Epoch {
        self.state.channels().fence(source)
    }

    /// Whether an envelope shows that a recovery has dropped blocks of its source on which this shard has acted.
    pub fn shows_loss(&self, envelope: &Envelope) -> bool {
        self.state.repairs().shows_loss(self.state.channels(), envelope)
    }

    /// Whether execution ignores an envelope until operators repair its channel.
    pub fn awaits_repair(&self, envelope: &Envelope) -> bool {
        self.state.awaits_repair(envelope)
    }

    /// Whether a loss that an envelope of this epoch showed is settled, by a repair or by its source's retirement.
    pub fn is_repaired(&self, source: GroupId, epoch: Epoch) -> bool {
        epoch <= self.state.repairs().epoch(source) || self.state.channels().is_closed(source)
    }

    /// The number of prepares that the next block may send to a group.
    pub fn room_for_prepares(&self, destination: GroupId) -> usize {
        self.state.channels().room_for_prepares(destination)
    }

    /// The blocks with unacknowledged messages, oldest first for each destination.
    pub fn outbox(&self) -> impl Iterator<Item = (GroupId, Height)> {
        self.state.channels().outbox()
    }

    /// The envelope of a sealed block for a group, or `None` if it has no messages for it or they are acknowledged.
    pub fn envelope(&self, seal: &Seal, destination: GroupId) -> Option<Envelope> {
        let entry = self.entry(&Record::Sent(destination, seal.outcome.height).key())?;
        let Value::Record(bytes) = entry.value else { return None };
        let Sent { contents, proof } = Sent::decode(&bytes).ok()?;
        Some(Envelope { seal: seal.clone(), contents, proof })
    }

    /// The block time from which something is due for a cross-shard transaction, a slot move or an expiring key;
    /// Unix milliseconds.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.state.next_due_ms()
    }

    /// Whether any cross-shard transaction is pending here.
    pub fn coordinates_any(&self) -> bool {
        self.state.coordinator().len() > 0
    }

    /// Whether any transaction holds a key.
    pub fn is_locked(&self, key: &Key) -> bool {
        self.state.locks().is_locked(key)
    }

    /// The transactions that claim a key, in the order in which they may have it.
    pub fn claimants(&self, key: &Key) -> impl Iterator<Item = TxId> {
        self.state.locks().claimants(key)
    }

    /// The block time at which the first claim expires; Unix milliseconds.
    pub fn claims_until_ms(&self) -> Option<u64> {
        self.state.locks().claims_until_ms()
    }

    /// The record of a pending transaction that this group coordinates.
    pub fn coordinator_record(&self, id: &TxId) -> Option<&CoordinatorRecord> {
        self.state.coordinator().get(id)
    }

    /// A transaction of another group that this one takes or took part in.
    pub fn participant_record(&self, id: &TxId) -> Option<&ParticipantRecord> {
        self.state.participant().get(id)
    }

    /// Every lock that is held, ascending by key and holder.
    pub fn locks(&self) -> impl Iterator<Item = HeldLock<'_>> {
        self.state.locks().locks()
    }
}
