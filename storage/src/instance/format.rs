//! The range of on-disk format versions that this release supports for a RocksDB database.

use crate::error::StorageError;
use std::path::Path;

/// Key of the format number (big-endian `u32`) in the `default` column family.
pub(crate) const FORMAT_KEY: &[u8] = b"format";

#[derive(Clone, Copy)]
pub(crate) struct FormatRange {
    /// The oldest format that this version reads.
    pub(crate) oldest: u32,
    /// The format in which a new database is created.
    pub(crate) required: u32,
    /// The newest format that this version reads.
    pub(crate) newest: u32,
}

impl FormatRange {
    /// Refuses a format that this version can neither read nor migrate.
    pub(crate) fn check(&self, dir: &Path, found: u32) -> Result<(), StorageError> {
        if found < self.oldest {
            Err(self.too_old(dir))
        } else if found > self.newest {
            Err(self.too_new(dir, format!("format {found}")))
        } else {
            Ok(())
        }
    }

    pub(crate) fn too_old(&self, dir: &Path) -> StorageError {
        StorageError::OlderFormat { dir: dir.to_path_buf(), known: self.oldest }
    }

    pub(crate) fn too_new(&self, dir: &Path, found: String) -> StorageError {
        StorageError::NewerFormat { dir: dir.to_path_buf(), found, known: self.newest }
    }
}
