//! Tracks the consensus log's floor for each group and epoch: the lowest sequence number that may still be stored.
//!
//! Each truncation starts at this floor, so range tombstones do not overlap. To flush overlapping tombstones, RocksDB
//! needs memory quadratic in their number.

use std::collections::BTreeMap;
use std::ops::Range;
use witan_types::{Epoch, GroupId};

/// The floors of the logs that were truncated since the storage was opened.
#[derive(Clone, Debug, Default)]
pub(super) struct Floors(BTreeMap<(GroupId, Epoch), u64>);

impl Floors {
    /// Notes that record `seq` was written. A truncation deletes only records at or above the log's floor. So if `seq`
    /// is below the floor, the floor is lowered to `seq`.
    pub(super) fn append(&mut self, log: (GroupId, Epoch), seq: u64) {
        if let Some(floor) = self.0.get_mut(&log) {
            *floor = seq.min(*floor);
        }
    }

    /// Returns the sequence numbers to delete in order to truncate the log below `before`, if there are any. The next
    /// range will start at `before`.
    ///
    /// That position is not persisted, so the first range after opening starts at 0. It overlaps older range
    /// tombstones, but a single overlap is cheap.
    pub(super) fn raise(&mut self, log: (GroupId, Epoch), before: u64) -> Option<Range<u64>> {
        let floor = self.0.entry(log).or_default();
        (*floor < before).then(|| std::mem::replace(floor, before)..before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: (GroupId, Epoch) = (GroupId(1), Epoch(1));
    const OTHER: (GroupId, Epoch) = (GroupId(2), Epoch(1));

    #[test]
    fn each_range_starts_where_the_last_one_ended() {
        let mut floors = Floors::default();
        assert_eq!(floors.raise(ONE, 5), Some(0..5));
        assert_eq!(floors.raise(ONE, 9), Some(5..9));
        assert_eq!(floors.raise(ONE, 9), None);
        assert_eq!(floors.raise(ONE, 7), None);
        assert_eq!(floors.raise(OTHER, 3), Some(0..3));
        floors.append(ONE, 12);
        assert_eq!(floors.raise(ONE, 11), Some(9..11));
    }

    #[test]
    fn a_record_written_below_the_floor_is_deleted_by_the_next_range() {
        let mut floors = Floors::default();
        floors.raise(ONE, 9);
        floors.append(ONE, 4);
        assert_eq!(floors.raise(ONE, 9), Some(4..9));
    }
}
