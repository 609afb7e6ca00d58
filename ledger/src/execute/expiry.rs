//! The removal of expired keys.
//!
//! Execution never sees an expired entry. Each block sweeps a bounded number, and a transaction first evicts those among
//! its own keys. An entry that a prepared transaction has locked stays until the decision, and other transactions wait for
//! that. The rules are in docs/protocol.md, "Expiring keys".

use super::group::Group;
use super::pending::PendingBlock;
use crate::model::faults::PlantedFault;
use crate::model::transaction::keys;
use crate::tables::expiry::ExpiryIndex;
use crate::tables::locks::LockTable;
use crate::tables::moves::Moves;
use crate::tables::ownership::Ownership;
use witan_types::{Key, Transaction};

/// The maximum number of expired keys that a block sweeps. Each costs about as much as two puts.
pub const MAX_SWEPT_KEYS: usize = 512;

/// Changes no table: the index follows the block's writes at its end.
pub(super) struct Sweeper<'a> {
    pub(super) group: &'a Group,
    pub(super) expiries: &'a ExpiryIndex,
    pub(super) ownership: &'a Ownership,
    pub(super) moves: &'a Moves,
    pub(super) locks: &'a LockTable,
}

impl Sweeper<'_> {
    /// The keys of a slot that a sweep may remove, by ascending expiry.
    fn sweepable(&self, slot: u16) -> impl Iterator<Item = (u64, &Key)> {
        let is_served =
            self.ownership.owns_slot(slot) && !self.moves.pausing(None).any(|plan| plan.slots.contains(slot));
        self.expiries.queue(slot).take_while(move |_| is_served).filter(|(_, key)| !self.is_pinned(key))
    }

    fn is_pinned(&self, key: &Key) -> bool {
        self.locks.is_locked(key) && !self.group.planted.is(PlantedFault::LockedKeyExpires)
    }

    /// The block time from which a sweep has work; Unix milliseconds.
    pub(super) fn next_due_ms(&self) -> Option<u64> {
        let mut next: Option<u64> = None;
        for (first_ms, slot) in self.expiries.heads() {
            if next.is_some_and(|next_ms| next_ms <= first_ms) {
                break;
            }
            next = self.sweepable(slot).next().map(|(at_ms, _)| at_ms).into_iter().chain(next).min();
        }
        next
    }

    /// Removes expired keys. It runs before the block's first write, while the index is exact.
    pub(super) fn sweep(&self, block: &mut PendingBlock<'_>) {
        let now_ms = block.now_ms;
        let slots = self.expiries.heads().take_while(|(first_ms, _)| *first_ms <= now_ms);
        let expired =
            slots.flat_map(|(_, slot)| self.sweepable(slot).take_while(|(at_ms, _)| *at_ms <= now_ms));
        expired.take(MAX_SWEPT_KEYS).for_each(|(_, key)| block.overlay.install(key, None));
    }

    /// Removes the expired keys that a transaction uses in this shard. They stay removed if it fails.
    ///
    /// # Errors
    /// An expired key that is locked. Sharing that lock would let overlapping readers keep a lease alive for ever.
    pub(super) fn evict(&self, block: &mut PendingBlock<'_>, transaction: &Transaction) -> Result<(), Key> {
        let now_ms = block.now_ms;
        if self.expiries.heads().next().is_none_or(|(first_ms, _)| first_ms > now_ms) {
            return Ok(());
        }
        for key in
            keys(transaction).filter(|key| self.expiries.has_expired(key, now_ms) && self.ownership.owns(key))
        {
            // This block may have replaced or renewed it.
            if block.overlay.entry(&key).is_some_and(|entry| entry.has_expired(now_ms)) {
                if self.is_pinned(&key) {
                    return Err(key.into_owned());
                }
                block.overlay.install(&key, None);
            }
        }
        Ok(())
    }
}
