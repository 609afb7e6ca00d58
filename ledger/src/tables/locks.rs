//! The lock table of one group: the keys that prepared transactions hold, and the claims of those that wait. It is
//! deterministic in its calls, block times and committed values.

mod bounds;
mod claim;
mod contracts;
mod held;
mod mode;
mod request;
mod reservation;
#[cfg(test)]
mod tests;

use crate::model::records::{Record, Records};
use crate::model::value::{FailureReason, Value};
use claim::{Claim, ClaimRecord, Claims};
use held::{KeyLocks, Lock};
use reservation::{Fit, Room};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{CodecError, Key, TxId, Wire as _};

pub use crate::model::transaction::MAX_KEYS;
pub use claim::{Age, MAX_CLAIMS};
pub use mode::{Delta, DeltaOverflow, Mode, modes_of};
pub(crate) use request::BEFORE_CLAIMS;
pub use request::{HeldLock, Holder, LockError, Outcome, Request};

/// The keys that a transaction uses in one group, with their modes.
pub(crate) type Modes = BTreeMap<Key, Mode>;

/// The most locks that a group holds at once.
pub const MAX_LOCKS: usize = 16_384;

/// The verdict on one key of a request.
enum Verdict {
    Free,
    Met(Holder),
    Impossible(FailureReason),
}

/// The locks and claims of one group.
///
/// The caller supplies committed values, without reservations, and keeps two rules. A locked key changes only through its
/// holders' decisions, or by adds that [`LockTable::judge`] grants. A decision applies an add in the same step that
/// releases its lock.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LockTable {
    prepare_timeout_ms: u64,
    keys: BTreeMap<Key, KeyLocks>,
    /// The keys of each holder, so that a release does not search.
    holders: BTreeMap<Holder, BTreeSet<Key>>,
    /// How many locks are held.
    count: usize,
    claims: Claims,
    /// The keys released since [`LockTable::take_freed`].
    freed: BTreeSet<Key>,
}

impl LockTable {
    /// A table without locks. Claims last for twice `prepare_timeout_ms` of block time at the most.
    pub fn new(prepare_timeout_ms: u64) -> LockTable {
        LockTable {
            prepare_timeout_ms,
            keys: BTreeMap::new(),
            holders: BTreeMap::new(),
            count: 0,
            claims: Claims::default(),
            freed: BTreeSet::new(),
        }
    }

    /// Sets the prepare timeout in milliseconds. Later claims last for twice as long.
    pub(crate) fn set_prepare_timeout(&mut self, prepare_timeout_ms: u64) {
        self.prepare_timeout_ms = prepare_timeout_ms;
    }

    /// Takes every lock of a request or none, at block time `now_ms`. `committed` tells the value of a key that the
    /// request adds to. A grant or a failure drops the transaction's claim; any other refusal leaves one.
    ///
    /// # Errors
    /// If the holder holds locks already, or the request is larger than a transaction may be.
    pub fn take(
        &mut self,
        request: &Request,
        committed: &dyn Fn(&Key) -> Option<Value>,
        now_ms: u64,
    ) -> Result<Outcome, LockError> {
        self.check(request)?;
        let outcome = self.judge(request, committed);
        match outcome {
            Outcome::Granted => {
                self.claims.fulfil(&request.holder.id);
                for (key, mode) in &request.modes {
                    self.hold(key, request.holder, Lock { mode: *mode, taken_at_ms: now_ms });
                }
            }
            Outcome::Impossible { .. } => {
                self.claims.remove(&request.holder.id);
            }
            Outcome::Conflict { .. } | Outcome::Full => self.leave_claim(request, now_ms),
        }
        Ok(outcome)
    }

    fn check(&self, request: &Request) -> Result<(), LockError> {
        let longest = request.modes.keys().map(|key| key.0.len()).max().unwrap_or_default();
        if self.holders.contains_key(&request.holder) {
            Err(LockError::AlreadyHeld(request.holder))
        } else if request.modes.len() > MAX_KEYS {
            Err(LockError::TooManyKeys(request.modes.len()))
        } else if longest > MAX_KEY_BYTES {
            Err(LockError::KeyLength(longest))
        } else {
            Ok(())
        }
    }

    /// The outcome that [`LockTable::take`] would have, without any change. The holder's own locks conflict like those of
    /// others.
    pub fn judge(&self, request: &Request, committed: &dyn Fn(&Key) -> Option<Value>) -> Outcome {
        let mut conflict = None;
        for (key, mode) in &request.modes {
            match self.judge_key(request.age(), key, *mode, committed) {
                Verdict::Free if conflict.is_none() => {
                    conflict = self.contract_conflict(request.age(), key, *mode)
                }
                Verdict::Free => {}
                Verdict::Met(holder) => {
                    conflict.get_or_insert_with(|| Outcome::Conflict { key: key.clone(), holder });
                }
                // Waiting for the locks of other keys would not help.
                Verdict::Impossible(reason) => return Outcome::Impossible { key: key.clone(), reason },
            }
        }
        let room = || if self.has_room(request) { Outcome::Granted } else { Outcome::Full };
        conflict.unwrap_or_else(room)
    }

