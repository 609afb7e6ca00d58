//! The root group's verdicts on three-phase attempts, each until all its shards have confirmed it.

use crate::model::messages::three_phase::{Attempt, Case};
use crate::model::records::{Record, Records};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUPS;
use witan_types::{CodecError, GroupId, Height, Wire};

/// The most verdicts on one shard's appeals that may await one shard. Counting by pair keeps a shard that never confirms
/// from blocking the appeals that do not concern it.
pub(crate) const MAX_APPEALS: usize = super::locks::MAX_LOCKS;
/// The most unconfirmed verdicts in the channel to one shard, so that a shard that is down leaves room for governance.
pub(crate) const MAX_UNCONFIRMED: usize = 512;

/// The root group's decision on an attempt.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct VerdictRecord {
    /// The attempt.
    pub attempt: Attempt,
    /// The shard whose appeal came first.
    pub appellant: GroupId,
    /// Whether the attempt commits.
    pub commits: bool,
    /// Whether this is the transaction's outcome. An abort is not until a shard has applied it: the coordinator may
    /// have started another attempt.
    pub is_final: bool,
    /// The block that decided it.
    pub height: Height,
    /// The shards to which it has yet to be sent.
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    pub unsent: Vec<GroupId>,
    /// Those that were sent it, and have yet to confirm it.
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    pub unconfirmed: Vec<GroupId>,
}

impl Wire for VerdictRecord {
    const MAX_BYTES: usize = Attempt::MAX_BYTES + 22 + 8 * MAX_GROUPS;
}

impl VerdictRecord {
    pub(crate) fn awaits(&self, shard: GroupId) -> bool {
        self.unsent.contains(&shard) || self.unconfirmed.contains(&shard)
    }
}

/// The verdicts that await one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Docket {
    /// The number that await it, by appellant.
    appeals: BTreeMap<GroupId, usize>,
    /// Oldest first.
    unsent: BTreeSet<(Height, Case)>,
    unconfirmed: BTreeSet<Case>,
}

/// Each verdict has a [`Record::Verdict`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct VerdictTable {
    verdicts: BTreeMap<Case, VerdictRecord>,
    dockets: BTreeMap<GroupId, Docket>,
    changes: Records,
}

impl VerdictTable {
    pub(crate) fn get(&self, case: &Case) -> Option<&VerdictRecord> {
        self.verdicts.get(case)
    }

    /// Whether a further verdict on this appellant's appeal may await the shard.
    pub(crate) fn has_room(&self, appellant: GroupId, shard: GroupId) -> bool {
        let count = self.dockets.get(&shard).and_then(|docket| docket.appeals.get(&appellant));
        count.is_none_or(|count| *count < MAX_APPEALS)
    }

    /// The shards that any verdict awaits.
    pub(crate) fn shards(&self) -> impl Iterator<Item = GroupId> {
        self.dockets.keys().copied()
    }

    /// The oldest verdict that may be sent to a shard now.
    pub(crate) fn next_for(&self, shard: GroupId) -> Option<Case> {
        let docket = self.dockets.get(&shard).filter(|docket| docket.unconfirmed.len() < MAX_UNCONFIRMED)?;
        docket.unsent.first().map(|(_, case)| *case)
    }

    /// Adds or replaces a verdict. One that awaits no shard is deleted.
    pub(crate) fn put(&mut self, case: Case, record: VerdictRecord) {
        self.take(&case);
        if record.unsent.is_empty() && record.unconfirmed.is_empty() {
            return self.changes.delete(Record::Verdict(case));
        }
        self.changes.put(Record::Verdict(case), &record);
        self.insert(case, record);
    }

    /// Stops awaiting a shard that has retired.
    pub(crate) fn excuse(&mut self, shard: GroupId) {
        let Some(docket) = self.dockets.get(&shard) else { return };
        let cases: Vec<Case> =
            docket.unsent.iter().map(|(_, case)| case).chain(&docket.unconfirmed).copied().collect();
        for case in cases {
            if let Some(mut record) = self.get(&case).cloned() {
                record.unsent.retain(|other| *other != shard);
                record.unconfirmed.retain(|other| *other != shard);
                self.put(case, record);
            }
        }
    }

    fn insert(&mut self, case: Case, record: VerdictRecord) {
        for shard in record.unsent.iter().chain(&record.unconfirmed) {
            *self.dockets.entry(*shard).or_default().appeals.entry(record.appellant).or_default() += 1;
        }
        for shard in &record.unsent {
            self.dockets.entry(*shard).or_default().unsent.insert((record.height, case));
        }
        for shard in &record.unconfirmed {
            self.dockets.entry(*shard).or_default().unconfirmed.insert(case);
        }
        self.verdicts.insert(case, record);
    }

    fn take(&mut self, case: &Case) {
        let Some(record) = self.verdicts.remove(case) else { return };
        self.dockets.retain(|shard, docket| {
            if record.awaits(*shard) {
                docket.appeals.entry(record.appellant).and_modify(|count| *count -= 1);
                docket.appeals.retain(|_, count| *count > 0);
            }
            docket.unsent.remove(&(record.height, *case));
            docket.unconfirmed.remove(case);
            *docket != Docket::default()
        });
    }

    pub(crate) fn restore(&mut self, case: Case, bytes: &[u8]) -> Result<(), CodecError> {
        VerdictRecord::decode(bytes).map(|record| self.insert(case, record))
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
