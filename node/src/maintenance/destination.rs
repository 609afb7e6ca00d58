//! The file that receives a snapshot, whether the node or its caller writes it.

use super::reserve_of;
use crate::config::Overrides;
use crate::error::NodeError;
use crate::home::Home;
use std::fs::Metadata;
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::Path;
use witan_storage::snapshot_file::{FileError, SnapshotReader};
use witan_storage::{PendingFile, StorageError, require_space};

/// Starts the file that will become the snapshot `out`. A snapshot holds every value, so a new file gets no wider mode than
/// the ledger's files. One that replaces a file of the caller or of the node's user keeps its owner, group and mode.
///
/// # Errors
/// If `out` is something other than a snapshot, or cannot be written.
pub fn begin_snapshot_file(home: &Home, out: &Path) -> Result<PendingFile, NodeError> {
    require_replaceable(out)?;
    // Each start rewrites this file, so it shows the node's user and umask.
    let ledger = home.data_path().join("ledger/CURRENT").metadata().ok();
    let (caller, user) = (rustix::process::geteuid().as_raw(), ledger.as_ref().map(Metadata::uid));
    let is_trusted = |old: &Metadata| old.is_file() && (old.uid() == caller || Some(old.uid()) == user);
    let old = out.symlink_metadata().ok().filter(is_trusted);
    let shared = ledger.as_ref().filter(|_| old.is_none()).map_or(0, |it| it.mode() & 0o044);
    let pending = PendingFile::create(out, 0o600 | shared).map_err(|error| match error {
        // Its advice is about the data directory.
        StorageError::Io { path, reason } => NodeError::CreateSnapshot { path, why: reason },
        other => other.into(),
    })?;
    // Only root can give a file away. After a failure it stays the caller's.
    let hand_over = |like: &Metadata| fchown(pending.file(), Some(like.uid()), Some(like.gid()));
    if let Some(old) = old {
        hand_over(&old).and_then(|()| pending.file().set_permissions(old.permissions())).ok();
    } else if let Some(ledger) = ledger.filter(|it| it.uid() != caller)
        && folder_of(out).metadata().is_ok_and(|folder| folder.uid() == ledger.uid())
    {
        // A private file of root, even an unfinished one, would block that user's next backup.
        hand_over(&ledger).ok();
    }
    Ok(pending)
}

/// Checks that `bytes` more in `folder` cannot fill the disk of a running node.
///
/// # Errors
/// If the folder is on that disk, and too little would stay free.
pub fn require_room_beside(home: &Home, folder: &Path, bytes: u64) -> Result<(), NodeError> {
    let device = |path: &Path| path.metadata().ok().map(|it| it.dev());
    let is_shared =
        ["ledger", "consensus"].iter().any(|it| device(&home.data_path().join(it)) == device(folder));
    if is_shared && home.require_stopped().is_err() {
        require_space(folder, bytes, reserve_of(&home.config(&Overrides::default()).unwrap_or_default()))?;
    }
    Ok(())
}

pub(super) fn require_replaceable(out: &Path) -> Result<(), NodeError> {
    let why = match out.metadata() {
        // Opening a named pipe would wait for its other end.
        Ok(found) if !found.is_file() => "it exists and is not a regular file; choose another name".into(),
        // An empty file may come from `mktemp`.
        Ok(found) if found.len() > 0 => match SnapshotReader::open(out) {
            Ok(_) | Err(FileError::Truncated(_) | FileError::Damaged(_)) => return Ok(()),
            Err(FileError::Io(error)) => format!("it exists and cannot be read: {error}"),
            Err(_) => "it exists and is not a snapshot; choose another name".into(),
        },
        _ if !folder_of(out).is_dir() => format!("the folder {} does not exist", folder_of(out).display()),
        _ => return Ok(()),
    };
    Err(NodeError::CreateSnapshot { path: out.to_owned(), why })
}

pub(super) fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}