    /// Whether the locks fit beside those held and those that the oldest claim wants, if it is older.
    fn has_room(&self, request: &Request) -> bool {
        // Only the oldest claim reserves room: it is the one that must progress, and claims are cheaper to create than
        // locks.
        let kept_free = self.claims.older(request.age()).next().map_or(0, |(_, claim)| claim.modes.len());
        request.modes.is_empty() || self.count + kept_free + request.modes.len() <= MAX_LOCKS
    }

    fn judge_key(
        &self,
        age: Age,
        key: &Key,
        mode: Mode,
        committed: &dyn Fn(&Key) -> Option<Value>,
    ) -> Verdict {
        let locks = self.keys.get(key);
        if let Some(holder) = locks.and_then(|locks| locks.excludes(mode)) {
            return Verdict::Met(holder);
        }
        if let Some(delta) = mode.delta() {
            let room = match Room::around(key, committed(key).as_ref()) {
                Ok(room) => room,
                Err(reason) => return Verdict::Impossible(reason),
            };
            self.judge_add(age, key, (mode, delta), room)
        } else {
            let met = self.claims.first_older(age, key, |claimed| !claimed.is_compatible(mode));
            met.map_or(Verdict::Free, Verdict::Met)
        }
    }

    /// Judges an add on a key that only adds hold.
    fn judge_add(&self, age: Age, key: &Key, (mode, delta): (Mode, Delta), room: Room) -> Verdict {
        let unlocked = KeyLocks::default();
        let locks = self.keys.get(key).unwrap_or(&unlocked);
        match (locks.fit(room, mode), locks.first()) {
            (Fit::Always, _) => {
                self.claim_before_add(age, key, delta, room, locks).map_or(Verdict::Free, Verdict::Met)
            }
            (Fit::Sometimes, Some(holder)) => Verdict::Met(holder),
            _ if locks.reserved().fit(room, delta) == Fit::Always => {
                Verdict::Impossible(FailureReason::OutOfBounds)
            }
            _ => Verdict::Impossible(reservation::failure(key, delta)),
        }
    }

    /// The claimant that goes before an add that the held `locks` allow.
    fn claim_before_add(
        &self,
        age: Age,
        key: &Key,
        delta: Delta,
        room: Room,
        locks: &KeyLocks,
    ) -> Option<Holder> {
        let mut ahead = locks.reserved();
        let is_before = |mode: Mode| {
            let Some(claimed) = mode.delta() else {
                return true;
            };
            // Otherwise many small adds would use up what a large one waits for.
            ahead = ahead.ahead_of(claimed);
            // A claim that does not fit yet must be settled by the current holders. Otherwise a stream of undecided
            // deposits would keep a withdrawal between grant and failure.
            let is_waiting = delta != Delta::ZERO && locks.fit(room, mode) != Fit::Always;
            is_waiting || ahead.fit(room, delta) != Fit::Always
        };
        self.claims.first_older(age, key, is_before)
    }

    /// Holds one lock; `false`, and nothing changes, if others exclude it or what is reserved overflows, which a judged
    /// request rules out.
    fn hold(&mut self, key: &Key, holder: Holder, lock: Lock) -> bool {
        let is_held = self.keys.entry(key.clone()).or_default().hold(holder, lock);
        if is_held {
            self.holders.entry(holder).or_default().insert(key.clone());
            self.count += 1;
        }
        is_held
    }

    /// Restores the locks of a stored transaction.
    ///
    /// # Errors
    /// If the holder already has locks, or they conflict with others, which no valid state allows.
    pub(crate) fn restore(
        &mut self,
        holder: Holder,
        modes: &BTreeMap<Key, Mode>,
        taken_at_ms: u64,
    ) -> Result<(), LockError> {
        if self.holders.contains_key(&holder) {
            return Err(LockError::AlreadyHeld(holder));
        }
        let held = |(key, mode): (&Key, &Mode)| self.hold(key, holder, Lock { mode: *mode, taken_at_ms });
        if modes.iter().all(held) { Ok(()) } else { Err(LockError::AlreadyHeld(holder)) }
    }

    /// Leaves a refused transaction's claim. After twice the prepare timeout it pauses for as long, so that a transaction
    /// that never succeeds does not block its keys for ever.
    pub(crate) fn leave_claim(&mut self, request: &Request, now_ms: u64) {
        let turn_ms = self.prepare_timeout_ms.saturating_mul(2).max(1);
        let waited_ms = now_ms.saturating_sub(request.since_ms);
        if waited_ms / turn_ms % 2 == 1 {
            return;
        }
        let over_ms = now_ms.saturating_add(turn_ms - waited_ms % turn_ms);
        // A transaction is still valid in a block of exactly its expiry.
        let until_ms = over_ms.min(request.expires_at_ms.saturating_add(1));
        let claim = Claim { attempt: request.holder.attempt, modes: request.modes.clone(), until_ms };
        self.claims.renew(request.age(), claim);
    }

