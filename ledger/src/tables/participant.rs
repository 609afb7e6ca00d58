//! The transactions of other coordinators that a group was asked to prepare, each with its stage.

use super::ended::{EndedIds, EndedRecord};
use super::locks::{Holder, LockTable, MAX_LOCKS};
use crate::model::messages::two_phase::{Decision, Expiry, MAX_ENDED_AT_ONCE};
use crate::model::records::{Record, Records};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use witan_types::transaction::MAX_TRANSACTION_BYTES;
use witan_types::{CodecError, GroupId, Height, SignedTransaction, TxId, Wire};

/// The most transactions that are remembered in full.
const MAX_TRANSACTIONS: usize = 65_536;
/// With more of them than this, only the ids of those that ended are kept.
const MANY_TRANSACTIONS: usize = 8_192;
/// The most bytes of those that wait for a decision.
const MAX_PREPARED_BYTES: usize = 256 * 1024 * 1024;
/// The most locks that are held for transactions of one coordinator: one that stalls or is faulty leaves room for the others.
pub(crate) const MAX_LOCKS_OF_ONE: usize = MAX_LOCKS / 4;
/// The most transactions that a block forgets.
const MAX_FORGOTTEN: usize = 1_024;

/// A transaction's stage at a participant.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ParticipantStage {
    /// Voted yes: its keys here are locked until the decision, however long that takes.
    Prepared {
        /// Block time of the vote; Unix milliseconds.
        taken_at_ms: u64,
        /// Block time of its first execution at its coordinator; Unix milliseconds.
        since_ms: u64,
        /// The transaction.
        transaction: SignedTransaction,
    },
    /// Voted no.
    Refused,
    /// The coordinator's decision was applied.
    Decided {
        /// The decision.
        decision: Decision,
        /// The block that applied it.
        height: Height,
    },
    /// A three-phase transaction has ended. Clients may learn that here while its coordinator is down.
    Ended {
        /// Whether it committed.
        commits: bool,
        /// Whether a commit has results, which only the coordinator can report.
        has_reads: bool,
        /// The block that applied the outcome.
        height: Height,
    },
}

/// A transaction at a participant.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ParticipantRecord {
    /// Who coordinates.
    pub coordinator: GroupId,
    /// The newest attempt that was asked for.
    pub attempt: u64,
    /// The block that voted in it.
    pub voted_at: Height,
    /// Forgotten in blocks above this time, unless a decision is awaited; Unix milliseconds.
    pub keep_until_ms: u64,
    /// Its stage.
    pub stage: ParticipantStage,
}

impl ParticipantRecord {
    /// Whether its coordinator may ask for another attempt: not while one is undecided, and not after the end.
    pub(crate) fn allows_retry(&self) -> bool {
        match self.stage {
            ParticipantStage::Refused => true,
            ParticipantStage::Decided { decision, .. } => decision.allows_retry(),
            ParticipantStage::Prepared { .. } | ParticipantStage::Ended { .. } => false,
        }
    }

    /// Whether it holds locks until this coordinator's decision.
    pub(crate) fn awaits(&self, coordinator: GroupId) -> bool {
        self.coordinator == coordinator && self.undecided().is_some()
    }

    /// Whether it has ended here, with no retry to follow.
    fn has_ended(&self) -> bool {
        !self.allows_retry() && self.undecided().is_none()
    }

    /// The transaction, while its decision is awaited.
    fn undecided(&self) -> Option<&SignedTransaction> {
        match &self.stage {
            ParticipantStage::Prepared { transaction, .. } => Some(transaction),
            ParticipantStage::Refused | ParticipantStage::Decided { .. } | ParticipantStage::Ended { .. } => {
                None
            }
        }
    }
}

impl Wire for ParticipantRecord {
    const MAX_BYTES: usize = MAX_TRANSACTION_BYTES + 128;
}

/// A transaction, and how many locks are held for it here.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Remembered {
    record: ParticipantRecord,
    locks: usize,
}

/// The transactions of other coordinators that a group takes or took part in.
///
/// A prepared transaction stays until its coordinator decides. An ended one stays, at least as an ID, for as long as it
/// could be replayed. Each has a [`Record::Participant`], or is listed in a [`Record::Ended`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ParticipantTable {
    transactions: BTreeMap<TxId, Remembered>,
    /// All of them, by the time at which they are forgotten.
    by_expiry: BTreeSet<Expiry>,
    /// The same for those that have ended.
    ended_by_expiry: BTreeSet<Expiry>,
    /// Those that are reduced to their IDs.
    ended_ids: EndedIds,
    /// Bytes of those that are prepared.
    prepared_bytes: usize,
    /// Locks held for the transactions of each coordinator that has any.
    locks_of: BTreeMap<GroupId, usize>,
    changes: Records,
}

impl ParticipantTable {
    pub(crate) fn get(&self, id: &TxId) -> Option<&ParticipantRecord> {
        self.transactions.get(id).map(|remembered| &remembered.record)
    }

    /// Whether a transaction has ended, and is reduced to its ID.
    pub(crate) fn has_reduced(&self, expiry: &Expiry) -> bool {
        self.ended_ids.contains(expiry)
    }

