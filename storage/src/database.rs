//! The ledger database of all groups, which tools can open without touching the consensus log.

use crate::error::StorageError;
use crate::families;
use crate::formats::{self, Formats};
use crate::instance::Instance;
use crate::ledger::{self, LedgerStore};
use crate::migration;
use crate::options::{FailureHandler, Options, Role};
use crate::switch;
use crate::trees::Trees;
use rocksdb::Cache;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use witan_types::{ChainId, GroupId};

/// The ledger's folder in a data directory.
pub(crate) const FOLDER: &str = "ledger";

/// The ledgers of all groups. No other process can open them while this value or any of its handles exists.
#[derive(Clone)]
pub struct LedgerDb {
    pub(crate) instance: Arc<Instance>,
    pub(crate) trees: Arc<Trees>,
    on_failure: FailureHandler,
}

impl fmt::Debug for LedgerDb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ledgers in {}", self.dir().display())
    }
}

impl LedgerDb {
    /// Opens or creates the ledger database of `chain` in the data directory `dir`.
    ///
    /// # Errors
    /// As for [`Storage::open`](crate::Storage::open), or if the database belongs to another chain.
    pub fn open(dir: &Path, chain: ChainId, options: Options) -> Result<LedgerDb, StorageError> {
        LedgerDb::open_folder(&dir.join(FOLDER), chain, options)
    }

    pub(crate) fn open_folder(
        folder: &Path,
        chain: ChainId,
        options: Options,
    ) -> Result<LedgerDb, StorageError> {
        LedgerDb::inspect(folder, &formats::LEDGER)?;
        let cache = Cache::new_lru_cache(options.cache_bytes);
        let instance = Instance::open(folder, Role::Ledger, &families::FAMILIES, &formats::LEDGER, &cache)?;
        migration::migrate(&instance, &formats::LEDGER, migration::Limits::default())?;
        instance.set_chain(chain)?;
        LedgerDb::recover(instance, options)
    }

    /// Completes an interrupted restore, and refuses a ledger that this version cannot use.
    pub(crate) fn inspect(folder: &Path, formats: &Formats) -> Result<(), StorageError> {
        switch::recover(folder)?;
        Instance::inspect(folder, Role::Ledger, &families::FAMILIES, formats)
    }

    /// Wraps an instance, after checking that no recent block is missing.
    pub(crate) fn checked(instance: Instance, options: Options) -> Result<LedgerDb, StorageError> {
        ledger::refuse_gaps(&instance)?;
        let on_failure = Arc::clone(&options.on_failure);
        let trees = Arc::new(Trees::new(options));
        Ok(LedgerDb { instance: Arc::new(instance), trees, on_failure })
    }

    /// Finishes opening a database after its format has been migrated. Checks that no recent block is missing, and
    /// deletes the data of each group whose snapshot install was interrupted.
    pub(crate) fn recover(instance: Instance, options: Options) -> Result<LedgerDb, StorageError> {
        let db = LedgerDb::checked(instance, options)?;
        for group in ledger::installing(&db.instance)? {
            db.ledger(group).abandon_install()?;
        }
        Ok(db)
    }

    /// The ledger of one group.
    pub fn ledger(&self, group: GroupId) -> LedgerStore {
        LedgerStore::new(
            Arc::clone(&self.instance),
            group,
            Arc::clone(&self.trees),
            Arc::clone(&self.on_failure),
        )
    }

    /// Returns a handle to the same database that reports failed reads to `on_failure`, so that a tool can continue
    /// past damaged data.
    #[must_use]
    pub fn reporting_to(&self, on_failure: FailureHandler) -> LedgerDb {
        LedgerDb { on_failure, ..self.clone() }
    }

    /// The groups that have a ledger here, in ascending order.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn groups(&self) -> Result<Vec<GroupId>, StorageError> {
        Ok(ledger::tips(&self.instance)?.into_iter().map(|(group, _)| group).collect())
    }

    /// The ledger's folder.
    pub fn dir(&self) -> &Path {
        self.instance.dir()
    }
}
