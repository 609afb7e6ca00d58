//! Rolls a ledger back to an earlier height. This is needed when operators force a group into a new epoch that discards
//! its newest blocks. A block cannot be discarded once it is sealed, that is, once the ledger holds a quorum-signed
//! execution result for it.

use super::{
    ACCOUNTS, BLOCKS, CHANGES, HEADERS, HISTORY, LedgerSnapshot, LedgerStore, OUTCOMES, RECEIPTS, SEALED_TIP,
    STATE, TIP, TRANSACTIONS, UNINDEXED,
};
use crate::error::StorageError;
use crate::keys;
use rocksdb::WriteBatch;
use witan_ledger::Entry;
use witan_ledger::snapshot::STATE_WINDOW;
use witan_types::{Height, Key, Wire as _};

impl LedgerStore {
    /// Atomically and durably deletes the blocks above `height`, and restores the state as it was at `height`. Nothing
    /// else may write to the group's ledger during the call.
    ///
    /// # Errors
    /// [`StorageError::OutOfOrder`] if this would delete a sealed block or more than [`STATE_WINDOW`] blocks; otherwise
    /// if the disk fails.
    pub fn rewind(&self, height: Height) -> Result<(), StorageError> {
        let _floors = self.trees.lock_floors();
        let snapshot = self.snapshot();
        let (tip, sealed) = (snapshot.read_tip()?.unwrap_or(0), self.read_height(SEALED_TIP)?.unwrap_or(0));
        let lowest = sealed.max(tip.saturating_sub(STATE_WINDOW));
        if height < lowest {
            return Err(StorageError::OutOfOrder { group: self.group, expected: lowest, got: height });
        }
        let mut batch = WriteBatch::new();
        for (key, entry) in snapshot.replaced_records(height)? {
            self.put_entry(&mut batch, &key, entry);
        }
        for dropped in height.saturating_add(1)..=tip {
            snapshot.undo_block(&mut batch, dropped, height)?;
        }
        snapshot.unlist_above(&mut batch, height)?;
        let [start, end] =
            [height, tip.max(height)].map(|last| keys::at_height(self.group, last.saturating_add(1)));
        for family in [BLOCKS, CHANGES, RECEIPTS, OUTCOMES, HEADERS] {
            batch.delete_range_cf(self.instance.family(family), &start, &end);
        }
        batch.put(self.meta_key(TIP), height.min(tip).to_be_bytes());
        if snapshot.read_height(UNINDEXED)? > Some(height) {
            batch.put(self.meta_key(UNINDEXED), height.to_be_bytes());
        }
        let pages = self.pages()?;
        if pages.saved_height() > Some(height) {
            pages.discard()?;
        }
        self.instance.write(batch, true)
    }

    fn put_entry(&self, batch: &mut WriteBatch, key: &Key, entry: Option<Entry>) {
        let (state, key) = (self.instance.family(STATE), keys::state(self.group, key));
        match entry {
            Some(entry) => batch.put_cf(state, key, entry.encode()),
            None => batch.delete_cf(state, key),
        }
    }
}

impl LedgerSnapshot<'_> {
    /// Removes the block at height `dropped` from the indexes. Each key that the block changed gets back the entry that
    /// it had at height `kept`.
    fn undo_block(&self, batch: &mut WriteBatch, dropped: Height, kept: Height) -> Result<(), StorageError> {
        let (store, mut changed) = (self.store, Vec::new());
        self.visit_changed_keys(dropped, |key, _| changed.push(key))?;
        for key in changed {
            batch.delete_cf(store.instance.family(HISTORY), keys::history(store.group, &key, dropped));
            store.put_entry(batch, &key, self.read_entry_at(&key, kept)?);
        }
        for id in self.read_receipts(dropped, |stored| Ok(stored.receipt.id))? {
            batch.delete_cf(store.instance.family(TRANSACTIONS), keys::transaction(store.group, &id));
        }
        store.delete_undo(batch, dropped)
    }

    /// Deletes the account index entries of the blocks above `height`. Stored receipts do not name their recipients, so
    /// the entries can be found only by scanning the group's whole index.
    fn unlist_above(&self, batch: &mut WriteBatch, height: Height) -> Result<(), StorageError> {
        let mut iterator = self.iterate(ACCOUNTS, keys::group_end(self.store.group));
        iterator.seek(keys::group_start(self.store.group));
        while let Some(key) = iterator.key() {
            if keys::decode_account_index(key) > Some(height) {
                batch.delete_cf(self.store.instance.family(ACCOUNTS), key);
            }
            iterator.next();
        }
        self.store.instance.finish(&iterator)
    }
}
