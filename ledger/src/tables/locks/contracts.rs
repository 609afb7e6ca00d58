//! Locks on contracts. A contract op write-locks the descriptor, which excludes the readers of all the contract's keys.
//!
//! Readers lock only the keys that they name, as in every protocol version. A read that was prepared before version 6
//! therefore holds off a deploy too.

use super::{Age, LockTable, Mode, Outcome};
use witan_types::Key;
use witan_types::contract::{descriptor_key_of, guarded_prefixes};

impl LockTable {
    /// The conflict of a lock with a lock or an older claim on another key of the same contract. It names that key, whose
    /// release the transaction must await.
    pub(super) fn contract_conflict(&self, age: Age, key: &Key, mode: Mode) -> Option<Outcome> {
        let conflict = |other: &Key| {
            let held = self.keys.get(other).and_then(|locks| locks.excludes(mode));
            let claimed = || self.claims.first_older(age, other, |claimed| !claimed.is_compatible(mode));
            held.or_else(claimed).map(|holder| Outcome::Conflict { key: other.clone(), holder })
        };
        if mode == Mode::Read {
            return conflict(&descriptor_key_of(key)?);
        }
        // Guarded keys are only ever locked for reading, so the first one stands for all.
        let first_held = |prefix: Key| {
            let first = self.keys.range::<Key, _>(&prefix..).next();
            first.map(|(key, _)| key).filter(|key| key.0.starts_with(&prefix.0))
        };
        guarded_prefixes(key)
            .find_map(first_held)
            .or_else(|| self.claims.older_guarded_key(age, key))
            .and_then(conflict)
    }
}
