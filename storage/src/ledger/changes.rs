//! The state changes of each block. Values are stored once, in block order. The history index maps a key and height to
//! its change, and serves reads of a key's versions and of past states.

use super::items::ItemLocation;
use super::list_deltas::{KeyUpdate, ListDelta};
use super::shared_values::{EntryReference, shared_bytes};
use super::{CHANGES, HISTORY, LedgerSnapshot, LedgerStore, STATE};
use crate::error::StorageError;
use crate::keys;
use borsh::{BorshDeserialize, BorshSerialize};
use rocksdb::WriteBatch;
use std::ops::{Bound, ControlFlow, RangeBounds};
use witan_ledger::Entry;
use witan_types::codec::encode_onto;
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{Height, Key, Wire};

/// The stored form of one state change in a block.
#[derive(BorshSerialize, BorshDeserialize)]
struct Change {
    key: Key,
    update: KeyUpdate,
}

impl Wire for Change {
    const MAX_BYTES: usize = 4 + MAX_KEY_BYTES + 1 + Entry::MAX_BYTES;
}

impl LedgerStore {
    /// Adds a block's changes, state writes and history entries to the batch. Returns whether any value is large enough
    /// to be stored by reference (see `shared_values.rs`).
    pub(super) fn put_changes(
        &self,
        batch: &mut WriteBatch,
        height: Height,
        changes: &[(Key, Option<Entry>)],
    ) -> bool {
        let mut shares_values = false;
        let (state, history) = (self.instance.family(STATE), self.instance.family(HISTORY));
        let (mut items, mut item) = (self.items(CHANGES, height), Vec::new());
        let mut buffer = keys::Buffer::default();
        for (key, entry) in changes {
            item.clear();
            encode_onto(key, &mut item);
            let key_bytes = item.len();
            // An `Option<Entry>` has the same encoding as a `KeyUpdate`: a presence byte, then the entry.
            encode_onto(entry, &mut item);
            let state_key = buffer.state(self.group, key);
            let encoded = item.get(key_bytes.saturating_add(1)..).unwrap_or_default();
            let (size, is_shared) =
                (encoded.len(), !key.is_reserved() && shared_bytes(entry.as_ref()).is_some());
            match entry {
                Some(_) if is_shared => shares_values = true,
                Some(_) => batch.put_cf(state, state_key, encoded),
                None => batch.delete_cf(state, state_key),
            }
            if !key.is_reserved() {
                if let Some(delta) = entry.as_ref().and_then(|entry| self.list_delta(key, entry)) {
                    item.truncate(key_bytes);
                    encode_onto(&KeyUpdate::Delta(delta), &mut item);
                }
                let location = items.push(batch, &item).encode();
                if is_shared {
                    batch.put_cf(state, state_key, EntryReference { height, location, size }.encode());
                }
                batch.put_cf(history, buffer.history(self.group, key, height), location);
            }
        }
        items.finish(batch);
        shares_values
    }

    /// Calls `visit` for each user key that the block at `height` changed, in ascending order, until `visit` breaks.
    /// `visit` also receives the key's new entry, or `None` for a deletion.
    pub fn visit_changes(&self, height: Height, visit: impl FnMut(Key, Option<Entry>) -> ControlFlow<()>) {
        self.or_report(self.snapshot().try_visit_changes(height, visit));
    }

    /// A key's entry after the block at `height`, or its newest entry if `height` is above the tip. The result is
    /// meaningless below the floor (the lowest unpruned height). Pruning runs concurrently, so callers that read old
    /// heights must check the floor after the read.
    pub fn entry_at(&self, key: &Key, height: Height) -> Option<Entry> {
        self.or_report(self.snapshot().read_entry_at(key, height))
    }

    /// Calls `visit` with the height and entry of each version of a key at or below `from`, newest first, until `visit`
    /// breaks. The entry is `None` for a deletion.
    pub fn visit_versions(
        &self,
        key: &Key,
        from: Height,
        visit: impl FnMut(Height, Option<Entry>) -> ControlFlow<()>,
    ) {
        self.or_report(self.snapshot().try_visit_versions(key, from, visit));
    }

    fn decode_history(&self, version: &[u8]) -> Result<(Key, Height), StorageError> {
        keys::decode_history(version).ok_or_else(|| self.instance.malformed("history key"))
    }

