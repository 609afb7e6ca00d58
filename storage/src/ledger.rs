//! Stores one group's ledger on disk, and serves queries on it. Each block is written atomically. Its *seal*, the
//! execution result signed by a quorum, is written separately.

mod changes;
mod check;
mod checkpoint;
mod compact_block;
mod compression;
mod install;
mod items;
mod list_deltas;
mod listing;
mod past_state;
mod prune;
mod receipts;
mod rewind;
mod shared_values;
mod snapshot;
mod store;

pub(crate) use check::{installing, refuse_gaps, tips};
pub use checkpoint::TreeBuilder;
pub use install::Installer;
pub use listing::{Ended, ListPlace, ListRole, ListedTransaction};
pub use snapshot::LedgerSnapshot;

use crate::error::StorageError;
use crate::families::{
    ACCOUNTS, BLOCKS, CHANGES, FAMILIES, HEADERS, HISTORY, OUTCOMES, RECEIPTS, SEALS, STATE, TRANSACTIONS,
};
use crate::formats::{
    EPOCH_LEDGER, FAILOVER_LEDGER, GENERATION_LEDGER, LEASE_LEDGER, MOVE_LEDGER, REPAIR_LEDGER,
    SHARED_LEDGER, SNAPSHOT_LEDGER,
};
use crate::instance::Instance;
use crate::keys;
use crate::options::FailureHandler;
use crate::trees::Trees;
use lz4_flex::{compress_prepend_size as compress, decompress_size_prepended};
use rocksdb::WriteBatch;
use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;
use witan_ledger::configuration::reading::{epoch_of, protocol_of};
use witan_ledger::records::Record;
use witan_ledger::{BlockCommit, Entry};
use witan_types::Key;
use witan_types::action::{
    FAILOVER_PROTOCOL, GENERATIONS_PROTOCOL, LEASES_PROTOCOL, MOVES_PROTOCOL, REPAIRS_PROTOCOL,
};
use witan_types::{Epoch, GroupId, Height, IdentifiedTransaction, Seal, Wire};

/// Metadata key prefix: the height of a group's newest block. All metadata is in the default column family.
const TIP: &[u8] = b"tip";
/// Metadata key prefix: the height of a group's newest sealed block (a quorum has signed its execution result).
const SEALED_TIP: &[u8] = b"sealed";

/// Metadata key prefix: a group's floor (its lowest unpruned height). Absent until the group is pruned or installed
/// from a snapshot.
const FLOOR: &[u8] = b"floor";
/// Metadata key prefix: a list of heights at which the block is pruned, but its header and its seal (the quorum-signed
/// execution result) are kept.
const PINNED: &[u8] = b"pinned";
/// Metadata key prefix: the height of the snapshot that a group's ledger started from.
const BASE: &[u8] = b"base";
/// Metadata key prefix: the height of the oldest receipts that came with an installed snapshot. The key is deleted when
/// those receipts are pruned.
const OLDEST_RECEIPTS: &[u8] = b"receipts";
/// Metadata key prefix: the newest height whose transactions are not indexed by signer.
const UNINDEXED: &[u8] = b"unindexed";
/// Metadata key prefix: a flag that is set while a group's snapshot install is incomplete.
const INSTALLING: &[u8] = b"installing";

/// The approximate size of a block that has no transactions and no messages from other groups.
const BLOCK_OVERHEAD_BYTES: usize = 1_024;
/// An upper estimate of the size of a block's write batch, as a multiple of the block's size.
const BATCH_SIZE_FACTOR: usize = 4;

/// The ledger of one group. Clones share it, and any thread may read concurrently with the single writer.
#[derive(Clone)]
pub struct LedgerStore {
    instance: Arc<Instance>,
    group: GroupId,
    trees: Arc<Trees>,
    on_failure: FailureHandler,
    indexes_signers: bool,
}

impl fmt::Debug for LedgerStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ledger of group {} in {}", self.group, self.instance.dir().display())
    }
}

impl LedgerStore {
    pub(crate) fn new(
        instance: Arc<Instance>,
        group: GroupId,
        trees: Arc<Trees>,
        on_failure: FailureHandler,
    ) -> LedgerStore {
        LedgerStore { instance, group, trees, on_failure, indexes_signers: true }
    }

