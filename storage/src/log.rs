//! The consensus log: the engines' write-ahead log. All groups share one RocksDB instance, and one fsync covers a write
//! for all of them.

mod floors;

use crate::error::StorageError;
use crate::evidence::{self, EVIDENCE, EvidencePlace, StoredEvidence};
use crate::families::{Family, Shape};
use crate::instance::Instance;
use crate::keys;
use floors::Floors;
use rocksdb::WriteBatch;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use witan_types::{Epoch, GroupId, Height};

pub(crate) const FAMILIES: [Family; 4] =
    [("default", Shape::Small), (RECORDS, Shape::Log), (EVIDENCE, Shape::Small), (BATCHES, Shape::Log)];

const RECORDS: &str = "records";
/// The column family of the transaction batches that this node holds, keyed by group, epoch and batch number.
const BATCHES: &str = "batches";
/// Extra capacity in a write batch for length prefixes and deletions, so that the batch need not reallocate.
const SPARE_BYTES: usize = 2_048;
/// The size of a record's key: group, epoch and sequence number.
const RECORD_KEY_BYTES: usize = 20;

/// A set of changes to the consensus log that become durable atomically. The changes may belong to several groups.
#[derive(Clone, Debug, Default)]
pub struct LogBatch {
    appends: Vec<((GroupId, Epoch), u64, Vec<u8>)>,
    batches: Vec<(Vec<u8>, Vec<u8>)>,
    deleted_batches: Vec<Vec<u8>>,
    truncations: Vec<(GroupId, Epoch, u64, Height)>,
    evidence: Vec<StoredEvidence>,
}

impl LogBatch {
    /// An empty batch.
    pub fn new() -> LogBatch {
        LogBatch::default()
    }

    /// Adds records with consecutive sequence numbers. A record replaces any older record with the same number.
    pub fn append(
        &mut self,
        group: GroupId,
        epoch: Epoch,
        records: impl IntoIterator<Item = (u64, Vec<u8>)>,
    ) {
        self.appends.extend(records.into_iter().map(|(seq, record)| ((group, epoch), seq, record)));
    }

    /// Adds transaction batches to store in the log. Each item is a batch number and the encoded batch.
    pub fn hold(&mut self, group: GroupId, epoch: Epoch, batches: impl IntoIterator<Item = (u64, Vec<u8>)>) {
        let batches = batches.into_iter().map(|(number, batch)| (keys::record(group, epoch, number), batch));
        self.batches.extend(batches);
    }

    /// Deletes the transaction batches with these numbers.
    pub fn forget(&mut self, group: GroupId, epoch: Epoch, numbers: impl IntoIterator<Item = u64>) {
        self.deleted_batches.extend(numbers.into_iter().map(|number| keys::record(group, epoch, number)));
    }

    /// Deletes the records below `seq`, including those in this batch. They are obsolete because the ledger is durable
    /// up to height `stable`. That height is stored, and [`ConsensusLog::stable`] returns it.
    pub fn truncate_before(&mut self, group: GroupId, epoch: Epoch, seq: u64, stable: Height) {
        self.truncations.push((group, epoch, seq, stable));
    }

    /// Adds equivocation evidence. The first record of each kind against each validator is kept, up to
    /// [`MAX_EVIDENCE`](crate::MAX_EVIDENCE) in total. Duplicates and records beyond the limits are ignored.
    pub fn keep_evidence(&mut self, evidence: impl IntoIterator<Item = StoredEvidence>) {
        self.evidence.extend(evidence);
    }

    /// Whether the batch adds any data. If it only deletes, the caller can save an fsync by deferring it to the next
    /// commit. A crash may then lose the deletions, which is harmless because they can be repeated.
    pub fn adds(&self) -> bool {
        !self.appends.is_empty() || !self.batches.is_empty() || !self.evidence.is_empty()
    }
}

/// The consensus log of all groups. Clones share it.
#[derive(Clone)]
pub struct ConsensusLog {
    instance: Arc<Instance>,
    floors: Arc<Mutex<Floors>>,
}

impl fmt::Debug for ConsensusLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "consensus log in {}", self.instance.dir().display())
    }
}

impl ConsensusLog {
    pub(crate) fn new(instance: Arc<Instance>) -> ConsensusLog {
        ConsensusLog { instance, floors: Arc::default() }
    }

    /// Writes a batch atomically and durably, with one fsync for all groups. Because every write is synced, a power
    /// failure can tear only the last write.
    ///
    /// # Errors
    /// If the disk fails. The node must then stop without sending any message that depends on the records.
    pub fn commit(&self, writes: LogBatch) -> Result<(), StorageError> {
        let family = self.instance.family(RECORDS);
        let records = writes.appends.iter().map(|(_, _, record)| record);
        let values = writes.batches.iter().map(|(_, held)| held).chain(records);
        let added: usize = values.map(|value| RECORD_KEY_BYTES + value.len()).sum();
        let mut batch = WriteBatch::with_capacity_bytes(added + SPARE_BYTES);
        // A floor is the sequence number at which a log's next truncation starts. Update a copy of the floors, so that
        // a failed write leaves them unchanged. The lock is held until the copy is stored back.
        let mut stored_floors = self.floors.lock().unwrap_or_else(PoisonError::into_inner);
        let mut floors = stored_floors.clone();
        evidence::put(&self.instance, &mut batch, writes.evidence)?;
        let held = self.instance.family(BATCHES);
        for (key, held_batch) in writes.batches {
            batch.put_cf(held, key, held_batch);
        }
        for key in writes.deleted_batches {
            batch.delete_cf(held, key);
        }
        for ((group, epoch), seq, record) in writes.appends {
            floors.append((group, epoch), seq);
            batch.put_cf(family, keys::record(group, epoch, seq), record);
        }
        for (group, epoch, seq, stable) in writes.truncations {
            if let Some(range) = floors.raise((group, epoch), seq) {
                let [from, to] = [range.start, range.end].map(|seq| keys::record(group, epoch, seq));
                batch.delete_range_cf(family, from, to);
            }
            batch.put(keys::stable(group, epoch), stable.to_be_bytes());
        }
        // The batch can be empty, for example if all its evidence is already stored.
        if !batch.is_empty() {
            self.instance.write(batch, true)?;
        }
        *stored_floors = floors;
        Ok(())
    }

