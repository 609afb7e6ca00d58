//! Keys that expire by block time: their index, and their removal.
//!
//! Execution never sees an expired entry. Each block sweeps a bounded number, and a transaction first evicts those among
//! its own keys. An entry that a prepared transaction has locked stays until the decision, and other transactions wait for
//! that. The rules are in docs/protocol.md, "Expiring keys".

#[cfg(test)]
mod tests;

use crate::configuration::WriteRules;
use crate::execute::{Executor, Part, keys};
use crate::group_state::GroupState;
use crate::records::{Record, Records};
use crate::slots::slot_of;
use crate::two_phase::PlantedFault;
use crate::value::Entry;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_types::action::BUDGET_PROTOCOL;
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{Key, Op, Transaction, Wire, sha256};

/// The maximum number of expired keys that a block sweeps. Each costs about as much as two puts.
pub const MAX_SWEPT_KEYS: usize = 512;
/// A shard that starts a block with this many expiring keys creates no more, because their index is in memory. Only
/// protected prefixes have a reserve.
pub const MAX_EXPIRING_KEYS: usize = 1 << 20;
/// Further expiring keys that all protected prefixes share.
const SHARED_RESERVE: usize = 1 << 18;
/// The expiring keys that a protected prefix can always have, whatever the writers of other prefixes do.
const PREFIX_RESERVE: usize = 1 << 10;

/// The value of [`Record::Expiry`]. It spares a restart the scan of all entries.
#[derive(BorshSerialize, BorshDeserialize)]
pub(crate) struct ExpiryRecord {
    key: Key,
    expires_at_ms: u64,
}

impl Wire for ExpiryRecord {
    const MAX_BYTES: usize = 4 + MAX_KEY_BYTES + 8;
}

/// The record of a key's expiry. Its name holds a hash, because the key may already have the maximum length.
pub(crate) fn record_of(key: &Key) -> Record {
    Record::Expiry(sha256(&[b"witan expiry", &key.0]))
}

/// The expiring keys that a shard stores, as of the previous block.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ExpiryIndex {
    by_key: BTreeMap<Arc<Key>, u64>,
    /// One queue per slot, so that a sweep skips a moving slot without visiting its keys.
    queues: BTreeMap<u16, BTreeSet<(u64, Arc<Key>)>>,
    /// The earliest expiry of each queue, with its slot.
    heads: BTreeSet<(u64, u16)>,
}

impl ExpiryIndex {
    pub(crate) fn restore(&mut self, record: &ExpiryRecord) {
        self.set(&record.key, Some(record.expires_at_ms));
    }

    /// Applies a block's changes of users' keys.
    pub(crate) fn update(&mut self, changes: &[(Key, Option<Entry>)], records: &mut Records) {
        for (key, entry) in changes {
            let expiry = entry.as_ref().and_then(Entry::expires_at_ms);
            if self.by_key.get(key).copied() == expiry {
                continue;
            }
            self.set(key, expiry);
            match expiry {
                Some(expires_at_ms) => {
                    records.put(record_of(key), &ExpiryRecord { key: key.clone(), expires_at_ms })
                }
                None => records.delete(record_of(key)),
            }
        }
    }

    /// Whether a protected prefix may gain keys above [`MAX_EXPIRING_KEYS`].
    fn has_reserve(&self, prefix: &[u8], rules: &WriteRules) -> bool {
        if self.by_key.len() < MAX_EXPIRING_KEYS + SHARED_RESERVE {
            return true;
        }
        // Sorts after every key with this prefix, and before all later ones.
        let end_of = |prefix: &[u8]| Key([prefix, &[u8::MAX; MAX_KEY_BYTES + 1]].concat());
        // A nested prefix has its own writers and reserve, so its range is skipped.
        let (mut ranges, mut from) = (Vec::new(), Key(prefix.to_vec()));
        for nested in rules.0.iter().map(|rule| rule.prefix.as_slice()) {
            if nested.starts_with(prefix) && nested > from.0.as_slice() {
                ranges.push((from, Key(nested.to_vec())));
                from = end_of(nested);
            }
        }
        ranges.push((from, end_of(prefix)));
        let mut own = ranges
            .into_iter()
            .filter(|(from, to)| from < to)
            .flat_map(|(from, to)| self.by_key.range::<Key, _>(from..to));
        own.nth(PREFIX_RESERVE - 1).is_none()
    }