    /// Sets whether this handle indexes transactions by their signer when it writes a block. The default is `true`. See
    /// [`LedgerStore::unindexed`].
    #[must_use]
    pub fn indexing_signers(self, indexes_signers: bool) -> LedgerStore {
        LedgerStore { indexes_signers, ..self }
    }

    /// The group that owns this ledger.
    pub fn group(&self) -> GroupId {
        self.group
    }

    /// Makes all earlier writes of all groups durable.
    ///
    /// # Errors
    /// If the disk fails. It is then unknown which writes are durable, and the node stops.
    pub fn sync(&self) -> Result<(), StorageError> {
        self.instance.sync()
    }

    /// Stores in the ledger that the consensus log of `epoch` has reached sequence number `seq`. Comparing the log with
    /// [`LedgerStore::recorded`] later reveals whether the log has lost records. The number is durable after the next
    /// sync.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn note_recorded(&self, epoch: Epoch, seq: u64) -> Result<(), StorageError> {
        let mut batch = WriteBatch::new();
        batch.put(keys::recorded(self.group, epoch), seq.to_be_bytes());
        self.instance.write(batch, false)
    }

    /// The sequence number that [`LedgerStore::note_recorded`] last stored for `epoch`, or 0 if none was stored. If the
    /// epoch's consensus log ends below this number, the log has lost records.
    ///
    /// # Errors
    /// If the disk cannot be read or is corrupt.
    pub fn recorded(&self, epoch: Epoch) -> Result<u64, StorageError> {
        Ok(self.read_number(&keys::recorded(self.group, epoch))?.unwrap_or(0))
    }

    /// Writes each block atomically with its execution results, and then the seals. On return, the data is readable and
    /// survives a process crash. A power failure before the next sync leaves a prefix of whole blocks.
    ///
    /// A group has one writer at a time. Genesis is the commit at height 0.
    ///
    /// # Errors
    /// [`StorageError::OutOfOrder`] for a block that does not follow the tip, or a seal above the tip; otherwise if the
    /// disk fails. Earlier blocks of the same call may have been written.
    pub fn write_blocks<C: Borrow<BlockCommit>>(
        &self,
        commits: &[C],
        seals: &[Seal],
    ) -> Result<(), StorageError> {
        let mut next = self.read_height(TIP)?.map_or(0, |tip| tip.saturating_add(1));
        for commit in commits {
            let commit = commit.borrow();
            self.check_order(next, commit.block.header.height)?;
            self.write_block(commit)?;
            next = next.saturating_add(1);
        }
        self.write_seals(next, seals)
    }

    fn check_order(&self, expected: Height, got: Height) -> Result<(), StorageError> {
        if expected == got {
            Ok(())
        } else {
            Err(StorageError::OutOfOrder { group: self.group, expected, got })
        }
    }

    fn write_block(&self, commit: &BlockCommit) -> Result<(), StorageError> {
        let (block, height) = (&commit.block, commit.block.header.height);
        let at_height = keys::at_height(self.group, height);
        let carried: usize = block.payload.transactions().map(IdentifiedTransaction::size).sum();
        let mut batch = WriteBatch::with_capacity_bytes((carried + BLOCK_OVERHEAD_BYTES) * BATCH_SIZE_FACTOR);
        let shares_values = self.put_changes(&mut batch, height, &commit.changes);
        self.put_undo(&mut batch, height, &commit.changes)?;
        let has_references = self.put_receipts(&mut batch, commit);
        batch.put_cf(self.instance.family(HEADERS), &at_height, block.header.encode());
        let stored_format = self.instance.format()?;
        let is_compact = stored_format >= Some(GENERATION_LEDGER);
        let stored =
            if is_compact { compact_block::encode(commit) } else { shared_values::stored_block(commit) };
        batch.put_cf(self.instance.family(BLOCKS), &at_height, stored);
        let is_unindexed = !self.indexes_signers && !commit.receipts.is_empty();
        if is_unindexed {
            batch.put(self.meta_key(UNINDEXED), height.to_be_bytes());
        }
        batch.put_cf(self.instance.family(OUTCOMES), &at_height, commit.outcome.encode());
        batch.put(self.meta_key(TIP), height.to_be_bytes());
        let needs_compact = is_compact || is_unindexed || uses_protocol(commit, GENERATIONS_PROTOCOL);
        let format = uses_protocol(commit, REPAIRS_PROTOCOL)
            .then_some(REPAIR_LEDGER)
            .or(needs_compact.then_some(GENERATION_LEDGER))
            .or(shares_values.then_some(SHARED_LEDGER))
            .or_else(|| uses_leases(commit).then_some(LEASE_LEDGER))
            .or_else(|| uses_failover(commit).then_some(FAILOVER_LEDGER))
            .or_else(|| uses_moves(commit).then_some(MOVE_LEDGER))
            .or_else(|| uses_epochs(commit).then_some(EPOCH_LEDGER))
            .or(has_references.then_some(SNAPSHOT_LEDGER));
        let raises_format = stored_format < format;
        // Pruning also writes the format number, and could overwrite the new number with a lower one. To prevent that
        // race, hold the pruning lock until the batch is written.
        let floors = raises_format.then(|| self.trees.lock_floors());
        if let Some(format) = format.filter(|_| floors.is_some()) {
            self.instance.require_format(&mut batch, format)?;
        }
        self.instance.write(batch, false)
    }

    /// The oldest height for which a block's state changes and transactions can be listed. Right after a snapshot is
    /// installed, this is the snapshot's height + 1.
    pub fn oldest_changes(&self) -> Height {
        self.or_report(self.snapshot().read_oldest_changes())
    }

    /// Writes the seals (quorum-signed execution results) and raises [`SEALED_TIP`] in one atomic batch. `next` is the
    /// height after the newest stored block, and every seal must be for a lower height.
    fn write_seals(&self, next: Height, seals: &[Seal]) -> Result<(), StorageError> {
        let Some(highest) = seals.iter().map(|seal| seal.outcome.height).max() else { return Ok(()) };
        if highest >= next {
            let expected = next.saturating_sub(1);
            return Err(StorageError::OutOfOrder { group: self.group, expected, got: highest });
        }
        let mut batch = WriteBatch::new();
        for seal in seals {
            let key = keys::at_height(self.group, seal.outcome.height);
            batch.put_cf(self.instance.family(SEALS), key, seal.encode());
        }
        if self.read_height(SEALED_TIP)?.is_none_or(|sealed| sealed < highest) {
            batch.put(self.meta_key(SEALED_TIP), highest.to_be_bytes());
        }
        self.instance.write(batch, false)
    }

    fn meta_key(&self, name: &[u8]) -> Vec<u8> {
        [name, &self.group.0.to_be_bytes()].concat()
    }

    fn read_height(&self, name: &[u8]) -> Result<Option<Height>, StorageError> {
        self.read_number(&self.meta_key(name))
    }

    fn read_number(&self, key: &[u8]) -> Result<Option<u64>, StorageError> {
        let Some(bytes) = self.instance.get("default", key)? else { return Ok(None) };
        let bytes = bytes.as_ref().try_into().map_err(|_| self.instance.malformed("number"))?;
        Ok(Some(u64::from_be_bytes(bytes)))
    }

    /// Decompresses a stored block or record.
    fn decompress(&self, stored: &[u8]) -> Result<Vec<u8>, StorageError> {
        decompress_size_prepended(stored)
            .map_err(|error| self.instance.corrupt(format!("can't decompress a stored value ({error})")))
    }

    fn decode<T: Wire>(&self, what: &str, bytes: &[u8]) -> Result<T, StorageError> {
        T::decode(bytes).map_err(|error| self.instance.undecodable(what, &error))
    }

    /// Unwraps the result of a read that has no way to return an error to its caller. An error goes to the failure
    /// handler instead, which by default exits the process.
    fn or_report<T: Default>(&self, result: Result<T, StorageError>) -> T {
        result.unwrap_or_else(|error| {
            (self.on_failure)(error);
            T::default()
        })
    }
}

