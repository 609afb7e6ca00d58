//! Compaction, which reclaims the space of pruned data.
//!
//! A compaction frees its input only after it has rewritten the live data. It therefore starts only if that data fits
//! on the disk, and the reclaimed space makes room for the next compaction.

mod blobs;
mod live;

use crate::database::LedgerDb;
use crate::error::StorageError;
use crate::families;
use crate::families::Shape;
use crate::instance::merges;
use crate::log;
use crate::storage::Storage;
use rocksdb::{BottommostLevelCompaction, CompactOptions};
use std::fs;

/// The space that a compaction leaves free, to allow for estimation errors.
const MARGIN_BYTES: u64 = 4 * 1024 * 1024;
/// The maximum wait for RocksDB's background jobs to finish. A busy ledger always has jobs running, so an unbounded
/// wait might never end.
const DELETION_WAIT_MICROS: u64 = 5_000_000;

/// A callback that returns how many bytes of disk space a compaction may use at this moment.
type Room<'a> = &'a dyn Fn() -> Result<u64, StorageError>;

impl Storage {
    /// Flushes and compacts the RocksDB database that stores the consensus log. This frees the disk space taken by
    /// deleted records and by RocksDB's own write-ahead log.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn compact_log(&self) -> Result<(), StorageError> {
        for (name, _) in log::FAMILIES {
            self.consensus.db().compact_range_cf(self.consensus.family(name), None::<&[u8]>, None::<&[u8]>);
        }
        self.consensus.sync()
    }
}

impl LedgerDb {
    /// The total size of the database's files, in bytes, without the state trees.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn bytes(&self) -> Result<u64, StorageError> {
        let dir = self.instance.dir();
        let files = fs::read_dir(dir).map_err(|error| StorageError::from_io(&error, dir))?;
        // A compaction may delete a file during the listing.
        Ok(files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum())
    }

    /// The total size of RocksDB's table and blob files, in bytes. This call does no I/O.
    pub fn file_bytes(&self) -> u64 {
        families::FAMILIES.iter().map(|family| self.family_bytes(family.0)).sum()
    }

    /// The free bytes on the ledger's disk minus `min_free_bytes`, or 0 if less than that is free.
    ///
    /// # Errors
    /// If the free space cannot be determined.
    pub fn room(&self, min_free_bytes: u64) -> Result<u64, StorageError> {
        let free =
            fs4::available_space(self.dir()).map_err(|error| StorageError::from_io(&error, self.dir()))?;
        Ok(free.saturating_sub(min_free_bytes))
    }

    /// Postpones background compactions that would write more than `room` bytes. Call it when the free space changes.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn limit_compactions(&self, room: u64) -> Result<(), StorageError> {
        merges::limit(&self.instance, &families::FAMILIES, room)
    }

    /// Like [`LedgerDb::reclaim`], but fails if there is too little free space to compact the whole ledger.
    ///
    /// # Errors
    /// [`StorageError::Full`] if any files were skipped, or another error if the disk fails. No data is lost.
    pub fn compact(&self, min_free_bytes: u64) -> Result<(), StorageError> {
        let reason =
            format!("a part of the ledger cannot be compacted while {min_free_bytes} bytes stay free");
        self.reclaim(min_free_bytes)?
            .then_some(())
            .ok_or(StorageError::Full { path: self.dir().into(), reason })
    }

    /// Compacts the ledger to reclaim the space of pruned data, while keeping `min_free_bytes` free on the disk.
    /// Returns false if any files were skipped because the disk has no room for a copy of their live data.
    ///
    /// # Errors
    /// If the disk fails. No data is lost.
    pub fn reclaim(&self, min_free_bytes: u64) -> Result<bool, StorageError> {
        // A running node stops when its free space falls to `min_free_bytes`. Leave a quarter of the space above that
        // limit for the blocks that arrive during the compaction.
        let usable = |room: u64| if min_free_bytes > 0 { room / 4 * 3 } else { room };
        self.reclaim_within(&|| self.room(min_free_bytes.saturating_add(MARGIN_BYTES)).map(usable))
    }

    fn reclaim_within(&self, room: Room<'_>) -> Result<bool, StorageError> {
        let (db, mut left) = (self.instance.db(), families::FAMILIES.to_vec());
        // Flush the memtables, so that RocksDB can delete its write-ahead log and the size estimates cover all data.
        for (name, _) in &left {
            db.flush_cf(self.instance.family(name)).map_err(|error| self.instance.error(&error))?;
        }
        let pruned_at = db.latest_sequence_number();
        // Start with the column families that keep their values in blob files. Compacting them frees the most space and
        // needs the least temporary space.
        left.sort_by_key(|(name, shape)| (*shape != Shape::Sequence, self.instance.table_bytes(name)));
        self.await_deletions();
        while !left.is_empty() {
            let before = left.len();
            for family @ (name, _) in std::mem::take(&mut left) {
                let fits = self.live_tables_fit(family, pruned_at, room)?;
                if fits {
                    self.compact_family(name);
                }
                if !(fits && self.collect_blobs(name, room)?) {
                    left.push(family);
                }
            }
            self.await_deletions();
            if left.len() == before {
                break;
            }
        }
        // RocksDB's compaction call returns no error. After any I/O error, however, all writes fail, so an empty write
        // reveals whether a compaction failed.
        self.instance.write(rocksdb::WriteBatch::new(), true)?;
        Ok(left.is_empty())
    }

    /// Waits until RocksDB's background jobs have ended. A compaction reports completion before it deletes its input
    /// files, so their disk space may not be free until then.
    fn await_deletions(&self) {
        let mut options = rocksdb::WaitForCompactOptions::default();
        options.set_timeout(DELETION_WAIT_MICROS);
        // Errors are safe to ignore. After a timeout, some files are not deleted yet, so the caller merely sees less
        // free space. After a disk error, the next write fails and reports it.
        self.instance.db().wait_for_compact(&options).ok();
    }

    /// Rewrites a family's tables, and deletes the blob files that have no live value.
    fn compact_family(&self, name: &str) {
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        // Background compactions continue, so that writes do not stall.
        options.set_exclusive_manual_compaction(false);
        self.instance.db().compact_range_cf_opt(
            self.instance.family(name),
            None::<&[u8]>,
            None::<&[u8]>,
            &options,
        );
    }

    /// Aborts the ledger's compactions and starts no more, so that shutdown does not wait for them.
    pub fn cancel_compactions(&self) {
        self.instance.db().cancel_all_background_work(false);
    }
}

#[cfg(test)]
mod tests;
