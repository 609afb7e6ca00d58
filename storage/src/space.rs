//! Compaction, which returns the space of pruned data.

use crate::error::StorageError;
use crate::scratch::require_space;
use crate::{LedgerDb, Storage, ledger, log};
use rocksdb::{BottommostLevelCompaction, CompactOptions};
use std::fs;

impl Storage {
    /// Flushes and compacts the consensus log, which frees its write-ahead log and its deleted records.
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

    /// Rewrites the ledger without its pruned data, and returns when the space is free. One column family at a time
    /// needs temporary space for its live data, beyond the `min_free_bytes` that must stay free.
    ///
    /// # Errors
    /// [`StorageError::Full`] if that space is not available, or if the disk fails. No data is lost.
    pub fn compact(&self, min_free_bytes: u64) -> Result<(), StorageError> {
        let (db, mut options) = (self.instance.db(), CompactOptions::default());
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        // Background compactions continue, so that writes do not stall.
        options.set_exclusive_manual_compaction(false);
        for (name, _) in ledger::FAMILIES {
            let family = self.instance.family(name);
            // The size before compaction is the only upper bound on the live data that is known.
            require_space(self.dir(), self.family_bytes(name), min_free_bytes)?;
            // A file of large values mixes groups, so one idle group's blocks would otherwise keep all of it.
            let collect = |is_on| {
                [("enable_blob_garbage_collection", is_on), ("blob_garbage_collection_age_cutoff", "1.0")]
            };
            db.set_options_cf(family, &collect("true")).map_err(|error| self.instance.error(&error))?;
            db.compact_range_cf_opt(family, None::<&[u8]>, None::<&[u8]>, &options);
            db.set_options_cf(family, &collect("false")).map_err(|error| self.instance.error(&error))?;
        }
        // The library does not return a compaction's error, but after an I/O error the database refuses writes.
        self.instance.write(rocksdb::WriteBatch::new(), true)
    }

    /// Aborts the ledger's compactions and starts no more, so that shutdown does not wait for them.
    pub fn cancel_compactions(&self) {
        self.instance.db().cancel_all_background_work(false);
    }
}