    /// Calls `visit` with each key in `range` and the entry that the key had after the block at height `at`. Keys are
    /// visited in ascending order until `visit` breaks, which lets a caller limit a page by its size in bytes.
    ///
    /// The scan may have to pass over any number of keys that did not exist at that height, so it has a work budget,
    /// `steps`. Examining a row of the history index costs one step, and a key needs at most three steps. If the budget
    /// runs out, returns the key at which to resume. A budget of 2 or more always advances past the first key.
    pub fn visit_at(
        &self,
        range: impl RangeBounds<Key>,
        at: Height,
        steps: &mut usize,
        visit: impl FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Option<Key> {
        self.or_report(self.snapshot().try_visit_at(range, at, steps, visit))
    }

    /// Like [`LedgerStore::visit_at`], but in descending key order. Each key examined subtracts 3 from the work budget
    /// `steps`.
    pub fn visit_back_at(
        &self,
        range: impl RangeBounds<Key>,
        at: Height,
        steps: &mut usize,
        visit: impl FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Option<Key> {
        self.or_report(self.snapshot().try_visit_back_at(range, at, steps, visit))
    }
}

impl LedgerSnapshot<'_> {
    pub(super) fn try_visit_changes(
        &self,
        height: Height,
        mut visit: impl FnMut(Key, Option<Entry>) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        self.visit_items(CHANGES, height, |item| {
            let Change { key, update } = self.store.decode("change", item)?;
            let entry = self.resolve_update(&key, height, update)?;
            Ok(visit(key, entry))
        })
    }

    /// Calls `visit` with each key that a block changed, and its encoded [`KeyUpdate`].
    pub(super) fn visit_changed_keys(
        &self,
        height: Height,
        mut visit: impl FnMut(Key, &[u8]),
    ) -> Result<(), StorageError> {
        self.visit_items(CHANGES, height, |mut item| {
            let key = Key::deserialize(&mut item).map_err(|_| self.store.instance.malformed("change"))?;
            visit(key, item);
            Ok(ControlFlow::Continue(()))
        })
    }

    /// Calls `visit` for each user key in ascending order, with its newest entry according to the history index.
    pub fn visit_indexed(&self, mut visit: impl FnMut(Key, Entry)) {
        let visit = |key, entry| {
            visit(key, entry);
            ControlFlow::Continue(())
        };
        self.store.or_report(self.try_visit_at(.., Height::MAX, &mut { usize::MAX }, visit));
    }

    pub(super) fn read_entry_at(&self, key: &Key, height: Height) -> Result<Option<Entry>, StorageError> {
        let mut iterator = self.iterate(HISTORY, Some(keys::history_end(self.store.group, key)));
        iterator.seek(keys::history(self.store.group, key, height));
        match iterator.item() {
            Some((version, location)) => self.read_version(version, location).map(|(_, entry)| entry),
            None => self.store.instance.finish(&iterator).map(|()| None),
        }
    }

    fn try_visit_versions(
        &self,
        key: &Key,
        from: Height,
        mut visit: impl FnMut(Height, Option<Entry>) -> ControlFlow<()>,
    ) -> Result<(), StorageError> {
        let mut iterator = self.iterate(HISTORY, Some(keys::history_end(self.store.group, key)));
        iterator.seek(keys::history(self.store.group, key, from));
        while let Some((version, location)) = iterator.item() {
            let (height, entry) = self.read_version(version, location)?;
            if visit(height, entry).is_break() {
                return Ok(());
            }
            iterator.next();
        }
        self.store.instance.finish(&iterator)
    }

    /// Reads one version of a state key, given the key (`version`) and value (`location`) of a row in the history
    /// index. Returns the height of the change and the resulting entry, which is `None` for a deletion.
    pub(super) fn read_version(
        &self,
        version: &[u8],
        location: &[u8],
    ) -> Result<(Height, Option<Entry>), StorageError> {
        let (key, height, update) = self.read_update(version, location)?;
        Ok((height, self.resolve_update(&key, height, update)?))
    }

    fn read_update(&self, version: &[u8], location: &[u8]) -> Result<(Key, Height, KeyUpdate), StorageError> {
        let (key, height) = self.store.decode_history(version)?;
        // The history index stores either the location of a change or the entry itself. The two differ in length: an
        // encoded entry includes its version, so it is always longer than a location.
        let Some(location) = ItemLocation::decode(location) else {
            return Ok((key, height, KeyUpdate::Full(self.store.decode("entry", location)?)));
        };
        let change: Change =
            self.read_item(CHANGES, height, location, |item| self.store.decode("change", item))?;
        if change.key != key {
            return Err(self.store.instance.corrupt(format!(
                "the history index for {key:?} in block {height} points to a different key"
            )));
        }
        Ok((key, height, change.update))
    }

    /// Returns a key's entry after an update. A list delta is combined with the list's earlier versions.
    fn resolve_update(
        &self,
        key: &Key,
        height: Height,
        update: KeyUpdate,
    ) -> Result<Option<Entry>, StorageError> {
        let mut deltas = match update {
            KeyUpdate::Deleted => return Ok(None),
            KeyUpdate::Full(entry) => return Ok(Some(entry)),
            KeyUpdate::Delta(delta) => vec![delta],
        };
        let mut iterator = self.iterate(HISTORY, Some(keys::history_end(self.store.group, key)));
        iterator.seek(keys::history(self.store.group, key, height.saturating_sub(1)));
        while let Some((version, location)) = iterator.item() {
            match self.read_update(version, location)?.2 {
                KeyUpdate::Delta(delta) => deltas.push(delta),
                KeyUpdate::Deleted => break,
                KeyUpdate::Full(entry) => {
                    let Some(entry) = ListDelta::apply_all(entry.value, deltas) else { break };
                    return Ok(Some(entry));
                }
            }
            iterator.next();
        }
        self.store.instance.finish(&iterator)?;
        Err(self
            .store
            .instance
            .corrupt(format!("the start of the list under {key:?} in block {height} is missing")))
    }

    fn try_visit_back_at(
        &self,
        range: impl RangeBounds<Key>,
        at: Height,
        steps: &mut usize,
        mut visit: impl FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Result<Option<Key>, StorageError> {
        let group = self.store.group;
        let mut iterator = self.iterate_back(HISTORY, keys::scan_start(group, range.start_bound()));
        // `end` is exclusive, while `seek_for_prev` includes its target. The difference does not matter, because `end`
        // never equals a stored key.
        match keys::scan_end(group, range.end_bound()) {
            Some(end) => iterator.seek_for_prev(end),
            None => iterator.seek_to_last(),
        }
        while let Some(oldest) = iterator.key() {
            let (key, _) = self.store.decode_history(oldest)?;
            if *steps == 0 {
                return Ok(Some(key));
            }
            *steps = steps.saturating_sub(3);
            iterator.seek_for_prev(keys::scan_start(group, Bound::Included(&key)));
            if self.read_entry_at(&key, at)?.is_some_and(|entry| visit(key, entry).is_break()) {
                return Ok(None);
            }
        }
        self.store.instance.finish(&iterator).map(|()| None)
    }

    fn try_visit_at(
        &self,
        range: impl RangeBounds<Key>,
        at: Height,
        steps: &mut usize,
        mut visit: impl FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Result<Option<Key>, StorageError> {
        let mut iterator = self.iterate(HISTORY, keys::scan_end(self.store.group, range.end_bound()));
        iterator.seek(keys::scan_start(self.store.group, range.start_bound()));
        let mut done: Option<Key> = None;
        while let Some((version, location)) = iterator.item() {
            let (key, height) = self.store.decode_history(version)?;
            let is_done = done.as_ref() == Some(&key);
            if *steps == 0 && !is_done {
                return Ok(Some(key));
            }
            *steps = steps.saturating_sub(1);
            if is_done {
                iterator.seek(keys::history_end(self.store.group, &key));
            } else if height > at {
                iterator.seek(keys::history(self.store.group, &key, at));
            } else {
                if let (_, Some(entry)) = self.read_version(version, location)?
                    && visit(key.clone(), entry).is_break()
                {
                    return Ok(None);
                }
                done = Some(key);
                iterator.next();
            }
        }
        self.store.instance.finish(&iterator).map(|()| None)
    }
}

#[cfg(test)]
mod tests;
