//! Storage errors. Each message gives the path, what failed, and what the operator should do next.

use rocksdb::ErrorKind;
use std::path::{Path, PathBuf};
use witan_types::{ChainId, GroupId, Height};

/// A failure of a storage operation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// The disk is full or its quota is used up. Earlier writes are intact. A validator that gets this error stops
    /// voting.
    #[error("the disk of {} is full ({reason}); free some space and start the node again", path.display())]
    Full {
        /// The file or directory being written.
        path: PathBuf,
        /// The underlying error message.
        reason: String,
    },
    /// Another process (or another part of this one) has the data directory open.
    #[error("{} is in use by another process; stop that process, or give this node its own directory",
        dir.display())]
    Locked {
        /// The directory.
        dir: PathBuf,
    },
    /// Stored data is damaged or missing.
    #[error("{} is corrupt: {reason}; {next_step}", path.display())]
    Corrupt {
        /// The file, or the directory if RocksDB does not name the file.
        path: PathBuf,
        /// A description of the damage.
        reason: String,
        /// Advice for the operator.
        next_step: &'static str,
    },
    /// A validator's consensus log or a signer's state is a copy, and so may lack recent votes.
    #[error("{} is a copy, so this validator could contradict votes that it has signed since the copy was made. If \
     the folder was only moved and no node has run since, delete the file ORIGINAL in it and start again. \
     If it comes from a backup, move the folder away: the node then runs as a non-voting observer", folder.display())]
    Copied {
        /// The folder.
        folder: PathBuf,
    },
    /// The directory holds the data of another network.
    #[error("{} belongs to chain {found}, not to {expected}; give this node its own directory, or use that chain's \
     genesis file", dir.display())]
    OtherChain {
        /// The directory.
        dir: PathBuf,
        /// The chain whose data the directory holds.
        found: ChainId,
        /// The chain that the node was started for.
        expected: ChainId,
    },
    /// The directory was written by a newer version.
    #[error("{} was written by a newer version of the node ({found}; this version reads format {known}); run that \
     version or a later one", dir.display())]
    NewerFormat {
        /// The directory.
        dir: PathBuf,
        /// The unknown format or column family.
        found: String,
        /// The newest format this version reads.
        known: u32,
    },
    /// The directory was written before the first release, in a format that has no migration.
    #[error("{} was written by an older version of the node that was never released (this one opens format {known} and \
        later); move this folder away and start again: the node fetches the blocks from its peers", dir.display())]
    OlderFormat {
        /// The directory.
        dir: PathBuf,
        /// The oldest format this version reads or migrates.
        known: u32,
    },
    /// The caller passed an invalid height, for example by writing blocks out of order. The rejected write changed
    /// nothing, but earlier blocks of the same call may have been written.
    #[error("group {group} expects height {expected} next, got {got}; this is a bug, please report it")]
    OutOfOrder {
        /// The group.
        group: GroupId,
        /// The height that would have been accepted. For a block, this is the next height of the ledger. For a seal (a
        /// quorum-signed execution result), it is the highest valid height. For a rollback, it is the lowest valid
        /// height.
        expected: Height,
        /// The height given.
        got: Height,
    },
    /// Any other I/O failure, such as a denied permission or a broken disk.
    #[error("{}: {reason}; check the disk and the permissions of the data directory, then start the node again",
        path.display())]
    Io {
        /// The file or directory being read or written.
        path: PathBuf,
        /// The underlying error message.
        reason: String,
    },
}

/// The phrases with which the operating system and RocksDB report a full disk.
const FULL: [&str; 4] = ["No space left on device", "Disk quota exceeded", "NoSpace", "Space limit reached"];

impl StorageError {
    /// Converts a RocksDB error from the database in `dir`. RocksDB errors carry only text, so the error is classified
    /// by its message.
    pub(crate) fn from_rocksdb(error: &rocksdb::Error, dir: &Path, next_step: &'static str) -> StorageError {
        let (kind, reason) = (error.kind(), error.as_ref().to_owned());
        if FULL.iter().any(|sign| reason.contains(sign)) {
            return StorageError::Full { path: dir.to_path_buf(), reason };
        }
        let is_held = reason.contains("lock hold by current process")
            || (reason.contains("While lock file") && reason.contains("temporarily unavailable"));
        if kind == ErrorKind::IOError && is_held {
            return StorageError::Locked { dir: dir.to_path_buf() };
        }
        let path = named_file(&reason, dir).unwrap_or_else(|| dir.to_path_buf());
        match kind {
            ErrorKind::Corruption => StorageError::Corrupt { path, reason, next_step },
            _ => StorageError::Io { path, reason },
        }
    }

    /// Converts an I/O error on `path`.
    pub(crate) fn from_io(error: &std::io::Error, path: &Path) -> StorageError {
        let (path, reason) = (path.to_path_buf(), error.to_string());
        match error.kind() {
            std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded => {
                StorageError::Full { path, reason }
            }
            _ => StorageError::Io { path, reason },
        }
    }
}

/// The file inside `dir` that RocksDB's message names, if it names one.
fn named_file(reason: &str, dir: &Path) -> Option<PathBuf> {
    let dir = dir.to_str()?;
    let start = reason.find(dir)?;
    let rest = reason.get(start..)?;
    let end = rest.get(dir.len()..)?.find([' ', ':', ',']).map_or(rest.len(), |end| dir.len() + end);
    rest.get(..end).map(PathBuf::from)
}
