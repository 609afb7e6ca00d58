//! Pruning deletes a group's oldest blocks. The floor is the lowest height that is still retained.
//!
//! The history index normally stores no values. It points into the changes of the block that wrote each value, even if
//! the value is still current. Pruning deletes those changes, so it copies each key's newest value below the floor into
//! the index itself.

use super::list_deltas::KeyUpdate;
use super::{
    BLOCKS, CHANGES, FLOOR, HEADERS, HISTORY, LedgerSnapshot, LedgerStore, OLDEST_RECEIPTS, OUTCOMES, PINNED,
    RECEIPTS, SEALED_TIP, SEALS,
};
use crate::error::StorageError;
use crate::formats::PRUNED_LEDGER;
use crate::keys;
use rocksdb::{DBRawIterator, WriteBatch};
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::snapshot::{STATE_WINDOW, pinned_by};
use witan_types::codec::encode;
use witan_types::{Height, Key, Wire as _};

/// Limits on the work of one pruning step. A step deletes whole blocks, and stops once it has reached any limit.
const STEP_BLOCKS: u64 = 1_024;
const STEP_CHANGES: usize = 20_000;
const STEP_BYTES: usize = 4 * 1024 * 1024;

impl LedgerStore {
    /// Raises the floor (the lowest retained height) toward `target` by one bounded, atomic and durable step, and
    /// returns the new floor. The floor never passes the latest sealed block, that is, the latest whose execution
    /// result a quorum has signed. Headers and seals at the heights in `pinned` are kept.
    ///
    /// It may run concurrently with the writer and readers.
    ///
    /// # Errors
    /// If the disk fails or holds damaged data.
    pub fn prune_step(&self, target: Height, pinned: &BTreeSet<Height>) -> Result<Height, StorageError> {
        let _floors = self.trees.lock_floors();
        let sealed = self.read_height(SEALED_TIP)?.unwrap_or(0);
        let target = target.min(sealed);
        let snapshot = self.snapshot();
        let (old, oldest) = (snapshot.read_floor()?, snapshot.read_oldest_receipts()?);
        if target <= old {
            // There is nothing to prune, but still tell the compaction filters below which height they may drop data.
            // This is safe because the stored height is already durable: it was synced when it was written.
            self.instance.floors().set(self.group, snapshot.read_tip()?.map_or(0, |_| oldest));
            return Ok(old);
        }
        let (floor, changed) = snapshot.changed_keys(old, target)?;
        let mut batch = WriteBatch::new();
        // All keys share one iterator, because creating an iterator costs more than the rest of the work for a key.
        let mut versions = snapshot
            .iterate(HISTORY, changed.keys().next_back().map(|last| keys::history_end(self.group, last)));
        for (key, update) in &changed {
            snapshot.collapse_history(&mut batch, &mut versions, (key, update), floor)?;
        }
        let (start, end) = (keys::at_height(self.group, oldest), keys::at_height(self.group, floor));
        for family in [BLOCKS, CHANGES, RECEIPTS, OUTCOMES] {
            batch.delete_range_cf(self.instance.family(family), &start, &end);
        }
        // Some state records pin a seal (a block's quorum-signed execution result), which exempts the seal from
        // pruning. A snapshot exported at height `sealed` needs all seals that were pinned at that height. So keep
        // those seals too, even if a later block has unpinned them.
        let released = snapshot.replaced_records(sealed)?;
        let released = released.iter().filter_map(|(key, entry)| pinned_by(key, entry.as_ref()?));
        let pinned: BTreeSet<Height> = released.chain(pinned.iter().copied()).collect();
        let (kept, deleted): (Vec<Height>, Vec<Height>) =
            self.read_pinned()?.into_iter().chain(oldest..floor).partition(|height| pinned.contains(height));
        for key in deleted.into_iter().map(|height| keys::at_height(self.group, height)) {
            batch.delete_cf(self.instance.family(HEADERS), &key);
            batch.delete_cf(self.instance.family(SEALS), &key);
        }
        batch.put(self.meta_key(PINNED), encode(&kept));
        batch.put(self.meta_key(FLOOR), floor.to_be_bytes());
        if oldest < old {
            batch.delete(self.meta_key(OLDEST_RECEIPTS));
        }
        for height in old.max(snapshot.read_tip()?.unwrap_or(0).saturating_sub(STATE_WINDOW))..floor {
            self.delete_undo(&mut batch, height)?;
        }
        self.instance.require_format(&mut batch, PRUNED_LEDGER)?;
        // Write first and sync afterwards, because a synced write would stall block writes during the fsync.
        self.instance.write(batch, false)?;
        self.instance.sync()?;
        self.instance.floors().set(self.group, floor);
        Ok(floor)
    }

    fn read_pinned(&self) -> Result<Vec<Height>, StorageError> {
        let Some(bytes) = self.instance.get("default", &self.meta_key(PINNED))? else {
            return Ok(Vec::new());
        };
        borsh::from_slice(&bytes).map_err(|_| self.instance.malformed("list of pinned heights"))
    }
}

impl LedgerSnapshot<'_> {
    /// Returns the floor that the next pruning step reaches, and the keys changed by the blocks that the step deletes.
    /// Each key comes with its last encoded [`KeyUpdate`] in those blocks.
    fn changed_keys(
        &self,
        old: Height,
        target: Height,
    ) -> Result<(Height, BTreeMap<Key, Vec<u8>>), StorageError> {
        let (mut floor, mut changed, mut changes, mut bytes) = (old, BTreeMap::new(), 0, 0);
        while floor < target.min(old.saturating_add(STEP_BLOCKS))
            && changes < STEP_CHANGES
            && bytes < STEP_BYTES
        {
            self.visit_changed_keys(floor, |key, update| {
                changes += 1;
                bytes += key.0.len() + update.len();
                changed.insert(key, update.to_vec());
            })?;
            floor += 1;
        }
        Ok((floor, changed))
    }

    /// Deletes all but the newest of a key's versions below height `floor`. The newest version's block is being pruned,
    /// so its entry is copied into the history index. If that version is a deletion, it is removed too.
    fn collapse_history(
        &self,
        batch: &mut WriteBatch,
        versions: &mut DBRawIterator<'_>,
        (key, update): (&Key, &[u8]),
        floor: Height,
    ) -> Result<(), StorageError> {
        let (instance, group) = (&self.store.instance, self.store.group);
        let (history, end) = (instance.family(HISTORY), keys::history_end(group, key));
        versions.seek(keys::history(group, key, floor.saturating_sub(1)));
        let mut update =
            Some(borsh::from_slice::<KeyUpdate>(update).map_err(|_| instance.malformed("change"))?);
        while let Some((version, value)) = versions.item().filter(|(version, _)| *version < end.as_slice()) {
            let entry = match update.take() {
                Some(KeyUpdate::Full(entry)) => Some(entry),
                Some(KeyUpdate::Delta(_)) => self.read_version(version, value)?.1,
                Some(KeyUpdate::Deleted) | None => None,
            };
            match entry {
                Some(entry) => batch.put_cf(history, version, entry.encode()),
                None => batch.delete_cf(history, version),
            }
            // The index normally stores only an entry's location, so a longer value must be an entry that earlier
            // pruning copied into the index. Such a copy is always the key's oldest version. Stop here, because
            // advancing would scan the tombstones of versions pruned earlier.
            if value.len() > super::items::ItemLocation::BYTES {
                return Ok(());
            }
            versions.next();
        }
        instance.finish(versions)
    }
}
