//! Temporary files for sorting and exporting the state.

use crate::error::StorageError;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use witan_ledger::snapshot::{Scratch, SnapshotError};

/// The number of bytes written between checks of the free space.
const CHECK_EVERY: u64 = 8 * 1024 * 1024;

/// An unnamed file, which the system deletes when it is dropped or the process ends.
#[derive(Debug)]
pub struct ScratchFile {
    file: File,
    dir: PathBuf,
    length: u64,
    min_free_bytes: u64,
    next_check: u64,
}

impl ScratchFile {
    /// Creates a file on the disk of `dir`. An append fails if it would leave less than `min_free_bytes` free, so that
    /// the file cannot fill the disk of a running node.
    ///
    /// # Errors
    /// If an I/O operation fails.
    pub fn create(dir: &Path, min_free_bytes: u64) -> Result<ScratchFile, StorageError> {
        let file = tempfile::tempfile_in(dir).map_err(|error| StorageError::from_io(&error, dir))?;
        Ok(ScratchFile { file, dir: dir.to_owned(), length: 0, min_free_bytes, next_check: 0 })
    }

    fn failed(&self, reason: impl std::fmt::Display) -> SnapshotError {
        SnapshotError::Aborted(format!("cannot use a temporary file in {}: {reason}", self.dir.display()))
    }
}

/// Returns `offered` if it accepts temporary files and has more free space than `own`; otherwise `own`.
pub fn roomiest_folder<'a>(own: &'a Path, offered: Option<&'a Path>) -> &'a Path {
    let free = |dir: &Path| tempfile::tempfile_in(dir).and_then(|_| fs4::available_space(dir)).unwrap_or(0);
    offered.filter(|offered| free(offered) > free(own)).unwrap_or(own)
}

/// Checks that the disk of `dir` would still have `min_free_bytes` free after writing `bytes` more bytes.
///
/// # Errors
/// [`StorageError::Full`] if it would not, or an I/O error if the free space cannot be determined.
pub fn require_space(dir: &Path, bytes: u64, min_free_bytes: u64) -> Result<(), StorageError> {
    let free = fs4::available_space(dir).map_err(|error| StorageError::from_io(&error, dir))?;
    if free >= bytes.saturating_add(min_free_bytes) {
        return Ok(());
    }
    let reason = format!("{free} bytes are free, but {bytes} are needed and {min_free_bytes} must stay free");
    Err(StorageError::Full { path: dir.to_owned(), reason })
}

impl Scratch for ScratchFile {
    fn append(&mut self, bytes: &[u8]) -> Result<Range<u64>, SnapshotError> {
        let range = self.length..self.length + bytes.len() as u64;
        if range.end > self.next_check {
            self.next_check = range.end + CHECK_EVERY;
            match require_space(&self.dir, self.next_check - range.start, self.min_free_bytes) {
                Err(StorageError::Full { reason, .. }) => {
                    return Err(self.failed(format!("the disk is full: {reason}")));
                }
                checked => checked.map_err(|error| self.failed(error))?,
            }
        }
        self.file.write_all_at(bytes, range.start).map_err(|error| self.failed(error))?;
        self.length = range.end;
        Ok(range)
    }

    fn read(&self, range: &Range<u64>) -> Result<Vec<u8>, SnapshotError> {
        let mut bytes =
            vec![0; usize::try_from(range.end - range.start).map_err(|error| self.failed(error))?];
        self.file.read_exact_at(&mut bytes, range.start).map_err(|error| self.failed(error))?;
        Ok(bytes)
    }
}
