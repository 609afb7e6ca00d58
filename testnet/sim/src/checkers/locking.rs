//! The orphan lock checker: two-phase commit holds keys no longer than a decision takes.
//!
//! Lock state is derived from the coordinator and participant records that blocks write.

use super::{CheckResult, Promise, ensure};
use crate::report::LockTimes;
use std::collections::BTreeMap;
use witan_ledger::records::Record;
use witan_ledger::two_phase::{CoordinatorRecord, CoordinatorStage, ParticipantRecord, ParticipantStage};
use witan_ledger::{BlockCommit, Entry, Value};
use witan_types::{GroupId, Height, Key, TxId, Wire};

/// Lock state observed in the blocks of all groups.
#[derive(Debug, Default)]
pub(crate) struct Locking {
    /// The block time at which a transaction locked its keys in a group; Unix milliseconds.
    held: BTreeMap<(GroupId, TxId), u64>,
    /// Height and time of the latest block observed in each group.
    newest: BTreeMap<GroupId, (Height, u64)>,
    /// Longest time that a lock was held, in milliseconds of block time.
    pub(crate) longest_ms: u64,
    /// The prepared parts, each with the time of its vote and whether it uses three-phase commit.
    prepared: BTreeMap<(GroupId, TxId), (u64, bool)>,
    /// The latest time at which all first members of a group were down.
    down_at_ms: BTreeMap<GroupId, u64>,
    pub(crate) of_participants: LockTimes,
    /// The longest time between two blocks of a group, in milliseconds.
    longest_gap_ms: u64,
}

impl Locking {
    /// Records the locks that a block takes and releases. Only the first report of a height counts.
    pub(crate) fn committed(&mut self, commit: &BlockCommit) {
        let header = &commit.block.header;
        let newest = self.newest.get(&header.group).copied();
        if newest.is_some_and(|(height, _)| height >= header.height) {
            return;
        }
        if let Some((_, time_ms)) = newest {
            self.longest_gap_ms = self.longest_gap_ms.max(header.time_ms.saturating_sub(time_ms));
        }
        self.newest.insert(header.group, (header.height, header.time_ms));
        for (key, entry) in &commit.changes {
            let Some((id, taken_at_ms)) = lock_change(key, entry.as_ref()) else { continue };
            self.update((header.group, id), taken_at_ms, header.time_ms);
            if Record::of(key) == Some(Record::Participant(id)) {
                self.update_part((header.group, id), read(entry.as_ref()), header.time_ms);
            }
        }
    }

    /// Stops timing the parts of a group that is down, whose keys nobody can use anyway.
    pub(crate) fn excuse(&mut self, group: GroupId, now_ms: u64) {
        self.down_at_ms.insert(group, now_ms);
    }

    fn update_part(&mut self, part: (GroupId, TxId), record: Option<ParticipantRecord>, now_ms: u64) {
        if let Some((taken_at_ms, is_three_phase)) = self.prepared.remove(&part)
            && self.down_at_ms.get(&part.0).is_none_or(|down_at_ms| *down_at_ms < taken_at_ms)
        {
            self.of_participants.note(is_three_phase, now_ms.saturating_sub(taken_at_ms));
        }
        if let Some(ParticipantStage::Prepared { taken_at_ms, transaction, .. }) = record.map(|it| it.stage) {
            self.prepared.insert(part, (taken_at_ms, transaction.transaction.is_three_phase()));
        }
    }

    fn update(&mut self, holder: (GroupId, TxId), taken_at_ms: Option<u64>, now_ms: u64) {
        let before = match taken_at_ms {
            Some(taken_at_ms) => {
                self.held.insert(holder, taken_at_ms).filter(|before| *before != taken_at_ms)
            }
            None => self.held.remove(&holder),
        };
        let held_ms = before.map_or(0, |before| now_ms.saturating_sub(before));
        self.longest_ms = self.longest_ms.max(held_ms);
    }

    /// Checks that no lock is still held, and that none outlasted the prepare timeout plus two block intervals.
    pub(crate) fn within(&self, prepare_timeout_ms: u64) -> CheckResult {
        let most_ms = prepare_timeout_ms.saturating_add(2 * self.longest_gap_ms);
        ensure(Promise::NoOrphans, self.held.is_empty() && self.longest_ms <= most_ms, || {
            format!(
                "keys were locked for {} ms; the timeout plus two blocks is {most_ms} ms; still locked: {:?}",
                self.longest_ms, self.held
            )
        })
    }
}

/// For a write of a coordinator or participant record: its transaction, and since when that holds locks, if it does.
pub(super) fn lock_change(key: &Key, entry: Option<&Entry>) -> Option<(TxId, Option<u64>)> {
    match Record::of(key)? {
        Record::Coordinator(id) => Some((id, read(entry).and_then(coordinated_since))),
        Record::Participant(id) => Some((id, read(entry).and_then(prepared_since))),
        _ => None,
    }
}

fn read<T: Wire>(entry: Option<&Entry>) -> Option<T> {
    match &entry?.value {
        Value::Record(bytes) => T::decode(bytes).ok(),
        _ => None,
    }
}

fn coordinated_since(coordinated: CoordinatorRecord) -> Option<u64> {
    match coordinated.stage {
        CoordinatorStage::Preparing { taken_at_ms, .. }
        | CoordinatorStage::Precommitted { taken_at_ms, .. } => Some(taken_at_ms),
        CoordinatorStage::Waiting { .. } => None,
    }
}

fn prepared_since(participated: ParticipantRecord) -> Option<u64> {
    match participated.stage {
        ParticipantStage::Prepared { taken_at_ms, .. } => Some(taken_at_ms),
        ParticipantStage::Refused | ParticipantStage::Decided { .. } | ParticipantStage::Ended { .. } => None,
    }
}
