//! Estimates of a compaction's output size.

use super::Room;
use crate::database::LedgerDb;
use crate::error::StorageError;
use crate::families::{Family, Shape};
use crate::keys;
use std::time::{Duration, Instant};

/// An upper estimate of a table's overhead per entry: lengths, sequence number, index and filter.
const ENTRY_OVERHEAD_BYTES: u64 = 16;
/// The time to wait for readers to release their snapshots. A backup holds its snapshot for longer.
const SNAPSHOT_WAIT: Duration = Duration::from_millis(100);

impl LedgerDb {
    /// Whether a family's live table data fits in `room`, after the deletions up to sequence number `pruned_at`.
    pub(super) fn live_tables_fit(
        &self,
        (name, shape): Family,
        pruned_at: u64,
        room: Room<'_>,
    ) -> Result<bool, StorageError> {
        let all = self.instance.table_bytes(name);
        let live = if all <= room()? || self.has_snapshot_before(pruned_at) {
            all
        } else if shape == Shape::Sequence {
            all.saturating_sub(self.bytes_below_floors(name)?)
        } else {
            self.count_live_bytes(name, room()?)?
        };
        Ok(live <= room()?)
    }

    /// Whether a reader still sees deleted data, which a compaction would then copy.
    fn has_snapshot_before(&self, sequence: u64) -> bool {
        let started = Instant::now();
        while (1..sequence).contains(&self.instance.property("default", "rocksdb.oldest-snapshot-sequence")) {
            if started.elapsed() >= SNAPSHOT_WAIT {
                return true;
            }
            std::thread::sleep(SNAPSHOT_WAIT / 10);
        }
        false
    }

    /// Estimates the pruned bytes in the tables of a family that is ordered by height. They lie before each group's
    /// first live entry.
    fn bytes_below_floors(&self, name: &str) -> Result<u64, StorageError> {
        let (mut bytes, mut start, mut iterator) = (0, Vec::new(), self.instance.iterate(name, None));
        loop {
            iterator.seek(&start);
            self.instance.finish(&iterator)?;
            let range = rocksdb::Range::new(&start, iterator.key().unwrap_or(&[u8::MAX; 5]));
            let sizes = self.instance.db().get_approximate_sizes_cf(self.instance.family(name), &[range]);
            bytes += sizes.iter().sum::<u64>();
            match iterator.key().and_then(keys::decode_group).and_then(keys::group_end) {
                Some(next) => start = next,
                None => return Ok(bytes),
            }
        }
    }

    /// Sums the sizes of a family's live entries. Returns `u64::MAX` once the sum exceeds `limit`.
    fn count_live_bytes(&self, name: &str, limit: u64) -> Result<u64, StorageError> {
        let mut options = rocksdb::ReadOptions::default();
        options.fill_cache(false);
        let (mut bytes, mut iterator) =
            (0, self.instance.db().raw_iterator_cf_opt(self.instance.family(name), options));
        iterator.seek_to_first();
        while let Some((key, value)) = iterator.item() {
            if !self.instance.floors().drops(name, key, value) {
                bytes += (key.len() + value.len()) as u64 + ENTRY_OVERHEAD_BYTES;
            }
            if bytes > limit {
                return Ok(u64::MAX);
            }
            iterator.next();
        }
        self.instance.finish(&iterator).map(|()| bytes)
    }
}