/// Whether the block uses a feature of protocol version 2, so that older releases would misread it.
fn uses_epochs(BlockCommit { block, outcome, .. }: &BlockCommit) -> bool {
    let has_actions = || block.payload.transactions().any(|known| known.transaction.action().is_some());
    outcome.epoch > Epoch(1)
        || outcome.next_epoch.is_some()
        || block.payload.envelopes.iter().any(|envelope| envelope.seal.outcome.epoch > Epoch(1))
        || (outcome.group == GroupId::ROOT && has_actions())
}

/// Whether the block uses a feature of protocol version 3, so that older releases would misread it.
fn uses_moves(BlockCommit { block, outcome, changes, .. }: &BlockCommit) -> bool {
    let mut actions = block.payload.transactions().filter_map(|known| known.transaction.action());
    changes.iter().map(|(key, _)| key).take_while(|key| key.is_reserved()).any(is_of_moves)
        || (outcome.group == GroupId::ROOT && actions.any(|action| action.protocol() >= MOVES_PROTOCOL))
}

/// Whether the block uses a feature of protocol version 4, so that older releases would misread it.
fn uses_failover(BlockCommit { block, outcome, changes, .. }: &BlockCommit) -> bool {
    let mut actions = block.payload.transactions().filter_map(|known| known.transaction.action());
    let mut records = changes.iter().take_while(|(key, _)| key.is_reserved());
    outcome.group == GroupId::ROOT
        && (actions.any(|action| action.protocol() >= FAILOVER_PROTOCOL)
            || records.any(|(key, entry)| entry.as_ref().is_some_and(|entry| is_of_failover(key, entry))))
}

