//! The file descriptor for a state tree's page file. It is kept open only while this node runs the consensus group that
//! owns the tree.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};

pub(super) struct Descriptor {
    pub(super) path: PathBuf,
    kept: RwLock<Option<Arc<File>>>,
}

impl Descriptor {
    pub(super) fn new(path: PathBuf) -> Descriptor {
        Descriptor { path, kept: RwLock::default() }
    }

    /// Returns the open descriptor, or else opens a temporary one. Temporary descriptors are safe for writing, because
    /// a later fsync flushes all writes to the file, whichever descriptor made them.
    pub(super) fn get(&self) -> io::Result<Arc<File>> {
        match &*self.kept.read().unwrap_or_else(PoisonError::into_inner) {
            Some(file) => Ok(Arc::clone(file)),
            None => File::options().read(true).write(true).open(&self.path).map(Arc::new),
        }
    }

    pub(super) fn keep(&self) -> io::Result<()> {
        let file = self.get()?;
        *self.kept.write().unwrap_or_else(PoisonError::into_inner) = Some(file);
        Ok(())
    }

    pub(super) fn close(&self) {
        self.kept.write().unwrap_or_else(PoisonError::into_inner).take();
    }
}
