//! Writes a large file under a temporary name, and renames it only when it is complete and durable.

use crate::error::StorageError;
use crate::files::{partial, rename_durably};
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// A file that is written as `NAME.partial`, and deleted unless it is committed.
///
/// The temporary name is always the same, so a retry replaces any file that a crash left behind. A lock keeps two
/// writers from sharing the file.
#[derive(Debug)]
pub struct PendingFile {
    file: File,
    path: PathBuf,
}

impl PendingFile {
    /// Creates the temporary file that `commit` will rename to `path`. Its permissions are `mode`, restricted by the
    /// umask.
    ///
    /// # Errors
    /// If an I/O operation fails, or another process is writing the same file.
    pub fn create(path: &Path, mode: u32) -> Result<PendingFile, StorageError> {
        let temporary = partial(path);
        let create = || {
            // Never reuse an existing `.partial` file: it may be a link or a pipe, or belong to another user.
            if let Ok(leftover) = temporary.symlink_metadata() {
                let _lock =
                    leftover.is_file().then(|| lock(File::open(&temporary)?, &temporary)).transpose()?;
                fs::remove_file(&temporary)?;
            }
            lock(File::options().write(true).create_new(true).mode(mode).open(&temporary)?, &temporary)
        };
        let file = create().map_err(|error| StorageError::from_io(&error, &temporary))?;
        Ok(PendingFile { file, path: path.to_owned() })
    }

    /// The open file.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Makes the file durable under its name, and returns its length.
    ///
    /// # Errors
    /// If the disk fails, or the temporary file was deleted or replaced meanwhile.
    pub fn commit(self) -> Result<u64, StorageError> {
        let temporary = partial(&self.path);
        let commit = || {
            self.file.sync_all()?;
            if !is_at(&self.file, &temporary) {
                return Err(io::Error::other("another process removed the unfinished file"));
            }
            rename_durably(&temporary, &self.path)?;
            Ok(self.file.metadata()?.len())
        };
        commit().map_err(|error| StorageError::from_io(&error, &self.path))
    }
}

impl Drop for PendingFile {
    fn drop(&mut self) {
        let temporary = partial(&self.path);
        if is_at(&self.file, &temporary) {
            // If this fails, the next `create` for the same path deletes the file.
            fs::remove_file(temporary).ok();
        }
    }
}

fn lock(file: File, path: &Path) -> io::Result<File> {
    if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) || !is_at(&file, path) {
        return Err(io::Error::other("another process is writing this snapshot"));
    }
    Ok(file)
}

fn is_at(file: &File, path: &Path) -> bool {
    let both = file.metadata().ok().zip(path.symlink_metadata().ok());
    both.is_some_and(|(open, named)| (open.dev(), open.ino()) == (named.dev(), named.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn the_target_changes_only_when_a_writer_commits_its_own_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("backup");
        let start = || PendingFile::create(&path, 0o600);
        fs::write(&path, "old").unwrap();
        std::os::unix::fs::symlink(&path, partial(&path)).unwrap();
        start().unwrap().file().write_all(b"dropped").unwrap();
        assert!(!partial(&path).exists());

        let first = start().unwrap();
        assert!(start().unwrap_err().to_string().contains("another process is writing"));
        fs::remove_file(partial(&path)).unwrap();
        let second = start().unwrap();
        first.commit().unwrap_err();
        assert_eq!(fs::read(&path).unwrap(), b"old");
        second.file().write_all(b"new").unwrap();
        second.commit().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
    }
}
