//! A consistent view of a ledger while blocks are written and pruned. Transactions are simulated on it, and every read
//! that follows an index uses one, so that pruning cannot delete the target in between.

use super::{FLOOR, LedgerStore, STATE, TIP};
use crate::error::StorageError;
use crate::keys;
use rocksdb::{DB, DBPinnableSlice, DBRawIterator, ReadOptions, SnapshotWithThreadMode};
use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;
use witan_ledger::{Entry, Receipt, Store};
use witan_types::{Block, Height, Key, Outcome, Seal, TxId};

/// The ledger of one group at one moment. It keeps the disk from forgetting what it sees: drop it soon.
pub struct LedgerSnapshot<'a> {
    pub(super) store: &'a LedgerStore,
    snapshot: SnapshotWithThreadMode<'a, DB>,
}

impl fmt::Debug for LedgerSnapshot<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a snapshot of {:?}", self.store)
    }
}

impl LedgerStore {
    /// The ledger as it is now.
    pub fn snapshot(&self) -> LedgerSnapshot<'_> {
        LedgerSnapshot { store: self, snapshot: self.instance.db().snapshot() }
    }
}

impl LedgerSnapshot<'_> {
    pub(super) fn get(&self, family: &str, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, StorageError> {
        let instance = &self.store.instance;
        self.snapshot.get_pinned_cf(instance.family(family), key).map_err(|error| instance.error(&error))
    }

    /// An iterator that ends before `end`.
    pub(super) fn iterate(&self, family: &str, end: Option<Vec<u8>>) -> DBRawIterator<'_> {
        let mut options = ReadOptions::default();
        if let Some(end) = end {
            options.set_iterate_upper_bound(end);
        }
        self.snapshot.raw_iterator_cf_opt(self.store.instance.family(family), options)
    }

    /// An iterator for going backwards, which ends before it passes `start`.
    pub(super) fn iterate_back(&self, family: &str, start: Vec<u8>) -> DBRawIterator<'_> {
        let mut options = ReadOptions::default();
        options.set_iterate_lower_bound(start);
        self.snapshot.raw_iterator_cf_opt(self.store.instance.family(family), options)
    }

    fn read_height(&self, name: &[u8]) -> Result<Option<Height>, StorageError> {
        let Some(bytes) = self.get("default", &self.store.meta_key(name))? else { return Ok(None) };
        let bytes = bytes.as_ref().try_into().map_err(|_| self.store.instance.malformed("height"))?;
        Ok(Some(Height::from_be_bytes(bytes)))
    }

    pub(super) fn read_floor(&self) -> Result<Height, StorageError> {
        Ok(self.read_height(FLOOR)?.unwrap_or(0))
    }

    fn read_entry(&self, key: &Key) -> Result<Option<Entry>, StorageError> {
        let instance = &self.store.instance;
        let found = self.snapshot.get_cf(instance.family(STATE), keys::state(self.store.group, key));
        let found = found.map_err(|error| instance.error(&error))?;
        found.map(|bytes| self.store.decode("entry", &bytes)).transpose()
    }

    /// Calls `visit` from `from` on until it breaks.
    fn visit(
        &self,
        from: Vec<u8>,
        visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let (instance, mut iterator) =
            (&self.store.instance, self.iterate(STATE, keys::group_end(self.store.group)));
        iterator.seek(from);
        while let Some((key, value)) = iterator.item() {
            let key = keys::decode_state(key).ok_or_else(|| instance.malformed("state key"))?;
            if visit(key, self.store.decode("entry", value)?).is_break() {
                return Ok(());
            }
            iterator.next();
        }
        instance.finish(&iterator)
    }

    /// What was there when the snapshot was taken: blocks never change.
    fn kept<T>(&self, height: Height, read: impl FnOnce(&LedgerStore) -> T) -> Option<T> {
        self.tip().is_some_and(|tip| height <= tip).then(|| read(self.store))
    }
}

impl Store for LedgerSnapshot<'_> {
    fn tip(&self) -> Option<Height> {
        self.store.or_report(self.read_height(TIP))
    }

    fn entry(&self, key: &Key) -> Option<Entry> {
        self.store.or_report(self.read_entry(key))
    }

    fn visit_entries(&self, visit: &mut dyn FnMut(Key, Entry)) {
        let all = self.visit(keys::group_start(self.store.group), &mut |key, entry| {
            visit(key, entry);
            ControlFlow::Continue(())
        });
        self.store.or_report(all);
    }

    fn visit_reserved(&self, from: &Key, visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) {
        let visited = self.visit(keys::state(self.store.group, from), &mut |key, entry| {
            if key.is_reserved() { visit(key, entry) } else { ControlFlow::Break(()) }
        });
        self.store.or_report(visited);
    }

    fn block(&self, height: Height) -> Option<Arc<Block>> {
        self.kept(height, |store| store.block(height)).flatten()
    }

    fn outcome(&self, height: Height) -> Option<Outcome> {
        self.kept(height, |store| store.outcome(height)).flatten()
    }

    /// As of now: a seal may come after its block.
    fn seal(&self, height: Height) -> Option<Seal> {
        self.kept(height, |store| store.seal(height)).flatten()
    }

    fn sealed_tip(&self) -> Height {
        self.store.sealed_tip().min(self.tip().unwrap_or(0))
    }

    fn floor(&self) -> Height {
        self.store.floor()
    }

    fn receipts(&self, height: Height) -> Vec<Receipt> {
        self.kept(height, |store| store.receipts(height)).unwrap_or_default()
    }

    fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)> {
        let found = self.store.find_transaction(id)?;
        self.tip().is_some_and(|tip| found.0 <= tip).then_some(found)
    }
}