/// Whether the block uses a feature of protocol version 5, so that older releases would misread it.
fn uses_leases(BlockCommit { block, changes, .. }: &BlockCommit) -> bool {
    let mut records = changes.iter().take_while(|(key, _)| key.is_reserved());
    records.any(|(key, entry)| entry.as_ref().is_some_and(|entry| is_of_leases(key, entry)))
        || block.payload.transactions().any(|tx| tx.transaction.protocol() >= LEASES_PROTOCOL)
}

/// Whether the block needs protocol version `protocol` or later, so that older releases would misread it. `protocol`
/// must be at least 6.
fn uses_protocol(BlockCommit { block, changes, .. }: &BlockCommit, protocol: u32) -> bool {
    let mut actions = block.payload.transactions().filter_map(|known| known.transaction.action());
    let mut records = changes.iter().take_while(|(key, _)| key.is_reserved());
    records.any(|(key, entry)| entry.as_ref().is_some_and(|entry| is_of_protocol(key, entry, protocol)))
        || actions.any(|action| action.protocol() >= protocol)
}

/// Whether a state entry describes the group's current epoch, and that epoch runs protocol version `protocol` or later.
fn is_of_protocol(key: &Key, entry: &Entry, protocol: u32) -> bool {
    Record::of(key) == Some(Record::OwnEpoch) && protocol_of(entry) >= Some(protocol)
}

/// Whether a state entry shows that protocol version 5 is in use. If so, blocks, receipts and messages may contain
/// version 5 operations, and the ledger's format number must be raised.
///
/// A shard created at version 5 has no such entry, but the root group has one. That is enough, because all groups share
/// one database and one format number.
fn is_of_leases(key: &Key, entry: &Entry) -> bool {
    match Record::of(key) {
        Some(Record::OwnEpoch) => protocol_of(entry) >= Some(LEASES_PROTOCOL),
        record => record == Some(Record::WriteRules),
    }
}

/// Whether an entry is the record of an epoch whose consensus engine requires protocol version 4 or later.
fn is_of_failover(key: &Key, entry: &Entry) -> bool {
    matches!(Record::of(key), Some(Record::Epoch(..)))
        && epoch_of(entry).is_some_and(|record| record.engine.protocol() >= FAILOVER_PROTOCOL)
}

/// Whether `key` belongs to an internal record used for slot moves, which transfer part of the key space between
/// shards.
fn is_of_moves(key: &Key) -> bool {
    matches!(
        Record::of(key),
        Some(
            Record::Move(_)
                | Record::Transfer(_)
                | Record::Owners
                | Record::Markers
                | Record::Shard(_)
                | Record::Rebalancer
        )
    )
}
