//! The ledger's fsync policy. The ledger is synced only a few times a second, because blocks lost in a power failure
//! are re-executed from the consensus log.

use crate::event::WriteSeq;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_types::GroupId;

/// The maximum delay between a ledger write and its fsync.
pub const SYNC_WITHIN: Duration = Duration::from_millis(250);
/// The number of writes that forces an earlier fsync. Engines retain everything above the durable height, and PBFT's
/// window extends only a few heights beyond it.
const SYNC_AFTER_WRITES: usize = 16;

/// The ledger writes of all groups since the last fsync.
#[derive(Debug, Default)]
pub struct LedgerSync {
    /// The time of the oldest write.
    since: Option<Tick>,
    count: usize,
    newest: BTreeMap<GroupId, WriteSeq>,
}

impl LedgerSync {
    /// Records `count` writes of a group, the last of which is `newest`.
    pub fn wrote(&mut self, now: Tick, group: GroupId, count: usize, newest: WriteSeq) {
        self.since.get_or_insert(now);
        self.count = self.count.saturating_add(count);
        self.newest.insert(group, newest);
    }

    /// Makes the next fsync due at once, for a write that [ends an epoch](crate::LedgerWrite::ends_epoch).
    pub fn hurry(&mut self) {
        self.count = self.count.max(SYNC_AFTER_WRITES);
    }

    /// Time until the next fsync: zero if it is due, and `None` if everything is synced.
    pub fn due_in(&self, now: Tick) -> Option<Duration> {
        let waited = now.0.saturating_sub(self.since?.0);
        Some(if self.count >= SYNC_AFTER_WRITES {
            Duration::ZERO
        } else {
            SYNC_WITHIN.saturating_sub(waited)
        })
    }

    /// Starts an fsync. Returns each group's latest write, to report as durable when the fsync completes.
    pub fn start(&mut self) -> BTreeMap<GroupId, WriteSeq> {
        std::mem::take(self).newest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_is_due_after_the_oldest_write_has_waited_or_after_enough_writes() {
        let (mut sync, start, later) = (LedgerSync::default(), Tick::default(), Tick(SYNC_WITHIN / 2));
        assert_eq!(sync.due_in(later), None);
        sync.wrote(start, GroupId(1), 1, 1);
        sync.wrote(later, GroupId(2), SYNC_AFTER_WRITES - 2, 20);
        assert_eq!(sync.due_in(later), Some(SYNC_WITHIN / 2));
        sync.wrote(later, GroupId(1), 1, 2);
        assert_eq!(sync.due_in(later), Some(Duration::ZERO));
        assert_eq!(sync.start(), BTreeMap::from([(GroupId(1), 2), (GroupId(2), 20)]));
        assert_eq!(sync.due_in(later), None);
    }
}
