//! The transactions that a group coordinates, each with its stage and the time at which it is next due.

use crate::model::records::{Record, Records};
use crate::model::transaction::{MAX_READ_BYTES, has_reads};
use crate::model::value::{AbortReason, MAX_RECORD_BYTES, Read};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUPS;
use witan_types::transaction::MAX_OPS;
use witan_types::{GroupId, Height, SignedTransaction, TxId, Wire};

/// The most transactions that a group coordinates at once.
const MAX_TRANSACTIONS: usize = 4_096;
/// Their maximum size in memory, including their possible reads. Each counts as at least an even share.
const MAX_BYTES: usize = 256 * 1024 * 1024;
/// The share of the transactions that wait for a retry, so that contended ones leave room for the others.
const MAX_WAITING_BYTES: usize = MAX_BYTES / 2;

const NEVER: u64 = u64::MAX;

/// A transaction's stage at its coordinator.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum CoordinatorStage {
    /// Its keys here are locked, and the votes of the others are awaited.
    Preparing {
        /// Block time of the start of this attempt; Unix milliseconds.
        taken_at_ms: u64,
        /// The attempt is given up in blocks of this time or later; Unix milliseconds.
        deadline_ms: u64,
        /// Who voted yes, and what it read.
        #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
        votes: Vec<Vote>,
    },
    /// The next attempt is made later.
    Waiting {
        /// At this block time; Unix milliseconds.
        until_ms: u64,
        /// The reason for which the last attempt ended. It becomes the abort's reason if the transaction expires first.
        because: AbortReason,
    },
    /// All have voted yes on a three-phase transaction. Only a verdict can still abort it.
    Precommitted {
        /// Block time of the start of this attempt; Unix milliseconds.
        taken_at_ms: u64,
        /// The participants' votes.
        #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
        votes: Vec<Vote>,
        /// The participants whose acknowledgement the commit waits for.
        #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
        awaited: Vec<GroupId>,
    },
}

/// A participant's yes vote.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Vote {
    /// The participant.
    pub group: GroupId,
    /// What the gets of its part return, in order.
    #[borsh(deserialize_with = "bounded::<MAX_OPS, _, _>")]
    pub reads: Vec<Read>,
}

/// A transaction that is pending at its coordinator.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct CoordinatorRecord {
    /// The newest attempt, from 1.
    pub attempt: u64,
    /// Block time of its first execution; Unix milliseconds.
    pub since_ms: u64,
    /// The block of its first execution.
    pub since_height: Height,
    /// The other groups, ascending.
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    pub participants: Vec<GroupId>,
    /// Its stage.
    pub stage: CoordinatorStage,
    /// The transaction.
    pub transaction: SignedTransaction,
}

impl CoordinatorRecord {
    /// The votes, once every participant has answered the current phase with yes.
    pub(crate) fn all_votes(&self) -> Option<&[Vote]> {
        match &self.stage {
            CoordinatorStage::Preparing { votes, .. } if votes.len() == self.participants.len() => {
                Some(votes)
            }
            CoordinatorStage::Precommitted { votes, awaited, .. } if awaited.is_empty() => Some(votes),
            _ => None,
        }
    }

    pub(crate) fn is_precommitted(&self) -> bool {
        matches!(self.stage, CoordinatorStage::Precommitted { .. })
    }

    /// The block time from which it is due: at once if all have voted.
    fn due_ms(&self) -> u64 {
        match &self.stage {
            _ if self.all_votes().is_some() => 0,
            CoordinatorStage::Preparing { deadline_ms, .. } => *deadline_ms,
            CoordinatorStage::Waiting { until_ms, .. } => *until_ms,
            // Its appeal has a timer of its own.
            CoordinatorStage::Precommitted { .. } => NEVER,
        }
    }

    fn is_waiting(&self) -> bool {
        matches!(self.stage, CoordinatorStage::Waiting { .. })
    }

    /// Its weight in the table. A waiting transaction holds no reads.
    fn bytes(&self) -> usize {
        weight(&self.transaction, if self.is_waiting() { 0 } else { bytes_to_read(&self.transaction) })
    }
}

