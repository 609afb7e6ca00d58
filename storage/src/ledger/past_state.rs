//! Reconstructs the whole state at a recent height, so that it can be exported as a snapshot.
//!
//! User keys are read from the history index. Reserved keys (the ledger's internal records) are not in that index, so a
//! block that changes them writes an undo record with their previous entries. The undo record is deleted
//! [`STATE_WINDOW`] blocks later.

use super::{LedgerSnapshot, LedgerStore, STATE, compress};
use crate::error::StorageError;
use crate::keys;
use rocksdb::WriteBatch;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use witan_ledger::Entry;
use witan_ledger::snapshot::STATE_WINDOW;
use witan_types::codec::encode;
use witan_types::{Height, Key};

impl LedgerStore {
    /// Adds a block's undo record to the batch. The record holds the previous entry of each reserved (ledger-internal)
    /// key that the block changes. Also deletes the undo record at `height - STATE_WINDOW`.
    pub(super) fn put_undo(
        &self,
        batch: &mut WriteBatch,
        height: Height,
        changes: &[(Key, Option<Entry>)],
    ) -> Result<(), StorageError> {
        let (state, mut undo) = (self.instance.family(STATE), Vec::new());
        for (key, _) in changes.iter().take_while(|(key, _)| key.is_reserved() && height > 0) {
            undo.push((
                key,
                self.instance.get(STATE, &keys::state(self.group, key))?.map(|entry| entry.to_vec()),
            ));
        }
        if !undo.is_empty() {
            batch.put_cf(state, keys::undo(self.group, height), compress(&encode(&undo)));
        }
        height.checked_sub(STATE_WINDOW).map_or(Ok(()), |expired| self.delete_undo(batch, expired))
    }

    /// Deletes an undo record if it exists. Most blocks have none, and a tombstone costs more than the lookup.
    pub(super) fn delete_undo(&self, batch: &mut WriteBatch, height: Height) -> Result<(), StorageError> {
        let key = keys::undo(self.group, height);
        if self.instance.get(STATE, &key)?.is_some() {
            batch.delete_cf(self.instance.family(STATE), key);
        }
        Ok(())
    }
}

impl LedgerSnapshot<'_> {
    /// Returns a function that reads reserved keys (the ledger's internal records) as they were after the block at
    /// `height`. That block must be among the last [`STATE_WINDOW`] blocks.
    pub fn records_at(&self, height: Height) -> impl Fn(&Key) -> Option<Entry> {
        let replaced = self.store.or_report(self.replaced_records(height));
        move |key| replaced.get(key).cloned().unwrap_or_else(|| self.store.or_report(self.read_entry(key)))
    }

    /// For each reserved key that changed after `height`, the entry that it had at `height`.
    pub(super) fn replaced_records(
        &self,
        height: Height,
    ) -> Result<BTreeMap<Key, Option<Entry>>, StorageError> {
        let mut replaced = BTreeMap::new();
        for later in (height.saturating_add(1)..=self.read_tip()?.unwrap_or(0)).rev() {
            let Some(stored) = self.get(STATE, &keys::undo(self.store.group, later))? else { continue };
            let undo: Vec<(Key, Option<Vec<u8>>)> = borsh::from_slice(&self.store.decompress(&stored)?)
                .map_err(|_| self.store.instance.malformed("undo record"))?;
            for (key, entry) in undo {
                replaced.insert(key, entry.map(|bytes| self.store.decode("entry", &bytes)).transpose()?);
            }
        }
        Ok(replaced)
    }

    pub(super) fn try_visit_state_at(
        &self,
        height: Height,
        visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Result<bool, StorageError> {
        let Some(tip) = self.read_tip()? else { return Ok(false) };
        if !(self.read_floor()?.max(tip.saturating_sub(STATE_WINDOW))..=tip).contains(&height) {
            return Ok(false);
        }
        let (records, mut changed) = (self.replaced_records(height)?, BTreeSet::new());
        for later in height.saturating_add(1)..=tip {
            self.visit_changed_keys(later, |key, _| changed.extend([key]))?;
        }
        let mut flow = ControlFlow::Continue(());
        self.visit(keys::group_start(self.store.group), &mut |key, entry| {
            if !records.contains_key(&key) && !changed.contains(&key) {
                flow = visit(key, entry);
            }
            flow
        })?;
        let older = changed.into_iter().map(|key| self.read_entry_at(&key, height).map(|entry| (key, entry)));
        for pair in records.into_iter().map(Ok).chain(older) {
            match pair? {
                _ if flow.is_break() => break,
                (key, Some(entry)) => flow = visit(key, entry),
                (_, None) => {}
            }
        }
        Ok(true)
    }
}
