//! `witan-storage`.

use std::path::Path;
use std::sync::Arc;
use witan_ledger::BlockCommit;
use witan_storage::{
    ConsensusLog, EvidencePlace, LedgerStore, LogBatch, Options, Storage, StorageError, StoredEvidence,
    marker,
};
use witan_types::{ChainId, Epoch, GroupId, Seal};

built!(Options { on_failure: Arc<dyn Fn(StorageError) + Send + Sync>, cache_bytes: usize, resident_keys: usize });

type Stored<T> = Result<T, StorageError>;

signatures! {
    Storage::open => fn(&Path, Options) -> Stored<Storage>;
    Storage::set_identity => fn(&Storage, ChainId) -> Stored<()>;
    Storage::consensus_log => fn(&Storage) -> ConsensusLog;
    Storage::ledger => fn(&Storage, GroupId) -> LedgerStore;
    Storage::free_bytes => fn(&Storage) -> Stored<u64>;
    LedgerStore::write_blocks => fn(&LedgerStore, &[Arc<BlockCommit>], &[Seal]) -> Stored<()>;
    LedgerStore::sync => fn(&LedgerStore) -> Stored<()>;
    LogBatch::append => fn(&mut LogBatch, GroupId, Epoch, Vec<(u64, Vec<u8>)>);
    LogBatch::truncate_before => fn(&mut LogBatch, GroupId, Epoch, u64, u64);
    ConsensusLog::commit => fn(&ConsensusLog, LogBatch) -> Stored<()>;
    ConsensusLog::load => fn(&ConsensusLog, GroupId, Epoch) -> Stored<Vec<(u64, Vec<u8>)>>;
    ConsensusLog::stable => fn(&ConsensusLog, GroupId, Epoch) -> Stored<u64>;
    ConsensusLog::evidence => fn(&ConsensusLog, Option<&EvidencePlace>, usize) -> Stored<Vec<StoredEvidence>>;
    marker::has_signed => fn(&Path, GroupId, Epoch) -> Stored<bool>;
    marker::mark => fn(&Path, GroupId, Epoch) -> Stored<()>;
}
