//! Restores a ledger by building a new database in a staging folder and then [switching](crate::switch) to it. This
//! module can also copy the current database with hard links, so that its data is not lost in a state sync.

use crate::database::{FOLDER, LedgerDb};
use crate::error::StorageError;
use crate::files::{remove_if_present, rename_durably, sync_parent};
use crate::options::Options;
use crate::switch::{COMMITTED, STAGING, recover, switch, unused_name};
use rocksdb::checkpoint::Checkpoint;
use std::fs;
use std::path::{Path, PathBuf};
use witan_types::ChainId;

/// A new, initially empty ledger database. Committing it replaces the current database; dropping it uncommitted deletes
/// it.
#[derive(Debug)]
pub struct StagedLedger {
    db: LedgerDb,
    staging: Staging,
}

/// Deletes an uncommitted database on drop. It is the last field of [`StagedLedger`], so the database closes first.
#[derive(Debug)]
struct Staging {
    folder: PathBuf,
}

impl Drop for Staging {
    fn drop(&mut self) {
        // Errors are ignored, because opening the ledger deletes any leftover staging folder. The second call cannot
        // delete an existing ledger, because `remove_dir` removes only empty folders.
        remove_if_present(&self.folder.join(STAGING)).ok();
        fs::remove_dir(&self.folder).ok();
    }
}

impl StagedLedger {
    /// Creates the database for the data directory `dir`, which the caller must have locked.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn create(dir: &Path, chain: ChainId, options: Options) -> Result<StagedLedger, StorageError> {
        let staging = Staging { folder: dir.join(FOLDER) };
        recover(&staging.folder)?;
        Ok(StagedLedger {
            db: LedgerDb::open_folder(&staging.folder.join(STAGING), chain, options)?,
            staging,
        })
    }

    /// The new database. Drop every handle obtained from it before calling `commit`.
    pub fn db(&self) -> &LedgerDb {
        &self.db
    }

    /// Replaces the current database with the new one. Returns the folder that holds the old database, if there was
    /// one.
    ///
    /// # Errors
    /// If the disk fails. In that case, either the old database is intact, or the replacement is completed when the
    /// ledger is next opened.
    pub fn commit(self) -> Result<Option<PathBuf>, StorageError> {
        self.db.instance.sync()?;
        let StagedLedger { db, staging } = self;
        drop(db);
        let folder = &staging.folder;
        rename_durably(&folder.join(STAGING), &folder.join(COMMITTED))
            .and_then(|()| sync_parent(folder))
            .and_then(|()| switch(folder, &mut || Ok(())))
            .map_err(|error| StorageError::from_io(&error, folder))
    }
}

impl LedgerDb {
    /// Copies the current database with hard links, and returns the copy's folder.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn keep_copy(&self) -> Result<PathBuf, StorageError> {
        let target = unused_name(self.dir(), "before-sync")
            .map_err(|error| StorageError::from_io(&error, self.dir()))?;
        let copied =
            Checkpoint::new(self.instance.db()).and_then(|checkpoint| checkpoint.create_checkpoint(&target));
        copied.map(|()| target).map_err(|error| self.instance.error(&error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    fn fill(folder: &Path, text: &str, names: &[&str]) {
        fs::create_dir_all(folder).unwrap();
        names.iter().for_each(|name| fs::write(folder.join(name), text).unwrap());
    }

    fn files(folder: &Path) -> Vec<String> {
        let describe = |entry: fs::DirEntry| {
            format!(
                "{}={}",
                entry.file_name().display(),
                fs::read_to_string(entry.path()).unwrap_or_default()
            )
        };
        let mut files: Vec<String> =
            fs::read_dir(folder).unwrap().map(|entry| describe(entry.unwrap())).collect();
        files.sort();
        files
    }

    #[test]
    fn a_switch_that_is_interrupted_at_any_step_completes_with_both_databases_intact() {
        for steps in 0.. {
            let dir = tempfile::tempdir().unwrap();
            fill(dir.path(), "old", &["CURRENT", "1.sst", "2.sst"]);
            fill(&dir.path().join(COMMITTED), "new", &["CURRENT", "2.sst", "3.sst"]);
            let mut allowed = 0..steps;
            let first =
                switch(dir.path(), &mut || allowed.next().map(drop).ok_or(io::ErrorKind::StorageFull.into()));
            recover(dir.path()).unwrap();
            assert_eq!(
                files(dir.path()),
                ["2.sst=new", "3.sst=new", "CURRENT=new", "replaced="],
                "{steps} steps"
            );
            assert_eq!(
                files(&dir.path().join("replaced/before-restore-1")),
                ["1.sst=old", "2.sst=old", "CURRENT=old"]
            );
            if first.is_ok() {
                assert!(steps > 8);
                break;
            }
        }
    }

    #[test]
    fn an_uncommitted_restore_is_deleted() {
        let dir = tempfile::tempdir().unwrap();
        fill(dir.path(), "old", &["CURRENT"]);
        fill(&dir.path().join(STAGING), "new", &["CURRENT"]);
        recover(dir.path()).unwrap();
        assert_eq!(files(dir.path()), ["CURRENT=old"]);
    }
}
