//! What a coordinator remembers: each transaction that is pending here, how far it has come, and when something is due
//! for it.

use crate::execute::MAX_READ_BYTES;
use crate::records::{Record, Records};
use crate::value::{AbortReason, Read};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUPS;
use witan_types::transaction::MAX_OPS;
use witan_types::{GroupId, Height, Op, SignedTransaction, TxId, Wire};

/// The most transactions that a group coordinates at once.
const MAX_TRANSACTIONS: usize = 4_096;
/// The most bytes of memory that these may take, what they may read included. Each counts as an even share at least.
const MAX_BYTES: usize = 256 * 1024 * 1024;
/// The most of them that those may take which wait for their next attempt: what meets others again and again until it expires
/// leaves room for what meets nobody.
const MAX_WAITING_BYTES: usize = MAX_BYTES / 2;

/// How far a transaction has come at its coordinator.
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
        /// Why the last attempt ended, and so will the transaction if it expires before it comes through.
        because: AbortReason,
    },
}

/// A participant's yes.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Vote {
    /// Whose.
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
    /// How far it has come.
    pub stage: CoordinatorStage,
    /// The transaction.
    pub transaction: SignedTransaction,
}

impl CoordinatorRecord {
    /// The votes, once every participant has said yes.
    pub(super) fn all_votes(&self) -> Option<&[Vote]> {
        match &self.stage {
            CoordinatorStage::Preparing { votes, .. } if votes.len() == self.participants.len() => {
                Some(votes)
            }
            _ => None,
        }
    }

    /// The block time from which something is due; at once if every vote is there.
    fn due_ms(&self) -> u64 {
        match &self.stage {
            _ if self.all_votes().is_some() => 0,
            CoordinatorStage::Preparing { deadline_ms, .. } => *deadline_ms,
            CoordinatorStage::Waiting { until_ms, .. } => *until_ms,
        }
    }

    fn is_waiting(&self) -> bool {
        matches!(self.stage, CoordinatorStage::Waiting { .. })
    }

    /// What it counts in the table. One that waits has read nothing.
    fn bytes(&self) -> usize {
        bytes_of(&self.transaction, if self.is_waiting() { 0 } else { bytes_to_read(&self.transaction) })
    }
}

impl Wire for CoordinatorRecord {
    const MAX_BYTES: usize = crate::value::MAX_RECORD_BYTES;
}

/// When something is to be done for a transaction; of several at one time the oldest goes first.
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
/// Something is due for each of them at exactly one block time, so none is forgotten; and each stands in state as its
/// [`Record::Coordinator`], from which the same table is built again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CoordinatorTable {
    transactions: BTreeMap<TxId, CoordinatorRecord>,
    due: BTreeSet<Due>,
    /// What all of them may take of memory.
    bytes: usize,
    /// What those take of it that wait for their next attempt.
    waiting_bytes: usize,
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

    /// Whether votes on a transaction may be asked for, which is new here or waits for its next attempt.
    pub(crate) fn has_room_to_prepare(&self, id: &TxId, transaction: &SignedTransaction) -> bool {
        let before = self.get(id).map_or(0, CoordinatorRecord::bytes);
        self.bytes - before + bytes_of(transaction, bytes_to_read(transaction)) <= MAX_BYTES
    }

    /// Whether a transaction that is pending may wait for another attempt.
    pub(crate) fn has_room_to_wait(&self, record: &CoordinatorRecord) -> bool {
        record.is_waiting() || self.waiting_bytes + bytes_of(&record.transaction, 0) <= MAX_WAITING_BYTES
    }

    /// Adds a transaction, or changes what is known of it.
    pub(crate) fn put(&mut self, id: TxId, record: CoordinatorRecord, records: &mut Records) {
        records.put(Record::Coordinator(id), &record);
        self.restore(id, record);
    }

    /// The same of what stands in state already.
    pub(crate) fn restore(&mut self, id: TxId, record: CoordinatorRecord) {
        self.take(&id);
        self.bytes += record.bytes();
        self.waiting_bytes += if record.is_waiting() { record.bytes() } else { 0 };
        self.due.insert(Due::of(id, &record));
        self.transactions.insert(id, record);
    }

    /// Removes a transaction that ends.
    pub(crate) fn remove(&mut self, id: &TxId, records: &mut Records) -> Option<CoordinatorRecord> {
        let record = self.take(id)?;
        records.delete(Record::Coordinator(*id));
        Some(record)
    }

    fn take(&mut self, id: &TxId) -> Option<CoordinatorRecord> {
        let record = self.transactions.remove(id)?;
        self.bytes -= record.bytes();
        self.waiting_bytes -= if record.is_waiting() { record.bytes() } else { 0 };
        self.due.remove(&Due::of(*id, &record));
        Some(record)
    }

    /// The transactions for which something is due at this block time, the longest due first, at most `most`.
    pub(crate) fn due(&self, now_ms: u64, most: usize) -> Vec<TxId> {
        self.due.iter().take_while(|due| due.at_ms <= now_ms).take(most).map(|due| due.id).collect()
    }

    /// The block time at which something is due next; Unix milliseconds.
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.due.first().map(|due| due.at_ms)
    }
}

/// What a transaction counts that has read so much.
fn bytes_of(transaction: &SignedTransaction, read: usize) -> usize {
    (transaction.size() + read).max(MAX_BYTES / MAX_TRANSACTIONS)
}

/// The most that a transaction may read in other groups.
fn bytes_to_read(transaction: &SignedTransaction) -> usize {
    let reads = transaction.transaction.ops.iter().any(|op| matches!(op, Op::Get { .. }));
    if reads { MAX_READ_BYTES } else { 0 }
}
