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
//! is synced. The Merkle state tree is derived data: [`LedgerStore::save_checkpoint`] saves it for a fast restart, and
//! without a checkpoint it is rebuilt from the state.
//!
//! # Pruning and snapshots
//!
//! [`LedgerStore::prune_step`] deletes a group's history below a height called the floor, and [`LedgerDb::reclaim`]
//! returns the space. [`LedgerStore::begin_install`] replaces one group with a snapshot, and a [`StagedLedger`]
//! replaces all groups at once. [`snapshot_file`] defines the file format.
//!
//! # Failure handling
//!
//! - A torn last write in the consensus log is dropped. Damage before it is an error (`torn.rs`).
//! - A [`marker`] file beside the validator's key records that the key has signed in an epoch, so that a lost or
//!   shortened consensus log is detected. [`Storage::require_original`] rejects a log that was copied or restored from
//!   a backup.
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
mod families;
mod files;
mod floors;
mod formats;
mod instance;
mod keys;
mod ledger;
mod log;
pub mod marker;
mod migration;
mod options;
mod original;
mod pages;
mod pending_file;
mod restore;
mod scratch;
mod signer;
pub mod snapshot_file;
mod space;
mod storage;
mod switch;
mod torn;
mod trees;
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
    start_background_threads, start_flush_thread,
};
pub use pending_file::PendingFile;
pub use restore::StagedLedger;
pub use scratch::{ScratchFile, require_space, roomiest_folder};
pub use signer::{SignerEntry, SignerStore};
pub use storage::Storage;
pub use usage::Usage;
