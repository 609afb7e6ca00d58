//! The implementation of [`Store`], through which the I/O-free crates read the ledger.

use super::shared_values::EntryReference;
use super::{FLOOR, LedgerStore, OUTCOMES, SEALED_TIP, SEALS, STATE, TIP, TRANSACTIONS};
use crate::error::StorageError;
use crate::keys;
use std::ops::ControlFlow;
use std::sync::Arc;
use witan_ledger::{Entry, Paging, Receipt, ScanVisitor, Store};
use witan_types::{Block, Header, Height, Key, Outcome, Seal, TxId, Wire};

impl LedgerStore {
    fn read<T: Wire>(&self, family: &str, key: &[u8], what: &str) -> Result<Option<T>, StorageError> {
        let bytes = self.instance.get(family, key)?;
        bytes.map(|bytes| self.decode(what, &bytes)).transpose()
    }

    fn read_at<T: Wire>(&self, family: &str, height: Height, what: &str) -> Option<T> {
        self.or_report(self.read(family, &keys::at_height(self.group, height), what))
    }

    fn read_entry(&self, key: &Key) -> Result<Option<Entry>, StorageError> {
        let stored = self.instance.get(STATE, &keys::state(self.group, key))?;
        stored.map_or(Ok(None), |stored| self.latest_entry(key, &stored))
    }

    fn read_transaction(&self, id: &TxId) -> Result<Option<(Height, Receipt)>, StorageError> {
        // Most lookups find nothing, so take a RocksDB snapshot only after the index has returned a location.
        let location = self.instance.get(TRANSACTIONS, &keys::transaction(self.group, id))?;
        location.map_or(Ok(None), |location| self.snapshot().read_transaction(id, &location))
    }

    fn try_scan(&self, from: &Key, visit: ScanVisitor<'_>) -> Result<(), StorageError> {
        let mut iterator = self.instance.iterate(STATE, keys::group_end(self.group));
        iterator.seek(keys::state(self.group, from));
        while let Some((key, entry)) = iterator.item() {
            let key = keys::decode_state(key).ok_or_else(|| self.instance.malformed("state key"))?;
            let flow = match EntryReference::decode(entry) {
                Some(reference) => visit(&key, reference.size, &|| None),
                None => visit(&key, entry.len(), &|| self.or_report(self.decode("entry", entry).map(Some))),
            };
            if flow.is_break() {
                return Ok(());
            }
            iterator.next();
        }
        self.instance.finish(&iterator)
    }

    fn try_visit_reserved(
        &self,
        from: &Key,
        visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let mut iterator = self.instance.iterate(STATE, keys::group_end(self.group));
        iterator.seek(keys::state(self.group, from));
        while let Some((key, value)) = iterator.item() {
            let key = keys::decode_state(key).ok_or_else(|| self.instance.malformed("state key"))?;
            if !key.is_reserved() || visit(key, self.decode("entry", value)?).is_break() {
                return Ok(());
            }
            iterator.next();
        }
        self.instance.finish(&iterator)
    }
}

impl Store for LedgerStore {
    fn tip(&self) -> Option<Height> {
        self.or_report(self.read_height(TIP))
    }

    fn entry(&self, key: &Key) -> Option<Entry> {
        self.or_report(self.read_entry(key))
    }

    fn visit_entries(&self, visit: &mut dyn FnMut(Key, Entry)) {
        self.snapshot().visit_entries(visit);
    }

    fn visit_reserved(&self, from: &Key, visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) {
        self.or_report(self.try_visit_reserved(from, visit));
    }

    fn visit_keys(&self, from: &Key, visit: &mut dyn FnMut(&Key, usize) -> ControlFlow<()>) {
        self.scan(from, &mut |key, size, _| visit(key, size));
    }

    fn scan(&self, from: &Key, visit: ScanVisitor<'_>) {
        self.or_report(self.try_scan(from, visit));
    }

    fn block(&self, height: Height) -> Option<Arc<Block>> {
        self.snapshot().block(height)
    }

    fn block_header(&self, height: Height) -> Option<Header> {
        self.header(height)
    }

    fn outcome(&self, height: Height) -> Option<Outcome> {
        self.read_at(OUTCOMES, height, "outcome")
    }

    fn seal(&self, height: Height) -> Option<Seal> {
        self.read_at(SEALS, height, "seal")
    }

    fn sealed_tip(&self) -> Height {
        self.or_report(self.read_height(SEALED_TIP)).unwrap_or(0)
    }

    fn floor(&self) -> Height {
        self.or_report(self.read_height(FLOOR)).unwrap_or(0)
    }

    fn receipts(&self, height: Height) -> Vec<Receipt> {
        self.snapshot().receipts(height)
    }

    fn expiries(&self, height: Height) -> Vec<(TxId, u64)> {
        self.snapshot().expiries(height)
    }

    fn oldest_receipts(&self) -> Height {
        self.snapshot().oldest_receipts()
    }

    fn visit_state_at(&self, height: Height, visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) -> bool {
        self.snapshot().visit_state_at(height, visit)
    }

    fn visit_block_changes(&self, height: Height, visit: &mut dyn FnMut(Key, Option<Entry>)) -> bool {
        self.snapshot().visit_block_changes(height, visit)
    }

    fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)> {
        self.or_report(self.read_transaction(id))
    }

    fn paging(&self) -> Option<Paging> {
        self.or_report(self.active_pages().map(|pages| Some(self.trees.paging(pages))))
    }
}
