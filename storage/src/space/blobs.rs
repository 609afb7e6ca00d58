//! Garbage collection of blob files, a few at a time.
//!
//! A blob file holds blocks of several groups, and RocksDB deletes it only when none of them is live. Without garbage
//! collection, a few unpruned blocks of an idle group would keep the whole file on disk.

use super::Room;
use crate::database::LedgerDb;
use crate::error::StorageError;

/// A file is worth rewriting if `garbage_bytes > live_bytes / LIVE_PER_GARBAGE`.
const LIVE_PER_GARBAGE: u64 = 16;

struct BlobFile {
    number: u64,
    live_bytes: u64,
    garbage_bytes: u64,
}

impl BlobFile {
    /// Parses one line of the property `rocksdb.sstables`. The RocksDB bindings offer no other way to get statistics
    /// for individual blob files.
    fn parse(line: &str) -> Option<BlobFile> {
        let field = |name| line.split_once(name)?.1.split_whitespace().next()?.parse::<u64>().ok();
        let garbage_bytes = field("garbage_blob_bytes:")?;
        let live_bytes = field("total_blob_bytes:")?.saturating_sub(garbage_bytes);
        Some(BlobFile { number: field("blob_file_number:")?, live_bytes, garbage_bytes })
    }
}

impl LedgerDb {
    /// A family's blob files, oldest first.
    fn blob_files(&self, family: &str) -> Result<Vec<BlobFile>, StorageError> {
        let text = self.instance.db().property_value_cf(self.instance.family(family), "rocksdb.sstables");
        let text = text.map_err(|error| self.instance.error(&error))?.unwrap_or_default();
        Ok(text.lines().filter_map(BlobFile::parse).collect())
    }

    /// Rewrites a column family's blob files to drop their garbage. The family must have been compacted first. Returns
    /// false if the disk has too little room or the rewrite is interrupted.
    pub(super) fn collect_blobs(&self, family: &str, room: Room<'_>) -> Result<bool, StorageError> {
        let mut files = self.blob_files(family)?;
        let last = files.iter().rfind(|file| file.garbage_bytes > file.live_bytes / LIVE_PER_GARBAGE);
        let Some(last) = last.map(|file| file.number) else { return Ok(true) };
        while let Some(oldest) = files.first().map(|file| file.number).filter(|oldest| *oldest <= last) {
            let (room, mut bytes) = (room()?, self.instance.table_bytes(family));
            let fitting = files.iter().take_while(|file| {
                bytes += file.live_bytes;
                file.number <= last && bytes <= room
            });
            let count = fitting.count();
            if count == 0 {
                return Ok(false);
            }
            // RocksDB collects the oldest `floor(cutoff * files.len())` files, which should be `count` files. Without
            // the extra 0.01, floating-point rounding could give `count - 1`.
            let cutoff = ((count as f64 + 0.01) / files.len() as f64).min(1.0).to_string();
            let collect = |is_on| {
                [
                    ("enable_blob_garbage_collection", is_on),
                    ("blob_garbage_collection_age_cutoff", cutoff.as_str()),
                ]
            };
            let collected =
                self.instance.set_options(family, &collect("true")).map(|()| self.compact_family(family));
            // Disable collection even if enabling it returned an error: the option may have taken effect anyway, and
            // would then apply to background compactions.
            collected.and(self.instance.set_options(family, &collect("false")))?;
            files = self.blob_files(family)?;
            // If the oldest file still exists, the compaction failed or was cancelled by shutdown.
            if files.first().is_some_and(|file| file.number == oldest) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
