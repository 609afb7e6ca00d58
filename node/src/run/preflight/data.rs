//! Checks of the data directory.

use super::{DryRun, Topic};
use crate::error::NodeError;
use crate::home::Home;
use rustix::fs::Access;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use witan_ledger::Directory;
use witan_storage::marker::MARKER_FOLDER;
use witan_storage::{Options, StorageError, dry_run, require_space};
use witan_types::Genesis;

const DATABASES: [&str; 2] = ["ledger", "consensus"];
const READ_WRITE: Access = Access::READ_OK.union(Access::WRITE_OK);

impl DryRun<'_> {
    pub(super) fn space(&mut self) {
        let check = |name: &&str| {
            let folder = self.home.data_path().join(name);
            let existing = folder.ancestors().find(|path| path.exists()).unwrap_or(&folder);
            require_space(existing, 0, self.config.storage.min_free_bytes)
        };
        if let Err(error) = DATABASES.iter().try_for_each(check) {
            self.fail(Topic::Space, format!("storage.min_free_bytes: {error}"));
        }
    }

    pub(super) fn permissions(&mut self) {
        let data = self.home.data_path();
        self.require(Topic::Other, check_lock(&data));
        for name in DATABASES {
            let folder = data.join(name);
            self.require(Topic::Other, check_lock(&folder).and_then(|()| check_database(&folder)));
        }
    }

    /// Checks both databases, and returns the directory that a start would read.
    pub(super) fn databases(&mut self, genesis: &Genesis) -> Option<Directory> {
        let data = self.home.data_path();
        if !self.is_running {
            self.require(Topic::Other, dry_run::check_log(&data, genesis.chain()));
        }
        if dry_run::is_restoring(&data) {
            self.warn(Topic::Other, "the ledger was not checked: the next start completes its restore");
            return None;
        }
        match read_directory(&data, genesis) {
            Err(StorageError::Io { reason, .. } | StorageError::Corrupt { reason, .. })
                if self.is_running =>
            {
                let message = format!("the running node's ledger was not checked ({reason}): try again");
                self.warn(Topic::Other, message);
                None
            }
            result => self.require(Topic::Other, result),
        }
    }
}

fn read_directory(data: &Path, genesis: &Genesis) -> Result<Directory, StorageError> {
    let failure = Arc::new(OnceLock::<StorageError>::new());
    let first = Arc::clone(&failure);
    let options = Options { on_failure: Arc::new(move |error| drop(first.set(error))), ..Options::default() };
    let directory = match dry_run::check_ledger(data, genesis.chain(), options)? {
        Some(root) => Directory::read(genesis, &root),
        None => Directory::first(genesis),
    };
    failure.get().cloned().map_or(Ok(directory), Err)
}

/// A validator must be able to read its signing markers, or to create the first.
pub(super) fn check_markers(home: &Home) -> Result<(), NodeError> {
    let folder = home.root().join(MARKER_FOLDER);
    let markers = entries(&folder)?;
    if markers.is_empty() {
        check_creatable(&folder.join("marker"))?;
    }
    let is_marker =
        |path: &&PathBuf| path.file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b"group-"));
    markers.iter().filter(is_marker).try_for_each(|path| match std::fs::read(path) {
        Err(error) if !is_absent(&error) => Err(NodeError::file("read", path)(error)),
        _ => Ok(()),
    })
}

fn check_lock(folder: &Path) -> Result<(), NodeError> {
    let lock = folder.join("LOCK");
    if lock.exists() { check_access(&lock, READ_WRITE) } else { check_creatable(&lock) }
}

fn check_database(folder: &Path) -> Result<(), NodeError> {
    check_access(folder, READ_WRITE)?;
    let is_table = |path: &&PathBuf| path.extension().is_some_and(|it| it == "sst" || it == "blob");
    entries(folder)?.iter().filter(is_table).try_for_each(|path| check_access(path, Access::READ_OK))?;
    entries(&folder.join("trees"))?.iter().try_for_each(|path| check_access(path, READ_WRITE))
}

/// Checks the nearest ancestor that exists, which may be a link to a disk that is not mounted.
fn check_creatable(path: &Path) -> Result<(), NodeError> {
    let Some(folder) = path.ancestors().find(|it| it.symlink_metadata().is_ok()) else { return Ok(()) };
    rustix::fs::access(folder.join("."), Access::WRITE_OK)
        .map_err(|error| NodeError::file("write to", folder)(error.into()))
}

/// Accepts a missing file, since a running node deletes some.
fn check_access(path: &Path, access: Access) -> Result<(), NodeError> {
    let what = if access.contains(Access::WRITE_OK) { "write to" } else { "read" };
    match rustix::fs::access(path, access).map_err(io::Error::from) {
        Err(error) if is_absent(&error) => Ok(()),
        result => result.map_err(NodeError::file(what, path)),
    }
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, NodeError> {
    match folder.read_dir() {
        Ok(entries) => Ok(entries.flatten().map(|entry| entry.path()).collect()),
        Err(error) if is_absent(&error) => Ok(Vec::new()),
        Err(error) => Err(NodeError::file("read", folder)(error)),
    }
}

pub(super) fn is_absent(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound
}