impl Wire for CoordinatorRecord {
    const MAX_BYTES: usize = MAX_RECORD_BYTES;
}

/// The time at which a transaction is due. Ties go to the oldest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Due {
    at_ms: u64,
    since_ms: u64,
    id: TxId,
}

impl Due {
    fn of(id: TxId, record: &CoordinatorRecord) -> Due {
        Due { at_ms: record.due_ms(), since_ms: record.since_ms, id }
    }
}

/// The transactions that a group coordinates, each from its first execution until it ends.
///
/// Each is due at exactly one block time, so none is forgotten, and has a [`Record::Coordinator`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CoordinatorTable {
    transactions: BTreeMap<TxId, CoordinatorRecord>,
    due: BTreeSet<Due>,
    /// Their total weight.
    bytes: usize,
    /// The weight of those that wait for a retry.
    waiting_bytes: usize,
    changes: Records,
}

impl CoordinatorTable {
    pub(crate) fn get(&self, id: &TxId) -> Option<&CoordinatorRecord> {
        self.transactions.get(id)
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &CoordinatorRecord> {
        self.transactions.values()
    }

    /// How many transactions are pending.
    pub(crate) fn len(&self) -> usize {
        self.transactions.len()
    }

    /// Whether a new or waiting transaction may start an attempt.
    pub(crate) fn has_room_to_prepare(&self, id: &TxId, transaction: &SignedTransaction) -> bool {
        let before = self.get(id).map_or(0, CoordinatorRecord::bytes);
        self.bytes - before + weight(transaction, bytes_to_read(transaction)) <= MAX_BYTES
    }

    /// Whether a transaction that is pending may wait for another attempt.
    pub(crate) fn has_room_to_wait(&self, record: &CoordinatorRecord) -> bool {
        record.is_waiting() || self.waiting_bytes + weight(&record.transaction, 0) <= MAX_WAITING_BYTES
    }

    /// Adds or updates a transaction.
    pub(crate) fn put(&mut self, id: TxId, record: CoordinatorRecord) {
        self.changes.put(Record::Coordinator(id), &record);
        self.restore(id, record);
    }

    /// Like [`CoordinatorTable::put`], for a stored record.
    pub(crate) fn restore(&mut self, id: TxId, record: CoordinatorRecord) {
        self.take(&id);
        self.bytes += record.bytes();
        self.waiting_bytes += if record.is_waiting() { record.bytes() } else { 0 };
        self.due.insert(Due::of(id, &record));
        self.transactions.insert(id, record);
    }

    /// Removes a transaction that ends.
    pub(crate) fn remove(&mut self, id: &TxId) -> Option<CoordinatorRecord> {
        let record = self.take(id)?;
        self.changes.delete(Record::Coordinator(*id));
        Some(record)
    }

    fn take(&mut self, id: &TxId) -> Option<CoordinatorRecord> {
        let record = self.transactions.remove(id)?;
        self.bytes -= record.bytes();
        self.waiting_bytes -= if record.is_waiting() { record.bytes() } else { 0 };
        self.due.remove(&Due::of(*id, &record));
        Some(record)
    }

    /// At most `most` transactions that are due at this block time, the most overdue first.
    pub(crate) fn due(&self, now_ms: u64, most: usize) -> Vec<TxId> {
        self.due
            .iter()
            .take_while(|due| due.at_ms <= now_ms && due.at_ms != NEVER)
            .take(most)
            .map(|due| due.id)
            .collect()
    }

    /// The block time at which something is due next; Unix milliseconds.
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.due.first().map(|due| due.at_ms).filter(|at_ms| *at_ms != NEVER)
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}

/// The weight of a transaction with reads of this size.
fn weight(transaction: &SignedTransaction, read: usize) -> usize {
    (transaction.size() + read).max(MAX_BYTES / MAX_TRANSACTIONS)
}

/// The most that a transaction may read in other groups.
fn bytes_to_read(transaction: &SignedTransaction) -> usize {
    if has_reads(&transaction.transaction) { MAX_READ_BYTES } else { 0 }
}
