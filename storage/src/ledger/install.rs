//! Installation of a verified snapshot as a group's ledger.
//!
//! The first write deletes the group's data and marks the group as installing. The last write sets the group's tip and
//! clears the mark. In between, the group has no tip, so nothing reads it. Opening the database deletes a group that is
//! still marked.

use super::checkpoint::TreeBuilder;
use super::{
    BASE, BLOCKS, FAMILIES, FLOOR, HEADERS, HISTORY, INSTALLING, LedgerStore, OLDEST_RECEIPTS, OUTCOMES,
    PINNED, SEALED_TIP, SEALS, STATE, TIP, UNINDEXED, compress,
};
use crate::error::StorageError;
use crate::families::Shape;
use crate::files::remove_if_present;
use crate::formats::{
    EPOCH_LEDGER, FAILOVER_LEDGER, GENERATION_LEDGER, LEASE_LEDGER, MOVE_LEDGER, REPAIR_LEDGER,
    SNAPSHOT_LEDGER,
};
use crate::keys;
use crate::options;
use rocksdb::{IngestExternalFileOptions, SstFileWriter, WriteBatch};
use std::path::PathBuf;
use witan_ledger::snapshot::{Head, Part, PastBlock, Rules, SnapshotVerifier};
use witan_ledger::{Entry, Store as _};
use witan_types::action::{GENERATIONS_PROTOCOL, REPAIRS_PROTOCOL};
use witan_types::codec::encode;
use witan_types::{Height, Key, Wire as _};

/// A snapshot's entries are buffered until they take about this many bytes of memory. They are then sorted and written
/// as one table file per column family. RocksDB ingests these files directly, bypassing its write-ahead log and
/// memtables.
const RUN_BYTES: usize = 64 * 1024 * 1024;
/// The bytes of memory that a buffered entry uses in addition to its key and its encoded value.
const ENTRY_OVERHEAD: usize = 80;

/// Writes the parts of one snapshot.
#[derive(Debug)]
pub struct Installer<'a> {
    store: &'a LedgerStore,
    head: Head,
    tree: TreeBuilder,
    /// The entries buffered for the next table file: (key, height of the entry's version, encoded entry).
    run: Vec<(Key, Height, Vec<u8>)>,
    run_bytes: usize,
}

impl LedgerStore {
    /// Deletes the group's ledger and starts installing a snapshot. Nothing else may write the group's blocks until the
    /// install ends.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn begin_install(&self, rules: &Rules, head: Head) -> Result<Installer<'_>, StorageError> {
        let floors = self.trees.lock_floors();
        let mut batch = self.deletion()?;
        // Raise the floor (the lowest unpruned height) atomically with the deletion. Readers check the floor after each
        // read, so a read that races with the deletion reports "pruned" instead of "not found".
        batch.put(self.meta_key(FLOOR), head.block.block.header.height.to_be_bytes());
        batch.put(self.meta_key(INSTALLING), []);
        let is_later = head.block.block.header.epoch > witan_types::Epoch(1)
            || head.block.seal.outcome.next_epoch.is_some();
        self.instance.require_format(&mut batch, if is_later { EPOCH_LEDGER } else { SNAPSHOT_LEDGER })?;
        self.instance.write(batch, true)?;
        drop(floors);
        Ok(Installer {
            store: self,
            head,
            tree: self.tree_builder(rules.empty_tree())?,
            run: Vec::new(),
            run_bytes: 0,
        })
    }

    /// Atomically and durably empties the group's ledger, which restarts from genesis. No writer may be active.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn discard(&self) -> Result<(), StorageError> {
        let _floors = self.trees.lock_floors();
        self.instance.write(self.deletion()?, true)
    }

    /// Deletes what an interrupted install wrote. The group then starts from genesis.
    pub(crate) fn abandon_install(&self) -> Result<(), StorageError> {
        tracing::warn!(group = self.group.0, "deleting a partly installed snapshot");
        let table = self.table_path();
        remove_if_present(&table).map_err(|error| StorageError::from_io(&error, &table))?;
        self.instance.write(self.deletion()?, true)?;
        // Compact now, because the next install needs the disk space that the deleted data still occupies.
        let (start, end) = keys::group_range(self.group);
        for family in [STATE, HISTORY] {
            self.instance.db().compact_range_cf(self.instance.family(family), Some(&start), Some(&end));
        }
        Ok(())
    }

    /// Deletes the state tree's checkpoint, and returns a batch that deletes the rest of the group's data. Only the
    /// stored sequence numbers of the consensus log are kept. They are used to detect that the log has lost records
    /// (see [`LedgerStore::note_recorded`]).
    fn deletion(&self) -> Result<WriteBatch, StorageError> {
        self.pages()?.discard()?;
        self.instance.floors().set(self.group, 0);
        let mut batch = WriteBatch::new();
        if self.tip().is_some() || self.floor() > 0 {
            let (start, end) = keys::group_range(self.group);
            for (family, _) in FAMILIES.iter().filter(|(family, _)| *family != "default") {
                batch.delete_range_cf(self.instance.family(family), &start, &end);
            }
            let undo = [0, Height::MAX].map(|height| keys::undo(self.group, height));
            batch.delete_range_cf(self.instance.family(STATE), &undo[0], &undo[1]);
        }
        for name in [TIP, SEALED_TIP, FLOOR, PINNED, OLDEST_RECEIPTS, BASE, INSTALLING, UNINDEXED] {
            batch.delete(self.meta_key(name));
        }
        Ok(batch)
    }

    fn table_path(&self) -> PathBuf {
        self.instance.dir().join(format!("install-group-{}.partial", self.group))
    }

    /// Adds rows, sorted by key, to a column family as one table file.
    fn ingest<'a>(
        &self,
        (family, shape): (&str, Shape),
        rows: impl Iterator<Item = (Vec<u8>, &'a [u8])>,
    ) -> Result<(), rocksdb::Error> {
        let (path, options) = (self.table_path(), options::table_writer(shape));
        let mut writer = SstFileWriter::create(&options);
        writer.open(&path)?;
        rows.into_iter().try_for_each(|(key, value)| writer.put(key.as_slice(), value))?;
        writer.finish()?;
        let mut options = IngestExternalFileOptions::default();
        options.set_move_files(true);
        self.instance.db().ingest_external_file_cf_opts(self.instance.family(family), &options, vec![path])
    }
}

