//! Disk usage of the ledger, and compaction that returns the space of pruned data.

use crate::error::StorageError;
use crate::{Storage, ledger};
use rocksdb::{BottommostLevelCompaction, CompactOptions};
use std::fs;
use witan_types::GroupId;

impl Storage {
    /// The groups that have a ledger here, in ascending order.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn groups(&self) -> Result<Vec<GroupId>, StorageError> {
        Ok(ledger::tips(&self.ledger)?.into_iter().map(|(group, _)| group).collect())
    }

    /// The total size of the ledger's files, in bytes.
    ///
    /// # Errors
    /// If the directory cannot be read.
    pub fn ledger_bytes(&self) -> Result<u64, StorageError> {
        let dir = self.ledger.dir();
        let files = fs::read_dir(dir).map_err(|error| StorageError::from_io(&error, dir))?;
        // A compaction may delete a file during the listing.
        Ok(files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum())
    }

    /// Rewrites the ledger without its pruned data, and returns when the space is free. One column family at a time
    /// needs temporary space for its live data, beyond the `min_free_bytes` that must stay free.
    ///
    /// # Errors
    /// [`StorageError::Full`] if that space is not available, or if the disk fails. No data is lost.
    pub fn compact_ledger(&self, min_free_bytes: u64) -> Result<(), StorageError> {
        let (db, mut options) = (self.ledger.db(), CompactOptions::default());
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        // Background compactions continue, so that writes do not stall.
        options.set_exclusive_manual_compaction(false);
        for (name, _) in ledger::FAMILIES {
            let family = self.ledger.family(name);
            let size = |property| db.property_int_value_cf(family, property).ok().flatten().unwrap_or(0);
            // The size before compaction is the only upper bound on the live data that is known.
            let needed =
                size("rocksdb.total-sst-files-size").saturating_add(size("rocksdb.total-blob-file-size"));
            let dir = self.ledger.dir();
            let free = fs4::available_space(dir).map_err(|error| StorageError::from_io(&error, dir))?;
            if free < needed.saturating_add(min_free_bytes) {
                let reason = format!(
                    "compacting {name} may need {needed} bytes and {min_free_bytes} must stay free, but {free} are free"
                );
                return Err(StorageError::Full { path: dir.to_owned(), reason });
            }
            // A file of large values mixes groups, so one idle group's blocks would otherwise keep all of it.
            let collect = |is_on| {
                [("enable_blob_garbage_collection", is_on), ("blob_garbage_collection_age_cutoff", "1.0")]
            };
            db.set_options_cf(family, &collect("true")).map_err(|error| self.ledger.error(&error))?;
            db.compact_range_cf_opt(family, None::<&[u8]>, None::<&[u8]>, &options);
            db.set_options_cf(family, &collect("false")).map_err(|error| self.ledger.error(&error))?;
        }
        // The library does not return a compaction's error, but after an I/O error the database refuses writes.
        self.ledger.write(rocksdb::WriteBatch::new(), true)
    }

    /// Aborts the ledger's compactions and starts no more, so that shutdown does not wait for them.
    pub fn cancel_compactions(&self) {
        self.ledger.db().cancel_all_background_work(false);
    }
}
