//! Estimates of a compaction's output size.

use super::Room;
use crate::database::LedgerDb;
use crate::error::StorageError;
use crate::families::{Family, Shape};
use crate::keys;
use std::time::{Duration, Instant};

/// An upper estimate of a table's overhead per entry: lengths, sequence number, index and filter.
const ENTRY_OVERHEAD_BYTES: u64 = 16;
/// How long to wait for readers to release their RocksDB snapshots. The wait is bounded because a backup holds its
/// snapshot for a long time.
const SNAPSHOT_WAIT: Duration = Duration::from_millis(100);

impl LedgerDb {
    /// Whether there is enough free disk space (`room`) for the SST files that compacting this column family would
    /// write. `pruned_at` is a RocksDB sequence number taken after pruning made its deletions.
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

    /// Whether a reader still holds a RocksDB snapshot older than `sequence` after a short wait. Such a snapshot can
    /// see the pruned data, so a compaction would have to copy that data too.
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

    /// Estimates how many bytes of a column family's tables are pruned data. The keys must be ordered by group and then
    /// by height, so that a group's pruned data is everything before its first live entry.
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
