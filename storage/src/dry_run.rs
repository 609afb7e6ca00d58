//! Runs the startup checks on a data directory without locking or changing the directory.

use crate::database::{self, LedgerDb};
use crate::error::StorageError;
use crate::families;
use crate::formats;
use crate::instance::Instance;
use crate::ledger::{self, LedgerStore};
use crate::log;
use crate::options::{Options, Role};
use crate::original;
use crate::switch;
use crate::torn;
use std::path::Path;
use witan_types::{ChainId, GroupId};

/// Checks the consensus log of a stopped node.
///
/// # Errors
/// As [`Storage::open`](crate::Storage::open), or if the database belongs to another chain.
pub fn check_log(dir: &Path, chain: ChainId) -> Result<(), StorageError> {
    let folder = dir.join("consensus");
    Instance::inspect(&folder, Role::Consensus, &log::FAMILIES, &formats::CONSENSUS)?;
    match Instance::open_read_only(&folder, Role::Consensus, &log::FAMILIES, chain) {
        // A partly written last record in the write-ahead log is not an error, because startup truncates it.
        Err(StorageError::Corrupt { .. }) if torn::has_torn_end(&folder)? => Ok(()),
        opened => opened.map(drop),
    }
}

/// Checks that the consensus log is not a copy, such as a backup, which could lack recent votes.
///
/// # Errors
/// As [`Storage::require_original`](crate::Storage::require_original).
pub fn check_original(dir: &Path) -> Result<(), StorageError> {
    original::refuse_copy(&dir.join("consensus"))
}

/// Returns whether a restore of the ledger was interrupted while it replaced the database's files. If so, the ledger
/// cannot be checked until the node's next start completes the restore.
pub fn is_restoring(dir: &Path) -> bool {
    switch::is_switching(&dir.join(database::FOLDER))
}

/// Checks the ledger, and returns the root group's store for reading. Returns `None` if the database does not exist
/// yet, or if the root group has a partly installed snapshot, which startup would delete.
///
/// # Errors
/// As [`LedgerDb::open`]. A running node can cause a transient error by deleting a file during the check.
pub fn check_ledger(
    dir: &Path,
    chain: ChainId,
    options: Options,
) -> Result<Option<LedgerStore>, StorageError> {
    let folder = dir.join(database::FOLDER);
    Instance::inspect(&folder, Role::Ledger, &families::FAMILIES, &formats::LEDGER)?;
    let Some(instance) = Instance::open_read_only(&folder, Role::Ledger, &families::FAMILIES, chain)? else {
        return Ok(None);
    };
    let is_complete = !ledger::installing(&instance)?.contains(&GroupId::ROOT);
    let db = LedgerDb::checked(instance, options)?;
    Ok(is_complete.then(|| db.ledger(GroupId::ROOT)))
}
