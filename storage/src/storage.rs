//! Both databases of a node, opened together.

use crate::database::{self, LedgerDb};
use crate::error::StorageError;
use crate::families;
use crate::formats;
use crate::formats::Formats;
use crate::instance::Instance;
use crate::ledger::LedgerStore;
use crate::log::{self, ConsensusLog};
use crate::migration;
use crate::options::Options;
use crate::options::Role;
use crate::original;
use rocksdb::Cache;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use witan_types::{ChainId, GroupId};

/// A node's two open databases. No other process can open the directory while this value or any of its handles exists.
#[derive(Clone)]
pub struct Storage {
    dir: PathBuf,
    pub(crate) consensus: Arc<Instance>,
    log: ConsensusLog,
    pub(crate) ledger: LedgerDb,
}

impl fmt::Debug for Storage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "storage in {}", self.dir.display())
    }
}

impl Storage {
    /// Opens or creates the consensus log and the ledger under `dir`. If a crash left a torn record at the end of a
    /// write-ahead log, that record is dropped. A database in an older format is migrated first, and an interrupted
    /// migration resumes. Migrations report their progress as `tracing` events at level `info`.
    ///
    /// # Errors
    /// If the directory is in use, damaged, or written by a newer or pre-release version, or if the disk fails.
    pub fn open(dir: &Path, options: Options) -> Result<Storage, StorageError> {
        Storage::open_formats(
            dir,
            options,
            &formats::CONSENSUS,
            &formats::LEDGER,
            migration::Limits::default(),
        )
    }

    pub(crate) fn open_formats(
        dir: &Path,
        options: Options,
        log_formats: &Formats,
        ledger_formats: &Formats,
        limits: migration::Limits,
    ) -> Result<Storage, StorageError> {
        let (log_dir, ledger_dir) = (dir.join("consensus"), dir.join(database::FOLDER));
        // Inspect both databases before opening either, so that nothing is modified if one of them is unusable.
        Instance::inspect(&log_dir, Role::Consensus, &log::FAMILIES, log_formats)?;
        LedgerDb::inspect(&ledger_dir, ledger_formats)?;
        let cache = Cache::new_lru_cache(options.cache_bytes);
        let consensus = Instance::open(&log_dir, Role::Consensus, &log::FAMILIES, log_formats, &cache)?;
        let ledger = Instance::open(&ledger_dir, Role::Ledger, &families::FAMILIES, ledger_formats, &cache)?;
        migration::migrate(&consensus, log_formats, limits)?;
        migration::migrate(&ledger, ledger_formats, limits)?;
        let (consensus, ledger) = (Arc::new(consensus), LedgerDb::recover(ledger, options)?);
        let log = ConsensusLog::new(Arc::clone(&consensus));
        Ok(Storage { dir: dir.to_path_buf(), consensus, log, ledger })
    }

    /// Durably records the chain ID in a new data directory, or checks that an existing directory belongs to `chain`.
    /// Call this before any other use of the storage.
    ///
    /// # Errors
    /// [`StorageError::OtherChain`] if either database belongs to another chain, or if the disk fails.
    pub fn set_identity(&self, chain: ChainId) -> Result<(), StorageError> {
        self.consensus.set_chain(chain)?;
        self.ledger.instance.set_chain(chain)
    }

    /// Refuses a consensus log that was copied or restored from a backup. Voting nodes must call this.
    ///
    /// # Errors
    /// [`StorageError::Copied`], or if the disk fails.
    pub fn require_original(&self) -> Result<(), StorageError> {
        original::require(self.consensus.dir())
    }

    /// The consensus log of all groups.
    pub fn consensus_log(&self) -> ConsensusLog {
        self.log.clone()
    }

    /// The ledger of one group.
    pub fn ledger(&self, group: GroupId) -> LedgerStore {
        self.ledger.ledger(group)
    }

    /// The ledgers of all groups.
    pub fn ledger_db(&self) -> &LedgerDb {
        &self.ledger
    }

    /// The data directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The free bytes available to this user. If the ledger and the consensus log are on different file systems,
    /// returns the smaller amount.
    ///
    /// # Errors
    /// If the free space cannot be determined.
    pub fn free_bytes(&self) -> Result<u64, StorageError> {
        self.fullest_folder().map(|(_, free)| free)
    }

    /// The folder of the ledger or the consensus log, whichever has less free space, with its free bytes. Either may be
    /// a link to another disk, or a mount point. The call is cheap regardless of the number of files.
    ///
    /// # Errors
    /// If the free space cannot be determined.
    pub fn fullest_folder(&self) -> Result<(&Path, u64), StorageError> {
        let free = |dir: &Path| fs4::available_space(dir).map_err(|error| StorageError::from_io(&error, dir));
        let (ledger, log) = (self.ledger.dir(), self.consensus.dir());
        let (for_ledger, for_log) = (free(ledger)?, free(log)?);
        Ok(if for_log < for_ledger { (log, for_log) } else { (ledger, for_ledger) })
    }
}
