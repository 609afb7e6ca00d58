//! Keeps background compactions within the free disk space.
//!
//! Universal compaction may rewrite a whole column family at once, so its output can fill a disk that still has room
//! for new data. While a family is larger than the available space, its large sorted runs are therefore *frozen*
//! (excluded from compaction), and a *limited merge* compacts only the newest runs.

use crate::error::StorageError;
use crate::families::{Family, Shape};
use crate::instance::Instance;
use crate::options;
use rocksdb::LiveFile;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The number of sorted runs that one compaction merges while disk space is short.
const WIDTH: usize = 8;
/// While disk space is short, sorted runs larger than `available space / ROOM_SHARE` are excluded from compaction. A
/// compaction of `WIDTH` runs then needs at most a quarter of the space, so three can run concurrently.
const ROOM_SHARE: u64 = 4 * WIDTH as u64;
/// While disk space is short, sorted runs above this size are excluded from compaction. Each compaction rewrites the
/// output of the previous one, so without this cap compactions would keep getting larger.
const MAX_RUN_BYTES: u64 = 256 * 1024 * 1024;
/// A shortage of disk space leaves a backlog of uncompacted sorted runs, so the write-stall thresholds are raised.
/// After the shortage, they return to normal once the column family has at most this many runs.
const SETTLED_RUNS: usize = 32;
/// A value for `max_size_amplification_percent` so high that size amplification never triggers a compaction. It is
/// still low enough that RocksDB can multiply it by a file size without overflow.
const UNREACHED_PERCENT: i32 = 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Limit {
    /// How many of the oldest sorted runs are excluded from compaction. `None` if there is enough disk space to compact
    /// the whole column family.
    frozen: Option<usize>,
    /// The number added to RocksDB's level-0 write-stall thresholds, so that sorted runs left uncompacted for lack of
    /// disk space do not stall writes.
    excused: usize,
    /// Whether RocksDB failed to set this limit. If so, either this limit or the previous one is in force.
    is_uncertain: bool,
}

/// The current compaction limit of each column family, by family name.
#[derive(Default)]
pub(crate) struct MergeLimits(Mutex<BTreeMap<&'static str, Limit>>);

impl Limit {
    fn next(self, runs: &[u64], room: u64) -> Limit {
        if runs.iter().sum::<u64>() <= room {
            let excused = if runs.len() > SETTLED_RUNS { self.excused } else { 0 };
            return Limit { frozen: None, excused, is_uncertain: false };
        }
        let frozen = runs.iter().skip_while(|bytes| **bytes <= MAX_RUN_BYTES.min(room / ROOM_SHARE)).count();
        Limit { frozen: Some(frozen), excused: frozen, is_uncertain: false }
    }

    fn options(self, shape: Shape, usual: options::Merging) -> [(&'static str, String); 5] {
        // To keep the `frozen` oldest runs out of compaction, trigger a compaction only when `WIDTH` newer runs exist,
        // and merge exactly `WIDTH` runs. The unlimited size ratio makes RocksDB pick the newest runs, whatever their
        // sizes.
        let (trigger, ratio, widths, amplification) = match self.frozen {
            Some(frozen) => (frozen + WIDTH, i32::MAX, (WIDTH, WIDTH), UNREACHED_PERCENT),
            None => (usual.trigger, usual.size_ratio, (usual.min_width, u32::MAX as usize), 200),
        };
        let universal = format!(
            "{{size_ratio={ratio};min_merge_width={};max_merge_width={};max_size_amplification_percent={amplification}}}",
            widths.0, widths.1
        );
        [
            ("compaction_options_universal", universal),
            ("level0_file_num_compaction_trigger", trigger.to_string()),
            ("level0_slowdown_writes_trigger", (options::SLOW_AT_FILES as usize + self.excused).to_string()),
            ("level0_stop_writes_trigger", (options::STOP_AT_FILES as usize + self.excused).to_string()),
            // Large values belong in blob files, whose space is cheaper to reclaim after pruning than that of tables.
            // While disk space is short, data may stay in level 0 indefinitely, so level 0 must use blob files too.
            (
                "blob_file_starting_level",
                u8::from(shape == Shape::Sequence && self.frozen.is_none()).to_string(),
            ),
        ]
    }
}

/// The sizes of a family's sorted runs, newest first: each file of level 0, then each other level.
fn sorted_runs(files: &[LiveFile], family: &str) -> Vec<u64> {
    let files: Vec<_> = files.iter().filter(|file| file.column_family_name == family).collect();
    let runs = files.chunk_by(|one, next| one.level > 0 && one.level == next.level);
    runs.map(|run| run.iter().map(|file| file.size as u64).sum()).collect()
}

fn level_zero_files(instance: &Instance, family: &str) -> usize {
    usize::try_from(instance.property(family, "rocksdb.num-files-at-level0")).unwrap_or(0)
}

/// Estimates the backlog of universal compaction: the bytes to rewrite until every column family is down to its usual
/// number of sorted runs. RocksDB's own estimate covers only leveled compaction.
pub(crate) fn pending_bytes(instance: &Instance, families: &[Family]) -> u64 {
    let files = instance.db().live_files().unwrap_or_default();
    let pending = |(name, shape): &Family| {
        let runs = sorted_runs(&files, name);
        let excess = runs.len().checked_sub(shape.merging()?.trigger).filter(|excess| *excess > 0)?;
        Some(runs.iter().take(excess + 1).sum::<u64>())
    };
    families.iter().filter_map(pending).sum()
}

/// Configures each column family so that its compactions fit in `room` bytes of disk space. Compactions that are
/// already running are not affected.
pub(crate) fn limit(instance: &Instance, families: &[Family], room: u64) -> Result<(), StorageError> {
    let mut limits = instance.merge_limits().0.lock().unwrap_or_else(PoisonError::into_inner);
    let mut result = Ok(());
    for (name, shape, usual) in
        families.iter().filter_map(|(name, shape)| Some((*name, *shape, shape.merging()?)))
    {
        // The previous process may have left many sorted runs uncompacted for lack of disk space. On the first call
        // after opening, count the existing level-0 files, so that the write-stall thresholds can allow for them.
        let inherited = if limits.contains_key(name) { 0 } else { level_zero_files(instance, name) };
        let old = limits.entry(name).or_default();
        if *old == Limit::default() && inherited <= SETTLED_RUNS && instance.table_bytes(name) <= room {
            continue;
        }
        let files = instance.db().live_files().map_err(|error| instance.error(&error))?;
        let new =
            Limit { excused: old.excused.max(inherited), ..*old }.next(&sorted_runs(&files, name), room);
        if new != *old {
            let options = new.options(shape, usual);
            let set =
                instance.set_options(name, &options.each_ref().map(|(key, value)| (*key, value.as_str())));
            *old = Limit { is_uncertain: set.is_err(), ..new };
            // Continue with the other families after an error, because each needs its limit. On a full disk, RocksDB
            // reports an error because it cannot save its options file, but it may still have applied the limit.
            result = result.and(set);
        }
    }
    result
}

#[cfg(test)]
mod tests;
