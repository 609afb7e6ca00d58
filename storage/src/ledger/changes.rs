//! What blocks changed: each value once, in the order of the blocks, with an index by key and height beside it, from which the
//! history of a key and the state at a height are read.

use super::items::Place;
use super::list_deltas::{Held, Longer};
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

/// An item of a block's changes.
#[derive(BorshSerialize, BorshDeserialize)]
struct Change {
    key: Key,
    held: Held,
}

impl Wire for Change {
    const MAX_BYTES: usize = 4 + MAX_KEY_BYTES + 1 + Entry::MAX_BYTES;
}

impl LedgerStore {
    /// Returns whether the state refers to any of the changes.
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
            let before_held = item.len();
            // An option is encoded as what is held: a byte that says whether there is an entry, and the entry.
            encode_onto(entry, &mut item);
            let state_key = buffer.state(self.group, key);
            let encoded = item.get(before_held.saturating_add(1)..).unwrap_or_default();
            let (size, is_shared) =
                (encoded.len(), !key.is_reserved() && shared_bytes(entry.as_ref()).is_some());
            match entry {
                Some(_) if is_shared => shares_values = true,
                Some(_) => batch.put_cf(state, state_key, encoded),
                None => batch.delete_cf(state, state_key),
            }
            if !key.is_reserved() {
                if let Some(longer) = entry.as_ref().and_then(|entry| self.what_came(key, entry)) {
                    item.truncate(before_held);
                    encode_onto(&Held::Longer(longer), &mut item);
                }
                let place = items.push(batch, &item).encode();
                if is_shared {
                    batch.put_cf(state, state_key, EntryReference { height, place, size }.encode());
                }
                batch.put_cf(history, buffer.history(self.group, key, height), place);
            }
        }
        items.finish(batch);
        shares_values
    }

    /// Calls `visit` for every key of users that the block at `height` changed, ascending, with its entry since, none if
    /// it is gone, until it breaks.
    pub fn visit_changes(&self, height: Height, visit: impl FnMut(Key, Option<Entry>) -> ControlFlow<()>) {
        self.or_report(self.snapshot().try_visit_changes(height, visit));
    }

    /// The entry of a key as it was after the block at `height`. Above the tip that is the newest entry. Below the
    /// floor the result is meaningless, so a reader of old heights checks the floor afterwards.
    pub fn entry_at(&self, key: &Key, height: Height) -> Option<Entry> {
        self.or_report(self.snapshot().read_entry_at(key, height))
    }

    /// Calls `visit` for every version of a key that a block up to `from` wrote, newest first, with the block's height, until
    /// it breaks: none where it was deleted.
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

    /// Calls `visit` for every key in `range` with its entry as it was after the block at `at`, ascending, until it
    /// breaks: for who bounds a page by its bytes.
    ///
    /// Keys that had been deleted by then, or are written only later, are passed over in silence, and there may be any number
    /// of them. So each place of the history that is looked at, at most three a key, takes one of `steps`. Where they ran out
    /// the next key is returned, and with 2 steps or more that is a later one than the first of `range`.
    pub fn visit_at(
        &self,
        range: impl RangeBounds<Key>,
        at: Height,
        steps: &mut usize,
        visit: impl FnMut(Key, Entry) -> ControlFlow<()>,
    ) -> Option<Key> {
        self.or_report(self.snapshot().try_visit_at(range, at, steps, visit))
    }

    /// Like [`LedgerStore::visit_at`], in descending order. Each key takes three of `steps`.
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
            let Change { key, held } = self.store.decode("change", item)?;
            let entry = self.whole(&key, height, held)?;
            Ok(visit(key, entry))
        })
    }

    /// Calls `visit` with each key that a block changed and the encoding of what it [held](Held).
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

    /// Calls `visit` for every key of users with its entry at the tip according to the history index, in ascending order.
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
            Some((version, place)) => self.read_version(version, place).map(|(_, entry)| entry),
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
        while let Some((version, place)) = iterator.item() {
            let (height, entry) = self.read_version(version, place)?;
            if visit(height, entry).is_break() {
                return Ok(());
            }
            iterator.next();
        }
        self.store.instance.finish(&iterator)
    }

    /// Follows an entry of the history: the height of the block, and what the key held after it.
    pub(super) fn read_version(
        &self,
        version: &[u8],
        place: &[u8],
    ) -> Result<(Height, Option<Entry>), StorageError> {
        let (key, height, held) = self.read_held(version, place)?;
        Ok((height, self.whole(&key, height, held)?))
    }

    fn read_held(&self, version: &[u8], place: &[u8]) -> Result<(Key, Height, Held), StorageError> {
        let (key, height) = self.store.decode_history(version)?;
        // An entry is longer than a place, because it includes its version.
        let Some(place) = Place::decode(place) else {
            return Ok((key, height, Held::Whole(self.store.decode("entry", place)?)));
        };
        let change: Change =
            self.read_item(CHANGES, height, place, |item| self.store.decode("change", item))?;
        if change.key != key {
            return Err(self.store.instance.corrupt(format!(
                "the history index for {key:?} in block {height} points to a different key"
            )));
        }
        Ok((key, height, change.held))
    }

    /// The entry that a block left under a key: of a list that grew, from the versions before too.
    fn whole(&self, key: &Key, height: Height, held: Held) -> Result<Option<Entry>, StorageError> {
        let mut came = match held {
            Held::Gone => return Ok(None),
            Held::Whole(entry) => return Ok(Some(entry)),
            Held::Longer(longer) => vec![longer],
        };
        let mut iterator = self.iterate(HISTORY, Some(keys::history_end(self.store.group, key)));
        iterator.seek(keys::history(self.store.group, key, height.saturating_sub(1)));
        while let Some((version, place)) = iterator.item() {
            match self.read_held(version, place)?.2 {
                Held::Longer(longer) => came.push(longer),
                Held::Gone => break,
                Held::Whole(entry) => {
                    let Some(entry) = Longer::put_together(entry.value, came) else { break };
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
        // A bound lies between two keys' versions, and is never stored itself.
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
        while let Some((version, place)) = iterator.item() {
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
                if let (_, Some(entry)) = self.read_version(version, place)?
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
