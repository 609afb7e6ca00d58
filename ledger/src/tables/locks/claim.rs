//! Claims: the keys that a refused transaction still wants. They prevent starvation: the older transaction goes first, as
//! in wound-wait (Rosenkrantz, Stearns and Lewis 1978), but no held lock is ever revoked.

use super::Holder;
use super::mode::Mode;
use crate::model::transaction::MAX_KEYS;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::btree_map::Entry as Slot;
use std::collections::{BTreeMap, BTreeSet};
use witan_types::codec::bounded;
use witan_types::contract::descriptor_key_of;
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{Key, TxId, Wire};

/// The most claims that a group keeps; above it the youngest yields.
pub const MAX_CLAIMS: usize = 256;

/// A transaction's priority: the lower, the older.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Age {
    /// Block time of its first execution at its coordinator, the same for each attempt; Unix milliseconds.
    pub since_ms: u64,
    /// Which transaction.
    pub id: TxId,
}

/// What a refused transaction wants.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Claim {
    /// The attempt that was refused last.
    pub(super) attempt: u64,
    /// The keys it wants.
    pub(super) modes: BTreeMap<Key, Mode>,
    /// Gone in blocks of this time or later; Unix milliseconds.
    pub(super) until_ms: u64,
}

/// The value of a claim's record.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(super) struct ClaimRecord {
    since_ms: u64,
    attempt: u64,
    until_ms: u64,
    /// Ascending by key.
    #[borsh(deserialize_with = "bounded::<MAX_KEYS, _, _>")]
    modes: Vec<(Key, Mode)>,
}

impl Wire for ClaimRecord {
    const MAX_BYTES: usize = 32 + MAX_KEYS * (4 + MAX_KEY_BYTES + 50);
}

/// All claims, the oldest first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Claims {
    by_age: BTreeMap<Age, Claim>,
    /// Who wants each key, and how, the oldest first.
    by_key: BTreeMap<Key, BTreeMap<Age, Mode>>,
    /// By a contract's descriptor: who wants any key that it guards, with one such key.
    by_contract: BTreeMap<Key, BTreeMap<Age, Key>>,
    ages: BTreeMap<TxId, u64>,
    changed: BTreeSet<TxId>,
    freed: BTreeSet<Key>,
}

impl Claims {
    /// Replaces a transaction's claim. If there are too many, the youngest is dropped, which may be this one.
    pub(super) fn renew(&mut self, age: Age, claim: Claim) {
        let is_too_young = self.by_age.len() >= MAX_CLAIMS
            && !self.ages.contains_key(&age.id)
            && self.by_age.last_key_value().is_some_and(|(youngest, _)| *youngest < age);
        if is_too_young {
            return;
        }
        let before = self.ages.get(&age.id).map(|since_ms| Age { since_ms: *since_ms, id: age.id });
        let before = before.and_then(|before| self.take(&before));
        self.freed.extend(
            before
                .into_iter()
                .flat_map(|old| old.modes)
                .filter_map(|(key, mode)| (claim.modes.get(&key) != Some(&mode)).then_some(key)),
        );
        self.insert(age, claim);
        if self.by_age.len() > MAX_CLAIMS
            && let Some(youngest) = self.by_age.last_key_value().map(|(age, _)| age.id)
        {
            self.remove(&youngest);
        }
    }

    fn insert(&mut self, age: Age, claim: Claim) {
        self.changed.insert(age.id);
        self.ages.insert(age.id, age.since_ms);
        for (key, mode) in &claim.modes {
            self.by_key.entry(key.clone()).or_default().insert(age, *mode);
            if let Some(descriptor) = descriptor_key_of(key) {
                self.by_contract.entry(descriptor).or_default().entry(age).or_insert_with(|| key.clone());
            }
        }
        self.by_age.insert(age, claim);
    }

