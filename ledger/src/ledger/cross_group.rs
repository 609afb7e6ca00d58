//! What a ledger tells of channels and of transactions across groups.

use super::Ledger;
use crate::channels::Sent;
use crate::locks::HeldLock;
use crate::records::Record;
use crate::store::Store;
use crate::two_phase::{CoordinatorRecord, ParticipantRecord};
use crate::value::Value;
use witan_types::{Envelope, GroupId, Height, Key, Seal, TxId, Wire};

impl<S: Store> Ledger<S> {
    /// How many messages of a group were consumed here: the place of the next one in its channel.
    pub fn consumed(&self, source: GroupId) -> u64 {
        self.state.channels.consumed(source)
    }

    /// How many messages to a group it has acknowledged.
    pub fn acknowledged(&self, destination: GroupId) -> u64 {
        self.state.channels.acknowledged(destination)
    }

    /// How many new transactions that a group takes part in may be sent there in the next block.
    pub fn room_for_prepares(&self, destination: GroupId) -> usize {
        self.state.channels.room_for_prepares(destination)
    }

    /// The blocks whose contents for other groups are kept, since those have not acknowledged them; oldest first for
    /// each group.
    pub fn outbox(&self) -> impl Iterator<Item = (GroupId, Height)> {
        self.state.channels.outbox()
    }

    /// What the block under a seal says to a group, ready to be sent; `None` if it says nothing or is no longer kept.
    pub fn envelope(&self, seal: &Seal, destination: GroupId) -> Option<Envelope> {
        let entry = self.entry(&Record::Sent(destination, seal.outcome.height).key())?;
        let Value::Record(bytes) = entry.value else { return None };
        let Sent { contents, proof } = Sent::decode(&bytes).ok()?;
        Some(Envelope { seal: seal.clone(), contents, proof })
    }

    /// The block time from which something is due for a transaction that this group coordinates, a slot move or an
    /// expiring key; Unix milliseconds.
    pub fn next_due_ms(&self) -> Option<u64> {
        let state = &self.state;
        [
            state.coordinator.next_due_ms(),
            state.moves.next_due_ms(),
            state.directory.next_invitation_ms(),
            state.next_expiry_ms(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Whether any cross-shard transaction is pending here.
    pub fn coordinates_any(&self) -> bool {
        self.state.coordinator.len() > 0
    }

    /// Whether any transaction holds a key.
    pub fn is_locked(&self, key: &Key) -> bool {
        self.state.locks.is_locked(key)
    }

    /// The transactions that claim a key, in the order in which they may have it.
    pub fn claimants(&self, key: &Key) -> impl Iterator<Item = TxId> {
        self.state.locks.claimants(key)
    }

    /// The block time at which the first claim on keys is over; Unix milliseconds.
    pub fn claims_until_ms(&self) -> Option<u64> {
        self.state.locks.claims_until_ms()
    }

    /// A transaction that is pending here, which is its coordinator.
    pub fn coordinator_record(&self, id: &TxId) -> Option<&CoordinatorRecord> {
        self.state.coordinator.get(id)
    }

    /// A transaction of another group that this one takes or took part in.
    pub fn participant_record(&self, id: &TxId) -> Option<&ParticipantRecord> {
        self.state.participant.get(id)
    }

    /// Every lock that is held, ascending by key and holder.
    pub fn locks(&self) -> impl Iterator<Item = HeldLock<'_>> {
        self.state.locks.locks()
    }
}