    /// Releases a holder's locks, and returns their number. The transaction's claim stays for its next attempt.
    pub fn release(&mut self, holder: &Holder) -> usize {
        let keys = self.holders.remove(holder).unwrap_or_default();
        for key in &keys {
            if let Some(locks) = self.keys.get_mut(key) {
                locks.release(holder);
                if locks.is_empty() {
                    self.keys.remove(key);
                }
            }
        }
        self.count = self.count.saturating_sub(keys.len());
        let released = keys.len();
        self.freed.extend(keys);
        released
    }

    /// A mutant: releases a holder's read locks.
    pub(crate) fn release_reads(&mut self, holder: &Holder) {
        let Some(keys) = self.holders.get_mut(holder) else { return };
        let is_read = |locks: &KeyLocks| locks.iter().any(|(_, lock)| lock.mode == Mode::Read);
        let read: Vec<Key> =
            keys.iter().filter(|key| self.keys.get(*key).is_some_and(is_read)).cloned().collect();
        for key in read {
            keys.remove(&key);
            if let Some(locks) = self.keys.get_mut(&key) {
                locks.release(holder);
            }
            self.count = self.count.saturating_sub(1);
        }
        self.keys.retain(|_, locks| !locks.is_empty());
    }

    /// Drops the claim of an ended transaction, and returns whether it had one.
    pub fn drop_claim(&mut self, id: &TxId) -> bool {
        self.claims.remove(id)
    }

    /// Drops the claims that are over at block time `now_ms`.
    pub fn expire(&mut self, now_ms: u64) {
        self.claims.expire(now_ms);
    }

    /// Whether anybody holds a key.
    pub(crate) fn is_locked(&self, key: &Key) -> bool {
        self.keys.contains_key(key)
    }

    /// How many locks a holder has.
    pub(crate) fn held_by(&self, holder: &Holder) -> usize {
        self.holders.get(holder).map_or(0, BTreeSet::len)
    }

    /// The keys that a holder may change.
    pub(crate) fn written_by(&self, holder: &Holder) -> impl Iterator<Item = &Key> {
        let is_written = |key: &&Key| self.keys.get(*key).is_some_and(|it| it.excludes(Mode::Read).is_some());
        self.holders.get(holder).into_iter().flatten().filter(is_written)
    }

    /// Every lock, ascending by key and holder.
    pub fn locks(&self) -> impl Iterator<Item = HeldLock<'_>> {
        self.locks_in((Bound::Unbounded, Bound::Unbounded))
    }

    /// Like [`LockTable::locks`], within a range whose start is not above its end.
    pub(crate) fn locks_in<'a>(
        &'a self,
        range: (Bound<&Key>, Bound<&Key>),
    ) -> impl Iterator<Item = HeldLock<'a>> + use<'a> {
        self.keys.range::<Key, _>(range).flat_map(|(key, locks)| {
            let shown = move |(holder, lock): (&Holder, &Lock)| HeldLock {
                key,
                mode: lock.mode,
                holder: *holder,
                taken_at_ms: lock.taken_at_ms,
            };
            locks.iter().map(shown)
        })
    }

    /// Who claims keys, the oldest first.
    pub fn claims(&self) -> impl Iterator<Item = Age> {
        self.claims.iter().map(|(age, _)| *age)
    }

    /// The transactions that claim a key, the oldest first.
    pub(crate) fn claimants(&self, key: &Key) -> impl Iterator<Item = TxId> {
        self.claims.claimants(key)
    }

    /// The time at which the first claim expires; Unix milliseconds.
    pub(crate) fn claims_until_ms(&self) -> Option<u64> {
        self.claims.iter().map(|(_, claim)| claim.until_ms).min()
    }

    /// Since when a transaction has had a claim; `None` if it has none.
    pub(crate) fn claimed_since(&self, id: &TxId) -> Option<u64> {
        self.claims.age_of(id).map(|age| age.since_ms)
    }

    pub(crate) fn restore_claim(&mut self, id: TxId, bytes: &[u8]) -> Result<(), CodecError> {
        self.claims.restore(id, ClaimRecord::decode(bytes)?);
        Ok(())
    }

    /// Records the claims that have changed. Locks need no record: they follow from the prepared transactions.
    pub(crate) fn flush(&mut self, records: &mut Records) {
        for id in self.claims.take_changed() {
            match self.claims.record(&id) {
                Some(claim) => records.put(Record::Claim(id), &claim),
                None => records.delete(Record::Claim(id)),
            }
        }
    }

    /// Returns the keys that were released or unclaimed since the last call.
    pub(crate) fn take_freed(&mut self) -> BTreeSet<Key> {
        let mut freed = std::mem::take(&mut self.freed);
        freed.append(&mut self.claims.take_freed());
        freed
    }

    /// Whether nothing is held and nothing claimed.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.claims.iter().next().is_none()
    }
}
