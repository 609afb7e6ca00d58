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
/// Compaction skips a run larger than `available space / ROOM_SHARE`, so that three concurrent merges fit on the disk.
const ROOM_SHARE: u64 = 4 * WIDTH as u64;
/// While space is short, compaction also skips runs above this size. Each merge rewrites the previous merge's output,
/// so merges would otherwise keep growing.
const MAX_RUN_BYTES: u64 = 256 * 1024 * 1024;
/// A family with more runs than this is still compacting the backlog that built up while space was short.
const SETTLED_RUNS: usize = 32;
/// A percentage that no real size ratio reaches, and that RocksDB can multiply by a size without overflow.
const UNREACHED_PERCENT: i32 = 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Limit {
    /// The number of oldest runs that no merge may include, or `None` if the whole family fits.
    frozen: Option<usize>,
    /// The number of runs that do not count toward a write stall.
    excused: usize,
    /// Whether RocksDB failed to set this limit. If so, either this limit or the previous one is in force.
    is_uncertain: bool,
}

/// The limit in force for each family.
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
        // With an unlimited size ratio, RocksDB merges the newest runs as soon as there are `WIDTH` unfrozen runs.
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
            // Under a limit, write blob files from level 0 on: limited merges may never leave that level, and pruning
            // frees blob files more cheaply than tables.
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

/// The bytes that universal compaction must rewrite to bring every family down to its usual number of runs. RocksDB
/// estimates this only for leveled compaction.
pub(crate) fn pending_bytes(instance: &Instance, families: &[Family]) -> u64 {
    let files = instance.db().live_files().unwrap_or_default();
    let pending = |(name, shape): &Family| {
        let runs = sorted_runs(&files, name);
        let excess = runs.len().checked_sub(shape.merging()?.trigger).filter(|excess| *excess > 0)?;
        Some(runs.iter().take(excess + 1).sum::<u64>())
    };
    families.iter().filter_map(pending).sum()
}

/// Limits the merges that start from now on to `room` bytes.
pub(crate) fn limit(instance: &Instance, families: &[Family], room: u64) -> Result<(), StorageError> {
    let mut limits = instance.merge_limits().0.lock().unwrap_or_else(PoisonError::into_inner);
    let mut result = Ok(());
    for (name, shape, usual) in
        families.iter().filter_map(|(name, shape)| Some((*name, *shape, shape.merging()?)))
    {
        // Before a restart, a shortage of space may have left many runs uncompacted. They must not stall writes now.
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
            // Continue after an error: on a full disk every call fails, but every family still needs its limit.
            result = result.and(set);
        }
    }
    result
}

#[cfg(test)]
mod tests;