impl Installer<'_> {
    /// Writes a part that the verifier has accepted.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn add(&mut self, part: Part) -> Result<(), StorageError> {
        match part {
            Part::Head(_) => Ok(()),
            Part::State(chunk) => self.add_entries(chunk.entries),
            Part::History(blocks) => self.add_history(&blocks),
        }
    }

    fn add_entries(&mut self, entries: Vec<(Key, Entry)>) -> Result<(), StorageError> {
        let any = |test: fn(&Key, &Entry) -> bool| entries.iter().any(|(key, entry)| test(key, entry));
        let runs = |protocol| entries.iter().any(|(key, entry)| super::is_of_protocol(key, entry, protocol));
        let format = runs(REPAIRS_PROTOCOL)
            .then_some(REPAIR_LEDGER)
            .or(runs(GENERATIONS_PROTOCOL).then_some(GENERATION_LEDGER))
            .or(any(super::is_of_leases).then_some(LEASE_LEDGER))
            .or(any(super::is_of_failover).then_some(FAILOVER_LEDGER))
            .or(any(|key, _| super::is_of_moves(key)).then_some(MOVE_LEDGER));
        if let Some(format) = format {
            let (_floors, mut batch) = (self.store.trees.lock_floors(), WriteBatch::new());
            self.store.instance.require_format(&mut batch, format)?;
            self.store.instance.write(batch, false)?;
        }
        self.tree.add(&entries)?;
        for (key, entry) in entries {
            self.run_bytes += key.0.len() + entry.size() + ENTRY_OVERHEAD;
            // An entry that was moved here from another shard has a height from that shard's chain, which may be ahead
            // of this chain. Cap the height at the snapshot's height.
            let height = entry.version.height().min(self.head.block.block.header.height);
            self.run.push((key, height, entry.encode()));
        }
        if self.run_bytes >= RUN_BYTES { self.write_run() } else { Ok(()) }
    }

    fn write_run(&mut self) -> Result<(), StorageError> {
        let (store, mut run) = (self.store, std::mem::take(&mut self.run));
        self.run_bytes = 0;
        run.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        // Chunks from different peers may overlap.
        run.dedup_by(|one, other| one.0 == other.0);
        let state = run.iter().map(|(key, _, entry)| (keys::state(store.group, key), entry.as_slice()));
        let versions = run.iter().filter(|(key, ..)| !key.is_reserved());
        let history =
            versions.map(|(key, height, entry)| (keys::history(store.group, key, *height), entry.as_slice()));
        // RocksDB refuses an empty table file, so write the state table only if `run` has any entries, and the history
        // table only if `run` has user keys. User keys sort after all others, so checking the last key is enough.
        let has_versions = run.last().map(|(key, ..)| !key.is_reserved());
        has_versions
            .map_or(Ok(()), |_| store.ingest((STATE, Shape::State), state))
            .and_then(|()| {
                if has_versions == Some(true) {
                    store.ingest((HISTORY, Shape::Order), history)
                } else {
                    Ok(())
                }
            })
            .map_err(|error| store.instance.error(&error))
    }

    fn add_history(&self, blocks: &[PastBlock]) -> Result<(), StorageError> {
        let (store, mut batch) = (self.store, WriteBatch::new());
        for PastBlock { sealed, receipts } in blocks {
            let key = keys::at_height(store.group, sealed.header.height);
            batch.put_cf(store.instance.family(HEADERS), &key, sealed.header.encode());
            batch.put_cf(store.instance.family(SEALS), &key, sealed.seal.encode());
            store.put_past_receipts(&mut batch, sealed.header.height, receipts);
        }
        store.instance.write(batch, false)
    }

    /// Makes the snapshot the group's ledger, durably, and saves its tree checkpoint.
    ///
    /// # Errors
    /// If the disk fails.
    ///
    /// # Panics
    /// If the verifier has not yet accepted all parts.
    pub fn finish(mut self, verifier: &SnapshotVerifier) -> Result<(), StorageError> {
        assert!(verifier.is_complete(), "only a complete snapshot may be installed");
        self.write_run()?;
        let (store, block, height) = (self.store, &self.head.block, verifier.header().height);
        let (mut batch, key) = (WriteBatch::new(), keys::at_height(store.group, height));
        batch.put_cf(store.instance.family(BLOCKS), &key, compress(&block.block.encode()));
        batch.put_cf(store.instance.family(OUTCOMES), &key, block.seal.outcome.encode());
        for name in [TIP, SEALED_TIP, BASE] {
            batch.put(store.meta_key(name), height.to_be_bytes());
        }
        batch.put(store.meta_key(OLDEST_RECEIPTS), verifier.oldest_receipts().to_be_bytes());
        batch.put(store.meta_key(PINNED), encode(&verifier.pinned().collect::<Vec<_>>()));
        batch.delete(store.meta_key(INSTALLING));
        store.instance.write(batch, true)?;
        self.tree.save(store, height).map(drop)
    }
}