    pub(crate) fn restore_ended(&mut self, height: Height, bytes: &[u8]) -> Result<(), CodecError> {
        self.ended_ids.keep(height, EndedRecord::decode(bytes)?);
        Ok(())
    }

    /// The time until which the last transaction is remembered, or 0.
    pub(crate) fn latest_ms(&self) -> u64 {
        self.by_expiry.last().map_or(0, |expiry| expiry.keep_until_ms).max(self.ended_ids.latest_ms())
    }

    /// The transactions that this group has voted for before this block time and that are not decided.
    pub(crate) fn prepared_before(&self, before_ms: u64) -> impl Iterator<Item = TxId> {
        self.transactions.iter().filter_map(move |(id, remembered)| match remembered.record.stage {
            ParticipantStage::Prepared { taken_at_ms, .. } if taken_at_ms < before_ms => Some(*id),
            _ => None,
        })
    }

    /// The attempts that await a coordinator's decision, by ascending ID.
    pub(crate) fn awaiting(&self, coordinator: GroupId, from: TxId) -> impl Iterator<Item = Holder> {
        let records = self.transactions.range(from..).map(|(id, remembered)| (*id, &remembered.record));
        records
            .filter(move |(_, record)| record.awaits(coordinator))
            .map(|(id, record)| Holder { id, attempt: record.attempt })
    }

    /// Whether one more transaction of a coordinator, which takes so many locks here, may be prepared and remembered.
    pub(crate) fn has_room(
        &self,
        coordinator: GroupId,
        transaction: &SignedTransaction,
        locks: usize,
    ) -> bool {
        let held = self.locks_of.get(&coordinator).copied().unwrap_or(0);
        self.transactions.len() < MAX_TRANSACTIONS
            && held.saturating_add(locks) <= MAX_LOCKS_OF_ONE
            && self.prepared_bytes.saturating_add(transaction.size()) <= MAX_PREPARED_BYTES
    }

    /// Adds or updates a transaction, after its locks have been taken or released.
    pub(crate) fn put(&mut self, id: TxId, record: ParticipantRecord, locks: &LockTable) {
        self.changes.put(Record::Participant(id), &record);
        self.restore(id, record, locks);
    }

    /// Like [`ParticipantTable::put`], for a stored record.
    pub(crate) fn restore(&mut self, id: TxId, record: ParticipantRecord, locks: &LockTable) {
        self.take(&id);
        let locks = locks.held_by(&Holder { id, attempt: record.attempt });
        if locks > 0 {
            *self.locks_of.entry(record.coordinator).or_default() += locks;
        }
        self.prepared_bytes += record.undecided().map_or(0, SignedTransaction::size);
        let expiry = Expiry { keep_until_ms: record.keep_until_ms, id };
        self.by_expiry.insert(expiry);
        if record.has_ended() {
            self.ended_by_expiry.insert(expiry);
        }
        self.transactions.insert(id, Remembered { record, locks });
    }

    fn take(&mut self, id: &TxId) {
        let Some(Remembered { record, locks }) = self.transactions.remove(id) else { return };
        if let Some(held) = self.locks_of.get_mut(&record.coordinator) {
            *held = held.saturating_sub(locks);
            if *held == 0 {
                self.locks_of.remove(&record.coordinator);
            }
        }
        self.prepared_bytes =
            self.prepared_bytes.saturating_sub(record.undecided().map_or(0, SignedTransaction::size));
        let expiry = Expiry { keep_until_ms: record.keep_until_ms, id: *id };
        self.by_expiry.remove(&expiry);
        self.ended_by_expiry.remove(&expiry);
    }

    /// Forgets the transactions that can no longer be replayed.
    pub(crate) fn forget(&mut self, height: Height, now_ms: u64) {
        let expired = self.by_expiry.iter().take_while(|expiry| expiry.keep_until_ms < now_ms);
        let is_undecided = |id: &TxId| self.get(id).and_then(ParticipantRecord::undecided).is_some();
        let expired = expired.map(|expiry| expiry.id).filter(|id| !is_undecided(id));
        for id in expired.take(MAX_FORGOTTEN).collect::<Vec<_>>() {
            self.take(&id);
            self.changes.delete(Record::Participant(id));
        }
        for written_at in self.ended_ids.forget(now_ms) {
            self.changes.delete(Record::Ended(written_at));
        }
        self.reduce_to_ids(height);
    }

    /// Reduces ended transactions to their IDs once there are many. Thousands may end in a second.
    fn reduce_to_ids(&mut self, height: Height) {
        let excess = self.transactions.len().saturating_sub(MANY_TRANSACTIONS);
        let count = excess.min(self.ended_ids.room()).min(MAX_ENDED_AT_ONCE);
        let ended: Vec<Expiry> = self.ended_by_expiry.iter().take(count).copied().collect();
        if ended.is_empty() {
            return;
        }
        for Expiry { id, .. } in &ended {
            self.take(id);
            self.changes.delete(Record::Participant(*id));
        }
        let ended = EndedRecord(ended);
        self.changes.put(Record::Ended(height), &ended);
        self.ended_ids.keep(height, ended);
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
