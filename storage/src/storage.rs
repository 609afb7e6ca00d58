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

/// Both instances of one node, open. While it (or a handle from it) lives, no other process can open the directory.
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
    /// Opens both instances under `dir`, or creates them. A record cut short at the end of a write-ahead log, the
    /// trace of a crash, is dropped. An older format is migrated first, with progress as `tracing` events at level `info`; an
    /// interrupted migration resumes.
    ///
    /// # Errors
    /// If the directory is in use, was written by a newer version or before the first release, is damaged, or the system refuses.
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
        // Neither instance changes unless this version can use both.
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

    /// Marks a new directory as `chain`'s, durably; accepts one that is already. Call it before anything else.
    ///
    /// # Errors
    /// [`StorageError::OtherChain`] if either instance is another chain's, or if the disk fails.
    pub fn set_identity(&self, chain: ChainId) -> Result<(), StorageError> {
        self.consensus.set_chain(chain)?;
        self.ledger.instance.set_chain(chain)
    }

    /// Refuses a consensus log that was copied here, be it from a backup: for nodes that vote.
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

    /// Free bytes for this user on the fuller of the file systems that hold the ledger and the consensus log.
    ///
    /// # Errors
    /// If the system can't tell.
    pub fn free_bytes(&self) -> Result<u64, StorageError> {
        self.fullest_folder().map(|(_, free)| free)
    }

    /// The folder of the ledger or of the consensus log, whichever has less space left, with its free bytes. Each may be a link to
    /// another disk, or a mount point. Costs little, however many files there are.
    ///
    /// # Errors
    /// If the system can't tell.
    pub fn fullest_folder(&self) -> Result<(&Path, u64), StorageError> {
        let free = |dir: &Path| fs4::available_space(dir).map_err(|error| StorageError::from_io(&error, dir));
        let (ledger, log) = (self.ledger.dir(), self.consensus.dir());
        let (for_ledger, for_log) = (free(ledger)?, free(log)?);
        Ok(if for_log < for_ledger { (log, for_log) } else { (ledger, for_ledger) })
    }
}
