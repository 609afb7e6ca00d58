//! Replaces the whole ledger database during a restore. The replacement is atomic, even if the node crashes.
//!
//! The new database is built in a subfolder, because the ledger's folder may be a mount point, which cannot be renamed.
//! Renaming the subfolder commits the restore. Two idempotent phases then move the old files out and the new files in.
//! If they are interrupted, they are finished the next time the database is opened.

use crate::error::StorageError;
use crate::files::{remove_if_present, rename_durably, sync_parent};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The folder of the new database while it is built.
pub(crate) const STAGING: &str = "restore-staging";
/// The folder where the completed new database waits while the old database's files are moved out.
pub(crate) const COMMITTED: &str = "restore-committed";
/// The folder of the new database while its files move into the ledger's folder.
pub(crate) const INCOMING: &str = "restore-incoming";
/// The folder that holds the old files until the new ones are in place.
pub(crate) const OUTGOING: &str = "restore-outgoing";
/// The folder of the databases that a restore or a state sync replaced. Only the operator deletes them.
pub(crate) const REPLACED: &str = "replaced";

/// Cleans up after an interrupted restore. If the restore was committed, finishes the switch to the new database.
/// Otherwise deletes the partly built database.
pub(crate) fn recover(folder: &Path) -> Result<(), StorageError> {
    let recovered = remove_if_present(&folder.join(STAGING)).and_then(|_| switch(folder, &mut || Ok(())));
    recovered.map(drop).map_err(|error| StorageError::from_io(&error, folder))
}

/// Returns whether a restore is committed but the switch to the new database is unfinished. [`recover`] finishes it.
pub(crate) fn is_switching(folder: &Path) -> bool {
    [COMMITTED, INCOMING].iter().any(|name| folder.join(name).exists())
}

/// Finishes a committed restore by moving the new database into `folder`. Returns the folder to which the old files
/// were moved, if any. `step` runs before each file system change, so that tests can interrupt the switch.
pub(crate) fn switch(folder: &Path, step: &mut dyn FnMut() -> io::Result<()>) -> io::Result<Option<PathBuf>> {
    let [committed, incoming, outgoing] = [COMMITTED, INCOMING, OUTGOING].map(|name| folder.join(name));
    if committed.exists() {
        step()?;
        fs::create_dir_all(&outgoing)?;
        move_entries(folder, &outgoing, step)?;
        step()?;
        rename_durably(&committed, &incoming)?;
    }
    if !incoming.exists() {
        return Ok(None);
    }
    move_entries(&incoming, folder, step)?;
    let mut kept = None;
    step()?;
    if outgoing.exists() && fs::remove_dir(&outgoing).is_err() {
        let target = unused_name(folder, "before-restore")?;
        step()?;
        rename_durably(&outgoing, &target)?;
        kept = Some(target);
    }
    step()?;
    fs::remove_dir(&incoming)?;
    sync_parent(&incoming).map(|()| kept)
}

fn move_entries(from: &Path, to: &Path, step: &mut dyn FnMut() -> io::Result<()>) -> io::Result<()> {
    for entry in fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name();
        if ![COMMITTED, OUTGOING, REPLACED, "lost+found"].iter().any(|kept| name == *kept) {
            step()?;
            fs::rename(entry.path(), to.join(name))?;
        }
    }
    fs::File::open(to)?.sync_all()?;
    fs::File::open(from)?.sync_all()
}

pub(crate) fn unused_name(folder: &Path, prefix: &str) -> io::Result<PathBuf> {
    let replaced = folder.join(REPLACED);
    fs::create_dir_all(&replaced)?;
    let mut names = (1..u32::MAX).map(|number| replaced.join(format!("{prefix}-{number}")));
    names.find(|name| !name.exists()).ok_or_else(|| io::ErrorKind::AlreadyExists.into())
}
