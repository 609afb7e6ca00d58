//! The index of the keys that expire by block time.

#[cfg(test)]
mod tests;

use crate::model::configuration::WriteRules;
use crate::model::records::{Record, Records};
use crate::model::rules::Rule;
use crate::model::slots::slot_of;
use crate::model::value::Entry;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{CodecError, Key, Wire, sha256};

/// A shard that starts a block with this many expiring keys creates no more, because their index is in memory. Only
/// protected prefixes have a reserve.
pub const MAX_EXPIRING_KEYS: usize = 1 << 20;
/// Further expiring keys that all protected prefixes share.
const SHARED_RESERVE: usize = 1 << 18;
/// The expiring keys that a protected prefix can always have, whatever the writers of other prefixes do.
const PREFIX_RESERVE: usize = 1 << 10;

/// The value of [`Record::Expiry`]. It spares a restart the scan of all entries.
#[derive(BorshSerialize, BorshDeserialize)]
struct ExpiryRecord {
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
    changes: Records,
}

impl ExpiryIndex {
    pub(crate) fn restore(&mut self, bytes: &[u8]) -> Result<(), CodecError> {
        let record = ExpiryRecord::decode(bytes)?;
        self.set(&record.key, Some(record.expires_at_ms));
        Ok(())
    }

    /// The earliest expiry of each slot, with the slot, in ascending order.
    pub(crate) fn heads(&self) -> impl Iterator<Item = (u64, u16)> {
        self.heads.iter().copied()
    }

    /// A slot's keys with their expiries, the earliest first.
    pub(crate) fn queue(&self, slot: u16) -> impl Iterator<Item = (u64, &Key)> {
        self.queues.get(&slot).into_iter().flatten().map(|(at_ms, key)| (*at_ms, key.as_ref()))
    }

    pub(crate) fn has_expired(&self, key: &Key, now_ms: u64) -> bool {
        self.by_key.get(key).is_some_and(|at_ms| *at_ms <= now_ms)
    }

    /// Whether the index has room for those of these keys that it lacks.
    pub(crate) fn has_room<'a>(
        &self,
        keys: impl Iterator<Item = &'a Key>,
        rules: &WriteRules,
        protocol: u32,
    ) -> bool {
        if self.by_key.len() < MAX_EXPIRING_KEYS {
            return true;
        }
        let created = keys.filter(|key| !self.by_key.contains_key(*key));
        let prefixes: BTreeSet<_> = created.map(|key| rules.prefix_of(key)).collect();
        prefixes.into_iter().all(|prefix| {
            Rule::ExpiryReserves.applies_in(protocol) && prefix.is_some_and(|it| self.has_reserve(it, rules))
        })
    }

    /// Applies a block's changes of users' keys.
    pub(crate) fn update(&mut self, changes: &[(Key, Option<Entry>)]) {
        for (key, entry) in changes {
            let expiry = entry.as_ref().and_then(Entry::expires_at_ms);
            if self.by_key.get(key).copied() == expiry {
                continue;
            }
            self.set(key, expiry);
            match expiry {
                Some(expires_at_ms) => {
                    self.changes.put(record_of(key), &ExpiryRecord { key: key.clone(), expires_at_ms })
                }
                None => self.changes.delete(record_of(key)),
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

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