    fn take(&mut self, age: &Age) -> Option<Claim> {
        let claim = self.by_age.remove(age)?;
        for key in claim.modes.keys() {
            if let Some(wishes) = self.by_key.get_mut(key) {
                wishes.remove(age);
                if wishes.is_empty() {
                    self.by_key.remove(key);
                }
            }
            if let Some(Slot::Occupied(mut readers)) =
                descriptor_key_of(key).map(|it| self.by_contract.entry(it))
            {
                readers.get_mut().remove(age);
                if readers.get().is_empty() {
                    readers.remove();
                }
            }
        }
        Some(claim)
    }

    /// Drops a claim whose locks were granted, which frees no key.
    pub(super) fn fulfil(&mut self, id: &TxId) {
        if let Some(since_ms) = self.ages.remove(id) {
            self.changed.insert(*id);
            self.take(&Age { since_ms, id: *id });
        }
    }

    /// Whether the transaction had one.
    pub(super) fn remove(&mut self, id: &TxId) -> bool {
        let Some(since_ms) = self.ages.remove(id) else { return false };
        self.changed.insert(*id);
        if let Some(claim) = self.take(&Age { since_ms, id: *id }) {
            self.freed.extend(claim.modes.into_keys());
        }
        true
    }

    /// Drops those whose time is over.
    pub(super) fn expire(&mut self, now_ms: u64) {
        let is_over = |(_, claim): &(&Age, &Claim)| claim.until_ms <= now_ms;
        let over: Vec<TxId> = self.by_age.iter().filter(is_over).map(|(age, _)| age.id).collect();
        over.iter().for_each(|id| {
            self.remove(id);
        });
    }

    /// The rank of a transaction that has a claim.
    pub(super) fn age_of(&self, id: &TxId) -> Option<Age> {
        self.ages.get(id).map(|since_ms| Age { since_ms: *since_ms, id: *id })
    }

    pub(super) fn record(&self, id: &TxId) -> Option<ClaimRecord> {
        let age = self.age_of(id)?;
        let Claim { attempt, until_ms, modes } = self.by_age.get(&age)?.clone();
        Some(ClaimRecord { since_ms: age.since_ms, attempt, until_ms, modes: modes.into_iter().collect() })
    }

    pub(super) fn restore(&mut self, id: TxId, record: ClaimRecord) {
        let ClaimRecord { since_ms, attempt, until_ms, modes } = record;
        self.insert(Age { since_ms, id }, Claim { attempt, until_ms, modes: modes.into_iter().collect() });
        self.changed.remove(&id);
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<TxId> {
        std::mem::take(&mut self.changed)
    }

    pub(super) fn take_freed(&mut self) -> BTreeSet<Key> {
        std::mem::take(&mut self.freed)
    }

    /// All, the oldest first.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Age, &Claim)> {
        self.by_age.iter()
    }

    /// Those that go before a transaction of this age, the oldest first.
    pub(super) fn older(&self, age: Age) -> impl Iterator<Item = (Holder, &Claim)> {
        let others = self.by_age.range(..age).filter(move |(other, _)| other.id != age.id);
        others.map(|(other, claim)| (Holder { id: other.id, attempt: claim.attempt }, claim))
    }

    /// The transactions that claim a key, the oldest first.
    pub(super) fn claimants(&self, key: &Key) -> impl Iterator<Item = TxId> {
        self.by_key.get(key).into_iter().flat_map(BTreeMap::keys).map(|age| age.id)
    }

    /// A key that a descriptor guards and that a transaction older than `age` claims.
    pub(super) fn older_guarded_key(&self, age: Age, descriptor: &Key) -> Option<&Key> {
        self.by_contract
            .get(descriptor)?
            .range(..age)
            .find(|(other, _)| other.id != age.id)
            .map(|(_, key)| key)
    }

    /// The oldest claimant of `key` that is older than `age` and satisfies the predicate, which is called in order of age.
    pub(super) fn first_older(
        &self,
        age: Age,
        key: &Key,
        mut holds: impl FnMut(Mode) -> bool,
    ) -> Option<Holder> {
        let wishes = self.by_key.get(key)?.range(..age).filter(|(other, _)| other.id != age.id);
        let (oldest, _) = wishes.into_iter().find(|(_, mode)| holds(**mode))?;
        Some(Holder { id: oldest.id, attempt: self.by_age.get(oldest)?.attempt })
    }
}