    /// Raises the log's format version to allow records with blank signatures, which a node writes if it uses a remote
    /// signer. Older releases then refuse to open the log. They would otherwise send the blank signatures and count
    /// them as valid. Call this before any commit.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn allow_unsigned(&self) -> Result<(), StorageError> {
        let mut batch = WriteBatch::new();
        self.instance.require_format(&mut batch, crate::formats::UNSIGNED_LOG)?;
        if batch.is_empty() { Ok(()) } else { self.instance.write(batch, true) }
    }

    /// All records of an epoch, in order, with their consecutive sequence numbers.
    ///
    /// # Errors
    /// If the disk cannot be read or is corrupt, or a record in the middle is missing.
    pub fn load(&self, group: GroupId, epoch: Epoch) -> Result<Vec<(u64, Vec<u8>)>, StorageError> {
        let records = self.read(RECORDS, group, epoch)?;
        self.refuse_gaps(group, epoch, &records)?;
        Ok(records)
    }

    /// Like [`ConsensusLog::load`], but returns only the records with sequence number `first` or higher. The returned
    /// records must be consecutive, but it is not an error if they start above `first`.
    ///
    /// # Errors
    /// If the disk cannot be read or is corrupt, or a record between the returned ones is missing.
    pub fn load_from(
        &self,
        group: GroupId,
        epoch: Epoch,
        first: u64,
    ) -> Result<Vec<(u64, Vec<u8>)>, StorageError> {
        let mut records = self.read(RECORDS, group, epoch)?;
        records.retain(|(seq, _)| *seq >= first);
        self.refuse_gaps(group, epoch, &records)?;
        Ok(records)
    }

    fn read(&self, family: &str, group: GroupId, epoch: Epoch) -> Result<Vec<(u64, Vec<u8>)>, StorageError> {
        let mut found = Vec::new();
        let mut iterator = self.instance.iterate(family, Some(keys::records_end(group, epoch)));
        iterator.seek(keys::record(group, epoch, 0));
        while let Some((key, value)) = iterator.item() {
            let number = keys::decode_seq(key).ok_or_else(|| self.instance.malformed("record key"))?;
            found.push((number, value.to_vec()));
            iterator.next();
        }
        self.instance.finish(&iterator)?;
        Ok(found)
    }

    /// The ledger's durable height at the last truncation of the epoch's log, or 0 if the log was never truncated. A
    /// ledger that ends below this height has lost blocks, and the log no longer has the records to replay them.
    ///
    /// # Errors
    /// If the disk cannot be read or is corrupt.
    pub fn stable(&self, group: GroupId, epoch: Epoch) -> Result<Height, StorageError> {
        let Some(bytes) = self.instance.get("default", &keys::stable(group, epoch))? else { return Ok(0) };
        let height = bytes.as_ref().try_into().map_err(|_| self.instance.malformed("stable height"))?;
        Ok(Height::from_be_bytes(height))
    }

    /// Returns all transaction batches that the log stores for an epoch, in ascending order of batch number.
    ///
    /// # Errors
    /// If the disk cannot be read or is corrupt.
    pub fn batches(&self, group: GroupId, epoch: Epoch) -> Result<Vec<(u64, Vec<u8>)>, StorageError> {
        self.read(BATCHES, group, epoch)
    }

    /// Up to `limit` evidence records, starting at `from`, ordered by group, epoch, validator and kind of conflict.
    ///
    /// # Errors
    /// If the disk cannot be read or is corrupt.
    pub fn evidence(
        &self,
        from: Option<&EvidencePlace>,
        limit: usize,
    ) -> Result<Vec<StoredEvidence>, StorageError> {
        evidence::read(&self.instance, from, limit)
    }

    /// Sequence numbers are consecutive, so a gap means a lost record. An engine must not start from such a log.
    fn refuse_gaps(
        &self,
        group: GroupId,
        epoch: Epoch,
        records: &[(u64, Vec<u8>)],
    ) -> Result<(), StorageError> {
        let numbers = records.iter().map(|(seq, _)| *seq);
        match numbers.clone().zip(numbers.skip(1)).find(|(seq, next)| seq.checked_add(1) != Some(*next)) {
            None => Ok(()),
            Some((seq, next)) => Err(self
                .instance
                .corrupt(format!("the records of group {group} epoch {epoch} skip from {seq} to {next}"))),
        }
    }
}
