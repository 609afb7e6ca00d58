//! A bounded, approximate index of undecided transactions by key.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;
use tokio::time::Instant;
use witan_ledger::locks::{Mode, modes_of};
use witan_types::{Transaction, TxId};

/// The maximum number of indexed keys. Further transactions are not counted.
pub(super) const MAX_KEYS: usize = 16_384;
/// A transaction counts for at most this long, since it may be stuck or expire without a receipt.
pub(super) const MAX_AGE: Duration = Duration::from_secs(3);

/// The keys that a read-only transaction reads, or that any other transaction writes.
#[derive(Debug)]
pub(super) struct Access {
    is_read_only: bool,
    /// Hashes, whose collisions cause only a needless wait.
    keys: Vec<u64>,
}

impl Access {
    pub(super) fn of(transaction: &Transaction) -> Access {
        let modes = modes_of(transaction).unwrap_or_default();
        let is_read_only = modes.values().all(|mode| *mode == Mode::Read);
        let keys = modes.iter().filter(|(_, mode)| is_read_only || **mode != Mode::Read);
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        Access { is_read_only, keys: keys.map(|(key, _)| hasher.hash_one(&key.0)).collect() }
    }

    pub(super) fn is_read_only(&self) -> bool {
        self.is_read_only
    }
}

/// Transactions are numbered in the order of their insertion.
#[derive(Debug, Default)]
pub(super) struct Undecided {
    next_number: u64,
    numbers: BTreeMap<TxId, u64>,
    transactions: BTreeMap<u64, (Instant, TxId, Access)>,
    /// Key, whether the transaction is read-only, and its number.
    by_key: BTreeSet<(u64, bool, u64)>,
}

impl Undecided {
    pub(super) fn next_number(&self) -> u64 {
        self.next_number
    }

    /// The expiry of the newest transaction of the other kind that is numbered below `before` and uses one of the keys.
    pub(super) fn blocked_until(&self, access: &Access, before: u64) -> Option<Instant> {
        let other = !access.is_read_only;
        let newest = |key: &u64| self.by_key.range((*key, other, 0)..(*key, other, before)).next_back();
        let number = access.keys.iter().filter_map(newest).map(|(_, _, number)| number).max()?;
        self.transactions.get(number).map(|(since, _, _)| *since + MAX_AGE)
    }

    /// Returns whether the transaction was added.
    pub(super) fn insert(&mut self, now: Instant, id: TxId, access: Access) -> bool {
        self.expire(now);
        let has_room = self.by_key.len() + access.keys.len() <= MAX_KEYS;
        if !has_room || access.keys.is_empty() || self.numbers.contains_key(&id) {
            return false;
        }
        let number = self.next_number;
        self.next_number += 1;
        self.numbers.insert(id, number);
        self.by_key.extend(access.keys.iter().map(|key| (*key, access.is_read_only, number)));
        self.transactions.insert(number, (now, id, access));
        true
    }

    /// Returns whether the transaction was present.
    pub(super) fn remove(&mut self, id: &TxId) -> bool {
        let removed = self.numbers.remove(id).and_then(|number| self.transactions.remove_entry(&number));
        let Some((number, (_, _, access))) = removed else { return false };
        for key in access.keys {
            self.by_key.remove(&(key, access.is_read_only, number));
        }
        true
    }

    pub(super) fn expire(&mut self, now: Instant) {
        while let Some(&(since, id, _)) = self.transactions.values().next()
            && since + MAX_AGE <= now
        {
            self.remove(&id);
        }
    }
}
