//! The index file of a state tree checkpoint. It holds a format tag, a CRC-32 and the list of the checkpoint's pages.
//!
//! The checkpoint is only a cache. A node that does not know the format tag ignores the file and rebuilds the tree.

use crate::error::StorageError;
use crate::files::{remove_if_present, replace_durably, sync_parent};
use std::fs;
use std::path::Path;
use witan_ledger::TreeCheckpoint;
use witan_types::codec::encode;

const TAG: &[u8] = b"witan-tree-1\n";

pub(super) fn read(path: &Path) -> Option<TreeCheckpoint> {
    let bytes = fs::read(path).ok()?;
    let checked = bytes.strip_prefix(TAG).and_then(<[u8]>::split_first_chunk);
    let checked = checked.filter(|(checksum, body)| crc32fast::hash(body).to_le_bytes() == **checksum);
    let checkpoint = checked.and_then(|(_, body)| borsh::from_slice(body).ok());
    if checkpoint.is_none() {
        tracing::warn!(path = %path.display(), "ignoring an unreadable checkpoint of the state tree");
    }
    checkpoint
}

pub(super) fn write(path: &Path, checkpoint: &TreeCheckpoint) -> Result<(), StorageError> {
    let body = encode(checkpoint);
    replace_durably(path, &[TAG, &crc32fast::hash(&body).to_le_bytes(), &body])
        .map_err(|error| StorageError::from_io(&error, path))
}

/// Deletes the index file. The deletion must be durable, because the pages that the file lists may be overwritten next.
pub(super) fn remove(path: &Path) -> Result<(), StorageError> {
    let removed = remove_if_present(path);
    let synced = removed.and_then(|was_present| if was_present { sync_parent(path) } else { Ok(()) });
    synced.map_err(|error| StorageError::from_io(&error, path))
}
