//! The page files of the groups' state trees.

use crate::error::StorageError;
use crate::options::Options;
use crate::pages::PageFile;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use witan_ledger::{PageStore, Paging};
use witan_types::GroupId;

/// The page files of all groups, each opened on first use.
pub(crate) struct Trees {
    files: Mutex<BTreeMap<GroupId, Arc<PageFile>>>,
    options: Options,
    /// Serializes pruning steps, checkpoint commits and the start of a snapshot install. Each reads a group's floor
    /// (its lowest retained height), which must not change until the operation ends.
    floor_lock: Mutex<()>,
}

impl Trees {
    pub(crate) fn new(options: Options) -> Trees {
        Trees { files: Mutex::default(), options, floor_lock: Mutex::default() }
    }

    pub(crate) fn pages(&self, dir: &Path, group: GroupId) -> Result<Arc<PageFile>, StorageError> {
        let mut files = self.files.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = files.get(&group) {
            return Ok(Arc::clone(file));
        }
        let file = Arc::new(PageFile::open(dir, group, Arc::clone(&self.options.on_failure))?);
        files.insert(group, Arc::clone(&file));
        Ok(file)
    }

    pub(crate) fn paging(&self, store: Arc<dyn PageStore>) -> Paging {
        Paging { store, resident_keys: self.options.resident_keys }
    }

    pub(crate) fn lock_floors(&self) -> MutexGuard<'_, ()> {
        self.floor_lock.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
