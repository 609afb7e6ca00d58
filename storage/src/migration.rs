//! Runs the steps of [`crate::formats`] on an open instance, in bounded batches that survive a crash.
//!
//! Every batch of a step also writes the step's format number and a cursor, and the last batch deletes the cursor. A
//! binary without the step therefore refuses a half-migrated instance, and a binary with it resumes at the cursor.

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
        // Crash recovery of the consensus log assumes that each write was synced before the next.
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

/// Rewrites and counts entries from the cursor until the batch is full. Returns the first unvisited key, if any.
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
