//! Persistent storage: two RocksDB instances in a node's data directory, each shared by all of the node's groups.
//!
//! [`Storage::open`] opens both, recovers from a crash and migrates older formats. It provides two kinds of handle:
//!
//! | Handle | Directory | Contents | fsync |
//! |---|---|---|---|
//! | [`ConsensusLog`] | `consensus/` | engine records, transaction batches, equivocation evidence | on every write |
//! | [`LedgerStore`] | `ledger/` | blocks, seals, state and its history, receipts, indexes | a few times a second |
//!
//! # Durability
//!
//! The consensus log is the engines' write-ahead log (WAL), and stays small. Losing its tail could make a validator
//! contradict its own votes, so no message that depends on a record is sent before the record is durable.
//! [`ConsensusLog::commit`] writes a [`LogBatch`] atomically, with one fsync for all groups.
//!
//! [`LedgerStore::write_blocks`] writes each block atomically, and the node calls [`LedgerStore::sync`] periodically.
//! Losing the ledger's tail costs only a replay, because the consensus log keeps the necessary records until the ledger
//! is synced. The Merkle state tree is derived data: [`LedgerStore::save_checkpoint`] saves it for a fast restart, and without
//! a checkpoint it is rebuilt from the state.
//!
//! # Pruning and snapshots
//!
//! [`LedgerStore::prune_step`] deletes a group's history below a floor, and [`LedgerDb::reclaim`] returns the space.
//! [`LedgerStore::begin_install`] replaces one group with a snapshot, and a [`StagedLedger`] replaces all groups at once.
//! [`snapshot_file`] defines the file format.
//!
//! # Failure handling
//!
//! - A torn last write in the consensus log is dropped. Damage before it is an error (`torn.rs`).
//! - A [`marker`] file beside the validator's key records that the key has signed in an epoch, which exposes a lost or
//!   shortened consensus log. [`Storage::require_original`] rejects a log that was copied or restored from a backup.
//! - A disk failure causes a clean exit. Every [`StorageError`] names the path, the failure and the next step. Reads
//!   through [`witan_ledger::Store`] cannot return an error, so they call [`Options::on_failure`], which by default
//!   exits with [`EXIT_DISK_FAILED`].
//! - Only one process can open a directory at a time. A directory in a newer format is rejected.
//!
//! Start reading at `log.rs` and `ledger.rs`. `keys.rs` defines the key layout, and `formats.rs` the format versions.

mod database;
pub mod dry_run;
mod engine_stats;
mod error;
mod evidence;
mod extents;
mod files;
mod floors;
mod formats;
mod instance;
mod keys;
mod ledger;
mod log;
pub mod marker;
mod merges;
mod migration;
mod options;
mod original;
mod pages;
mod pending_file;
mod restore;
mod scratch;
pub mod snapshot_file;
mod space;
mod torn;
mod usage;

pub use database::LedgerDb;
pub use engine_stats::EngineStats;
pub use error::StorageError;
pub use evidence::{
    EvidencePlace, MAX_EVIDENCE, MAX_EVIDENCE_MESSAGE_BYTES, MAX_EVIDENCE_OF_ONE, SignedMessage,
    StoredEvidence,
};
pub use files::bytes_under;
pub use formats::supported_formats;
pub use ledger::{
    Ended, Installer, LedgerSnapshot, LedgerStore, ListPlace, ListRole, ListedTransaction, TreeBuilder,
};
pub use log::{ConsensusLog, LogBatch};
pub use options::{
    DEFAULT_CACHE_BYTES, DEFAULT_RESIDENT_KEYS, EXIT_DISK_FAILED, FailureHandler, MAX_OPEN_TABLES, Options,
    start_background_threads,
};
pub use pending_file::PendingFile;
pub use restore::StagedLedger;
pub use scratch::{ScratchFile, require_space, roomiest_folder};
pub use usage::Usage;

use formats::Formats;
use instance::Instance;
use options::Role;
use rocksdb::Cache;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use witan_types::{ChainId, GroupId};

/// Both instances of one node, open. While it (or a handle from it) lives, no other process can open the directory.
#[derive(Clone)]
pub struct Storage {
    dir: PathBuf,
    consensus: Arc<Instance>,
    log: ConsensusLog,
    ledger: LedgerDb,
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

    fn open_formats(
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
        let ledger = Instance::open(&ledger_dir, Role::Ledger, &ledger::FAMILIES, ledger_formats, &cache)?;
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
