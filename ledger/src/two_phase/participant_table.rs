//! What a participant remembers: each transaction of another coordinator that it was asked to prepare, and how that went.

use super::ended::{EndedIds, EndedRecord, Expiry, MAX_ENDED_AT_ONCE};
use super::message::Decision;
use crate::locks::{Holder, LockTable, MAX_LOCKS};
use crate::records::{Record, Records};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::transaction::MAX_TRANSACTION_BYTES;
use witan_types::{GroupId, Height, SignedTransaction, TxId, Wire};

/// The most transactions that are remembered in full.
const MAX_TRANSACTIONS: usize = 65_536;
/// With more of them than this, only the ids of those that ended are kept.
const MANY_TRANSACTIONS: usize = 8_192;
/// The most bytes of those that wait for a decision.
const MAX_PREPARED_BYTES: usize = 256 * 1024 * 1024;
/// The most locks that are held for transactions of one coordinator: one that stalls or lies leaves room for the others.
pub(super) const MAX_LOCKS_OF_ONE: usize = MAX_LOCKS / 4;
/// The most transactions that a block forgets.
const MAX_FORGOTTEN: usize = 1_024;

/// How far a transaction has come at a participant.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ParticipantStage {
    /// Voted yes: its keys here are locked until the coordinator decides, however long that takes.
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
    /// The coordinator decided, and this block obeyed.
    Decided {
        /// How.
        decision: Decision,
        /// In which block.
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
    /// How far it has come.
    pub stage: ParticipantStage,
}

impl ParticipantRecord {
    /// Whether its coordinator may ask for another attempt: not while one is undecided, and not after the end.
    pub(super) fn may_be_asked_again(&self) -> bool {
        match self.stage {
            ParticipantStage::Refused => true,
            ParticipantStage::Decided { decision, .. } => decision.may_be_followed(),
            ParticipantStage::Prepared { .. } => false,
        }
    }

    /// Whether it ended here for good.
    fn has_ended(&self) -> bool {
        matches!(self.stage, ParticipantStage::Decided { decision, .. } if !decision.may_be_followed())
    }

    /// The transaction, while its decision is awaited.
    fn undecided(&self) -> Option<&SignedTransaction> {
        match &self.stage {
            ParticipantStage::Prepared { transaction, .. } => Some(transaction),
            ParticipantStage::Refused | ParticipantStage::Decided { .. } => None,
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
/// One that is prepared is never forgotten before its coordinator decides. One that ended for good is remembered, by its
/// id at least, for as long as somebody could ask for its effect again. Each stands in state as its [`Record::Participant`] or in a
/// [`Record::Ended`], from which the same table is built again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ParticipantTable {
    transactions: BTreeMap<TxId, Remembered>,
    /// Each of them, by when it is forgotten.
    by_expiry: BTreeSet<Expiry>,
    /// The same of those that ended for good.
    ended_by_expiry: BTreeSet<Expiry>,
    /// Those of which nothing but the id is remembered.
    pub(crate) ended_ids: EndedIds,
    /// Bytes of those that are prepared.
    prepared_bytes: usize,
    /// Locks held for the transactions of each coordinator that has any.
    locks_of: BTreeMap<GroupId, usize>,
}

impl ParticipantTable {
    pub(crate) fn get(&self, id: &TxId) -> Option<&ParticipantRecord> {
        self.transactions.get(id).map(|remembered| &remembered.record)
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

    /// Whether one more transaction of a coordinator, which takes so many locks here, may be prepared and remembered.
    pub(super) fn has_room(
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

    /// Adds a transaction, or changes what is known of it. Its locks are taken or released before.
    pub(super) fn put(
        &mut self,
        id: TxId,
        record: ParticipantRecord,
        locks: &LockTable,
        records: &mut Records,
    ) {
        records.put(Record::Participant(id), &record);
        self.restore(id, record, locks);
    }

    /// The same of what stands in state already.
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

    /// Forgets, for a block at this height and time, what nobody can ask for again.
    pub(crate) fn forget(&mut self, height: Height, now_ms: u64, records: &mut Records) {
        let expired = self.by_expiry.iter().take_while(|expiry| expiry.keep_until_ms < now_ms);
        let is_undecided = |id: &TxId| self.get(id).and_then(ParticipantRecord::undecided).is_some();
        let expired = expired.map(|expiry| expiry.id).filter(|id| !is_undecided(id));
        for id in expired.take(MAX_FORGOTTEN).collect::<Vec<_>>() {
            self.take(&id);
            records.delete(Record::Participant(id));
        }
        for written_at in self.ended_ids.forget(now_ms) {
            records.delete(Record::Ended(written_at));
        }
        self.reduce_to_ids(height, records);
    }

    /// Where many are remembered, keeps no more than the ids of those that ended: there may be thousands a second.
    fn reduce_to_ids(&mut self, height: Height, records: &mut Records) {
        let excess = self.transactions.len().saturating_sub(MANY_TRANSACTIONS);
        let count = excess.min(self.ended_ids.room()).min(MAX_ENDED_AT_ONCE);
        let ended: Vec<Expiry> = self.ended_by_expiry.iter().take(count).copied().collect();
        if ended.is_empty() {
            return;
        }
        for Expiry { id, .. } in &ended {
            self.take(id);
            records.delete(Record::Participant(*id));
        }
        let ended = EndedRecord(ended);
        records.put(Record::Ended(height), &ended);
        self.ended_ids.keep(height, ended);
    }
}
