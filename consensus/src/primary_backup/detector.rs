//! Failure detection between the primary and its backups.
//!
//! It counts heartbeat intervals instead of reading the clock, so a member that was itself paused suspects nobody when
//! it resumes.

use std::collections::BTreeMap;
use witan_types::ValidatorIndex;

/// The number of heartbeats in a base timeout. A member is suspected once it has missed more than this many.
pub(super) const BEATS: u32 = 4;
/// The number of heartbeats that a member may miss before its first message in this view. The limit is higher than
/// usual because the member may still be starting.
const FIRST_BEATS: u32 = 3 * BEATS;

#[derive(Clone, Copy, Debug, Default)]
struct Watch {
    missed: u32,
    was_heard: bool,
    is_disconnected: bool,
    is_suspected: bool,
}

/// The failure detector's state for each monitored peer. The primary monitors its backups, and each backup monitors the
/// primary.
#[derive(Clone, Debug, Default)]
pub(super) struct Detector(BTreeMap<ValidatorIndex, Watch>);

impl Detector {
    pub(super) fn new(watched: impl Iterator<Item = ValidatorIndex>) -> Detector {
        Detector(watched.map(|member| (member, Watch::default())).collect())
    }

    pub(super) fn on_heard(&mut self, member: ValidatorIndex) {
        self.0.entry(member).and_modify(|watch| *watch = Watch { was_heard: true, ..Watch::default() });
    }

    pub(super) fn on_disconnected(&mut self, member: ValidatorIndex) {
        self.0.entry(member).and_modify(|watch| watch.is_disconnected = true);
    }

    /// Records that a heartbeat interval has passed, and suspects the members that have been silent for too long. If
    /// work is pending, a disconnected member is suspected at once.
    pub(super) fn on_beat(&mut self, has_work: bool) {
        for watch in self.0.values_mut() {
            watch.missed = watch.missed.saturating_add(1);
            let limit = if watch.was_heard || watch.is_disconnected { BEATS } else { FIRST_BEATS };
            watch.is_suspected |= watch.missed > limit || (watch.is_disconnected && has_work);
        }
    }

    /// Whether any monitored peer is disconnected, has missed a heartbeat, or has been silent throughout this view.
    pub(super) fn has_doubts(&self) -> bool {
        self.0.values().any(|watch| !watch.was_heard || watch.is_disconnected || watch.missed > 1)
    }

    pub(super) fn suspects(&self) -> Vec<ValidatorIndex> {
        self.0.iter().filter(|(_, watch)| watch.is_suspected).map(|(member, _)| *member).collect()
    }
}
