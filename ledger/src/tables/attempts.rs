//! The three-phase attempts for which a shard holds locks, each with the time at which it appeals.

use crate::model::messages::three_phase::{Attempt, Case};
use crate::model::records::{Record, Records};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::{CodecError, GroupId, Hash, Height, TxId, Wire};

/// An attempt that may need the root group: at a participant from its vote on, and at the coordinator from its precommit.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct AttemptRecord {
    /// The attempt.
    pub attempt: Attempt,
    /// Whether this shard knows that all have voted yes.
    pub is_precommitted: bool,
    /// Whether it has appealed. It then never precommits.
    pub has_appealed: bool,
    /// Whether the coordinator has a commit verdict that it has yet to apply and confirm.
    pub has_verdict: bool,
    /// The shard whose backlog has made the root group postpone its appeal.
    pub postponed_for: Option<GroupId>,
    /// The block time at which it sends its appeal, unless that is on its way; Unix milliseconds.
    pub appeal_at_ms: Option<u64>,
    /// The block of its latest step.
    pub height: Height,
}

impl Wire for AttemptRecord {
    const MAX_BYTES: usize = Attempt::MAX_BYTES + 25;
}

/// Each attempt has a [`Record::Attempt`], and holds a lock, which bounds their number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AttemptTable {
    attempts: BTreeMap<TxId, AttemptRecord>,
    due: BTreeSet<(u64, TxId)>,
    postponed: BTreeSet<(GroupId, TxId)>,
    changes: Records,
}

impl AttemptTable {
    /// The record of exactly this attempt.
    pub(crate) fn get(&self, case: &Case) -> Option<&AttemptRecord> {
        self.attempts.get(&case.id).filter(|record| record.attempt.case() == *case)
    }

    /// The record of a transaction's current attempt.
    pub(crate) fn of(&self, id: &TxId) -> Option<&AttemptRecord> {
        self.attempts.get(id)
    }

    pub(crate) fn put(&mut self, record: AttemptRecord) {
        self.changes.put(Record::Attempt(record.attempt.id), &record);
        self.insert(record);
    }

    pub(crate) fn remove(&mut self, id: &TxId) -> Option<AttemptRecord> {
        let record = self.take(id)?;
        self.changes.delete(Record::Attempt(*id));
        Some(record)
    }

    fn insert(&mut self, record: AttemptRecord) {
        let id = record.attempt.id;
        self.take(&id);
        self.due.extend(record.appeal_at_ms.map(|at_ms| (at_ms, id)));
        self.postponed.extend(record.postponed_for.map(|shard| (shard, id)));
        self.attempts.insert(id, record);
    }

    fn take(&mut self, id: &TxId) -> Option<AttemptRecord> {
        let record = self.attempts.remove(id)?;
        if let Some(at_ms) = record.appeal_at_ms {
            self.due.remove(&(at_ms, *id));
        }
        if let Some(shard) = record.postponed_for {
            self.postponed.remove(&(shard, *id));
        }
        Some(record)
    }

    /// Whether an appeal waits for this shard to confirm earlier verdicts.
    pub(crate) fn is_postponed_for(&self, shard: GroupId) -> bool {
        self.postponed.range((shard, TxId(Hash::ZERO))..).next().is_some_and(|(first, _)| *first == shard)
    }

    /// At most `most` attempts whose appeal is due, the most overdue first.
    pub(crate) fn due(&self, now_ms: u64, most: usize) -> Vec<AttemptRecord> {
        let due = self.due.iter().take_while(|(at_ms, _)| *at_ms <= now_ms).take(most);
        due.filter_map(|(_, id)| self.attempts.get(id).cloned()).collect()
    }

    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        self.due.first().map(|(at_ms, _)| *at_ms)
    }

    pub(crate) fn restore(&mut self, bytes: &[u8]) -> Result<(), CodecError> {
        AttemptRecord::decode(bytes).map(|record| self.insert(record))
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