    fn set(&mut self, key: &Key, expiry: Option<u64>) {
        let slot = slot_of(key);
        let mut queue = self.queues.remove(&slot).unwrap_or_default();
        if let Some((first_ms, _)) = queue.first() {
            self.heads.remove(&(*first_ms, slot));
        }
        if let Some((key, old_ms)) = self.by_key.remove_entry(key) {
            queue.remove(&(old_ms, key));
        }
        if let Some(at_ms) = expiry {
            let key = Arc::new(key.clone());
            self.by_key.insert(Arc::clone(&key), at_ms);
            queue.insert((at_ms, key));
        }
        if let Some((first_ms, _)) = queue.first() {
            self.heads.insert((*first_ms, slot));
            self.queues.insert(slot, queue);
        }
    }
}

impl GroupState {
    /// The keys of a slot that a sweep may remove, by ascending expiry.
    fn sweepable(&self, slot: u16) -> impl Iterator<Item = &(u64, Arc<Key>)> {
        let is_served = self.slots.owner_of_slot(slot) == self.me
            && !self.moves.pausing(None).any(|plan| plan.slots.contains(slot));
        let queue = self.expiries.queues.get(&slot).filter(|_| is_served);
        queue.into_iter().flatten().filter(|(_, key)| !self.defers_expiry(key))
    }

    fn defers_expiry(&self, key: &Key) -> bool {
        self.locks.is_locked(key) && !self.planted.is(PlantedFault::LockedKeyExpires)
    }

    /// The block time from which a sweep has work; Unix milliseconds.
    pub(crate) fn next_expiry_ms(&self) -> Option<u64> {
        let mut next: Option<u64> = None;
        for (first_ms, slot) in &self.expiries.heads {
            if next.is_some_and(|next_ms| next_ms <= *first_ms) {
                break;
            }
            next = self.sweepable(*slot).next().map(|(at_ms, _)| *at_ms).into_iter().chain(next).min();
        }
        next
    }

    /// Whether the index has room for the expiring keys that a part creates.
    pub(crate) fn has_room_to_expire(&self, transaction: &Transaction, part: Part) -> bool {
        let known = &self.expiries.by_key;
        if known.len() < MAX_EXPIRING_KEYS {
            return true;
        }
        let created = transaction.ops.iter().filter_map(|op| match op {
            Op::PutExpiring { key, .. } if self.is_in(part, key) && !known.contains_key(key) => Some(key),
            _ => None,
        });
        let prefixes: BTreeSet<_> = created.map(|key| self.access.write_rules.prefix_of(key)).collect();
        let has_reserves = self.epoch.terms.protocol >= BUDGET_PROTOCOL;
        prefixes.into_iter().all(|prefix| {
            has_reserves && prefix.is_some_and(|it| self.expiries.has_reserve(it, &self.access.write_rules))
        })
    }
}

impl Executor<'_> {
    /// Removes expired keys. It runs before the block's first write, while the index is exact.
    pub(crate) fn sweep_expired(&mut self) {
        let (state, now_ms) = (&*self.state, self.now_ms);
        let slots = state.expiries.heads.range(..=(now_ms, u16::MAX));
        let expired =
            slots.flat_map(|(_, slot)| state.sweepable(*slot).take_while(|(at_ms, _)| *at_ms <= now_ms));
        expired.take(MAX_SWEPT_KEYS).for_each(|(_, key)| self.overlay.install(key, None));
    }

    /// Removes the expired keys that a transaction uses in this shard. They stay removed if it fails.
    ///
    /// # Errors
    /// An expired key that is locked. Sharing that lock would let overlapping readers keep a lease alive for ever.
    pub(crate) fn evict_expired(&mut self, transaction: &Transaction) -> Result<(), Key> {
        let (state, now_ms) = (&*self.state, self.now_ms);
        if state.expiries.heads.first().is_none_or(|(first_ms, _)| *first_ms > now_ms) {
            return Ok(());
        }
        let was_due = |key: &Key| state.expiries.by_key.get(key).is_some_and(|at_ms| *at_ms <= now_ms);
        for key in keys(transaction).filter(|key| was_due(key) && state.owns(key)) {
            // This block may have replaced or renewed it.
            if self.overlay.entry(&key).is_some_and(|entry| entry.has_expired(now_ms)) {
                if state.defers_expiry(&key) {
                    return Err(key.into_owned());
                }
                self.overlay.install(&key, None);
            }
        }
        Ok(())
    }
}
