//! A RocksDB snapshot gives a consistent view of a ledger while blocks are written and pruned. Transactions are
//! simulated against such a view. Every read that follows an index also uses a snapshot, so that pruning cannot delete
//! a record after its index entry was read.

use super::{
    BASE, BLOCKS, FLOOR, HEADERS, LedgerStore, OLDEST_RECEIPTS, OUTCOMES, SEALED_TIP, SEALS, STATE, TIP,
    TRANSACTIONS,
};
use crate::error::StorageError;
use crate::keys;
use rocksdb::{DB, DBPinnableSlice, DBRawIterator, ReadOptions, SnapshotWithThreadMode};
use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;
use witan_ledger::{Entry, Receipt, Store};
use witan_types::{Block, Header, Height, Key, Outcome, Seal, TxId, Wire};

/// A point-in-time view of one group's ledger. Drop the snapshot soon, because RocksDB's compaction cannot free any
/// data that the snapshot can still read.
pub struct LedgerSnapshot<'a> {
    pub(super) store: &'a LedgerStore,
    snapshot: Arc<SnapshotWithThreadMode<'a, DB>>,
}

impl fmt::Debug for LedgerSnapshot<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a snapshot of {:?}", self.store)
    }
}

impl LedgerStore {
    /// Takes a snapshot of the current ledger.
    pub fn snapshot(&self) -> LedgerSnapshot<'_> {
        LedgerSnapshot { store: self, snapshot: Arc::new(self.instance.db().snapshot()) }
    }
}

impl<'a> LedgerSnapshot<'a> {
    /// Returns a view of another group's ledger, `store`, as of the same moment as this snapshot.
    ///
    /// # Panics
    /// If `store` belongs to another database.
    pub fn of(&self, store: &'a LedgerStore) -> LedgerSnapshot<'a> {
        assert!(Arc::ptr_eq(&self.store.instance, &store.instance), "a snapshot covers one database");
        LedgerSnapshot { store, snapshot: Arc::clone(&self.snapshot) }
    }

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

    /// An iterator for backward scans, with the inclusive lower bound `start`.
    pub(super) fn iterate_back(&self, family: &str, start: Vec<u8>) -> DBRawIterator<'_> {
        let mut options = ReadOptions::default();
        options.set_iterate_lower_bound(start);
        self.snapshot.raw_iterator_cf_opt(self.store.instance.family(family), options)
    }

    pub(super) fn read_height(&self, name: &[u8]) -> Result<Option<Height>, StorageError> {
        let Some(bytes) = self.get("default", &self.store.meta_key(name))? else { return Ok(None) };
        let bytes = bytes.as_ref().try_into().map_err(|_| self.store.instance.malformed("height"))?;
        Ok(Some(Height::from_be_bytes(bytes)))
    }

    pub(super) fn read_floor(&self) -> Result<Height, StorageError> {
        Ok(self.read_height(FLOOR)?.unwrap_or(0))
    }

    pub(super) fn read_tip(&self) -> Result<Option<Height>, StorageError> {
        self.read_height(TIP)
    }

    pub(super) fn read_oldest_receipts(&self) -> Result<Height, StorageError> {
        self.read_height(OLDEST_RECEIPTS)?.map_or_else(|| self.read_floor(), Ok)
    }

    pub(super) fn read_oldest_changes(&self) -> Result<Height, StorageError> {
        Ok(self.read_floor()?.max(self.read_height(BASE)?.map_or(0, |base| base.saturating_add(1))))
    }

    fn read_at<T: Wire>(&self, family: &str, height: Height, what: &str) -> Option<T> {
        let stored = self.get(family, &keys::at_height(self.store.group, height));
        self.store.or_report(
            stored.and_then(|found| found.map(|bytes| self.store.decode(what, &bytes)).transpose()),
        )
    }

    pub(super) fn read_entry(&self, key: &Key) -> Result<Option<Entry>, StorageError> {
        let instance = &self.store.instance;
        let found = self.snapshot.get_cf(instance.family(STATE), keys::state(self.store.group, key));
        let found = found.map_err(|error| instance.error(&error))?;
        found.map(|bytes| self.decode_entry(key, &bytes)).transpose()
    }

    /// Calls `visit` for each state entry, starting at the database key `from`, until `visit` breaks.
    pub(super) fn visit(
        &self,
        from: Vec<u8>,
        visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let (instance, mut iterator) =
            (&self.store.instance, self.iterate(STATE, keys::group_end(self.store.group)));
        iterator.seek(from);
        while let Some((key, value)) = iterator.item() {
            let key = keys::decode_state(key).ok_or_else(|| instance.malformed("state key"))?;
            let entry = self.decode_entry(&key, value)?;
            if visit(key, entry).is_break() {
                return Ok(());
            }
            iterator.next();
        }
        instance.finish(&iterator)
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

    fn visit_state_at(&self, height: Height, visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) -> bool {
        self.store.or_report(self.try_visit_state_at(height, visit))
    }

    fn visit_block_changes(&self, height: Height, visit: &mut dyn FnMut(Key, Option<Entry>)) -> bool {
        let visit = |key, entry| {
            visit(key, entry);
            ControlFlow::Continue(())
        };
        self.store.or_report(self.read_oldest_changes().and_then(|oldest| match height >= oldest {
            true => self.try_visit_changes(height, visit).map(|()| true),
            false => Ok(false),
        }))
    }

    fn block(&self, height: Height) -> Option<Arc<Block>> {
        let stored = self.get(BLOCKS, &keys::at_height(self.store.group, height));
        let block = stored.and_then(|found| found.map(|bytes| self.decode_block(height, &bytes)).transpose());
        self.store.or_report(block).map(Arc::new)
    }

    fn block_header(&self, height: Height) -> Option<Header> {
        self.read_at(HEADERS, height, "header")
    }

    fn outcome(&self, height: Height) -> Option<Outcome> {
        self.read_at(OUTCOMES, height, "outcome")
    }

    /// A block's seal (its quorum-signed execution result) is written later than the block. So if the snapshot has the
    /// block but not its seal, the seal is read from the live ledger.
    fn seal(&self, height: Height) -> Option<Seal> {
        let later = || (self.tip() >= Some(height)).then(|| self.store.seal(height)).flatten();
        self.read_at(SEALS, height, "seal").or_else(later)
    }

    fn sealed_tip(&self) -> Height {
        let then = self.store.or_report(self.read_height(SEALED_TIP)).unwrap_or(0);
        self.store.sealed_tip().min(self.tip().unwrap_or(0)).max(then)
    }

    fn floor(&self) -> Height {
        self.store.or_report(self.read_floor())
    }

    fn oldest_receipts(&self) -> Height {
        self.store.or_report(self.read_oldest_receipts())
    }

    fn receipts(&self, height: Height) -> Vec<Receipt> {
        self.store.or_report(self.read_receipts(height, |stored| self.resolve(height, stored)))
    }

    fn expiries(&self, height: Height) -> Vec<(TxId, u64)> {
        self.store.or_report(
            self.read_receipts(height, |stored| Ok((stored.receipt.id, stored.receipt.expires_at_ms))),
        )
    }

    fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)> {
        let location = self.get(TRANSACTIONS, &keys::transaction(self.store.group, id));
        let found = location
            .and_then(|found| found.map_or(Ok(None), |location| self.read_transaction(id, &location)));
        self.store.or_report(found)
    }
}
