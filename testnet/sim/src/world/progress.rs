//! How far a run has come: it begins, may settle, heals, recovers and finishes.

use std::collections::BTreeSet;
use witan_types::GroupId;

#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The time at which clients and faults started.
    began_us: Option<u64>,
    /// Whether the faults of a run with pruning or recoveries have ended.
    is_settling: bool,
    /// The time at which all faults healed.
    healed_us: Option<u64>,
    /// The groups that were healthy at some point after the heal.
    recovered_groups: BTreeSet<GroupId>,
    /// Whether every group has recovered on every honest node after the heal.
    is_recovered: bool,
    is_done: bool,
}

impl Progress {
    pub(crate) fn begin(&mut self, now_us: u64) {
        self.began_us = Some(now_us);
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.began_us.is_some()
    }

    pub(crate) fn began_us(&self) -> u64 {
        self.began_us.unwrap_or(0)
    }

    pub(crate) fn settle(&mut self) {
        self.is_settling = true;
    }

    pub(crate) fn is_settling(&self) -> bool {
        self.is_settling
    }

    pub(crate) fn heal(&mut self, now_us: u64) {
        self.healed_us = Some(now_us);
    }

    pub(crate) fn is_healed(&self) -> bool {
        self.healed_us.is_some()
    }

    pub(crate) fn note_recovered(&mut self, groups: Vec<GroupId>) {
        self.recovered_groups.extend(groups);
    }

    pub(crate) fn has_recovered(&self, group: GroupId) -> bool {
        self.recovered_groups.contains(&group)
    }

    pub(crate) fn finish(&mut self) {
        self.is_done = true;
    }

    pub(crate) fn finish_if(&mut self, is_over: bool) {
        self.is_done |= is_over;
    }

    pub(crate) fn is_done(&self) -> bool {
        self.is_done
    }

    /// Finishes the run if all groups have recovered, or one has missed its deadline.
    pub(super) fn conclude(&mut self, is_recovered: bool, is_late: bool) {
        (self.is_recovered, self.is_done) = (is_recovered, is_recovered || is_late);
    }

    /// The time since the heal, if all groups have recovered.
    pub(super) fn recovery_ms(&self, now_us: u64) -> Option<u64> {
        self.healed_us.filter(|_| self.is_recovered).map(|healed_us| now_us.saturating_sub(healed_us) / 1_000)
    }
}
