//! Migrates an open RocksDB instance to a newer format by running the steps in [`crate::formats`]. Each step writes in
//! bounded batches, so that it can resume after a crash.
//!
//! Every batch also stores the step's format number and a cursor that marks the step's progress. The last batch deletes
//! the cursor. An older binary refuses a half-migrated instance, because it does not know the format number. A binary
//! that knows the step resumes at the cursor.

#[cfg(test)]
mod tests;

use crate::error::StorageError;
use crate::formats::{Formats, Pass, Step};
use crate::instance::Instance;
use crate::instance::format::FORMAT_KEY;
use borsh::{BorshDeserialize, BorshSerialize};
use rocksdb::WriteBatch;
use std::time::{Duration, Instant};
use witan_types::codec::encode;

/// Key of the [`Cursor`] in the `default` column family. Present only while a step is unfinished.
const CURSOR_KEY: &[u8] = b"migration";

/// Bounds of a migration.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// The maximum number of entries that one batch visits.
    batch_entries: u64,
    /// A batch ends once its writes reach this size.
    batch_bytes: usize,
    /// The minimum time between two progress log lines of a step.
    report_interval: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            batch_entries: 50_000,
            batch_bytes: 4 * 1024 * 1024,
            report_interval: Duration::from_secs(5),
        }
    }
}

/// The position at which an unfinished step resumes. The encoding is frozen, because a later release may read it.
#[derive(Default, BorshSerialize, BorshDeserialize)]
struct Cursor {
    /// Index into the step's passes.
    pass: u32,
    /// The first key that the pass has not visited.
    next_key: Vec<u8>,
    /// Entries that the pass has visited.
    entries: u64,
}

/// Finishes an interrupted step, then runs the later ones up to [`Formats::required`].
pub(crate) fn migrate(instance: &Instance, formats: &Formats, limits: Limits) -> Result<(), StorageError> {
    let found = instance.format()?.unwrap_or(formats.required());
    if let Some(bytes) = instance.get("default", CURSOR_KEY)? {
        let unknown = || instance.corrupt(format!("its migration cursor matches no step to format {found}"));
        let cursor: Cursor = borsh::from_slice(&bytes).map_err(|_| unknown())?;
        let matches = |step: &&Step| step.format == found && (cursor.pass as usize) < step.passes.len();
        let step = formats.steps.iter().find(matches).ok_or_else(unknown)?;
        run_step(instance, step, Some(cursor), limits)?;
    }
    let pending = |step: &&Step| step.format > found && !step.passes.is_empty();
    formats.steps.iter().filter(pending).try_for_each(|step| run_step(instance, step, None, limits))
}

fn run_step(
    instance: &Instance,
    step: &Step,
    resume: Option<Cursor>,
    limits: Limits,
) -> Result<(), StorageError> {
    let (dir, format) = (instance.dir().display(), step.format);
    tracing::info!(%dir, format, resumed = resume.is_some(), "storage migration started");
    let mut cursor = resume.unwrap_or_default();
    let mut reported = Instant::now();
    while let Some(pass) = step.passes.get(cursor.pass as usize) {
        let mut batch = WriteBatch::new();
        let next_key = fill_batch(instance, pass, &mut cursor, &mut batch, limits)?;
        let entries = cursor.entries;
        cursor = match next_key {
            Some(next_key) => Cursor { next_key, ..cursor },
            None => Cursor { pass: cursor.pass + 1, ..Cursor::default() },
        };
        batch.put(FORMAT_KEY, format.to_be_bytes());
        if (cursor.pass as usize) < step.passes.len() {
            batch.put(CURSOR_KEY, encode(&cursor));
        } else {
            batch.delete(CURSOR_KEY);
        }
        // Sync every batch. This database may be the consensus log, whose crash recovery assumes that each write was
        // synced before the next write began.
        instance.write(batch, true)?;
        if reported.elapsed() >= limits.report_interval {
            let (family, estimated_total) = (pass.family, estimated_entries(instance, pass.family));
            tracing::info!(%dir, format, family, entries, estimated_total, "storage migration in progress");
            reported = Instant::now();
        }
    }
    tracing::info!(%dir, format, "storage migration finished");
    Ok(())
}

/// Migrates entries into `batch`, starting at the cursor, until the batch is full. Adds the number of visited entries
/// to `cursor.entries`. Returns the first unvisited key, if any.
fn fill_batch(
    instance: &Instance,
    pass: &Pass,
    cursor: &mut Cursor,
    batch: &mut WriteBatch,
    limits: Limits,
) -> Result<Option<Vec<u8>>, StorageError> {
    let mut iterator = instance.iterate(pass.family, None);
    iterator.seek(&cursor.next_key);
    let end = cursor.entries.saturating_add(limits.batch_entries);
    while let Some((key, value)) = iterator.item() {
        if cursor.entries >= end || batch.size_in_bytes() >= limits.batch_bytes {
            return Ok(Some(key.to_vec()));
        }
        let is_bookkeeping = pass.family == "default" && [FORMAT_KEY, CURSOR_KEY].contains(&key);
        if !is_bookkeeping {
            (pass.rewrite)(instance, key, value, batch)?;
            cursor.entries += 1;
        }
        iterator.next();
    }
    instance.finish(&iterator).map(|()| None)
}

fn estimated_entries(instance: &Instance, family: &str) -> Option<u64> {
    let estimate = rocksdb::properties::ESTIMATE_NUM_KEYS;
    instance.db().property_int_value_cf(instance.family(family), estimate).ok().flatten()
}
