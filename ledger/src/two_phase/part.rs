//! What coordinator and participant do alike with their own part of a transaction: lock its keys and try it, apply it, or
//! step back.

use super::{Modes, PlantedFault};
use crate::execute::{Executor, MAX_READ_BYTES, Part, Stop};
use crate::locks::{Holder, Outcome, Request};
use crate::value::{Entry, FailureReason, Read, Value};
use std::collections::BTreeMap;
use witan_types::{Key, Transaction, TxId};

/// Why the keys of a transaction in this group could not be locked.
pub(super) enum NotLocked {
    /// Another transaction holds or claims this key.
    Conflict(Key),
    /// There is no room for it now.
    Full,
    /// The transaction fails here.
    Failed(FailureReason),
}

impl Executor<'_> {
    /// Locks what a transaction uses of this group and tries it: what its gets return here, and nothing is changed. On
    /// any refusal nothing is locked.
    pub(super) fn lock_part(
        &mut self,
        transaction: &Transaction,
        holder: Holder,
        since_ms: u64,
    ) -> Result<Vec<Read>, NotLocked> {
        self.charge_attempt(transaction, holder.attempt).map_err(NotLocked::Failed)?;
        self.state.access.check_writes(transaction).map_err(NotLocked::Failed)?;
        self.evict_expired(transaction).map_err(NotLocked::Conflict)?;
        let overflow = || NotLocked::Failed(FailureReason::Overflow);
        let modes = self.state.modes_here(transaction).ok_or_else(overflow)?;
        let committed = self.committed(&modes);
        let request = Request { holder, since_ms, expires_at_ms: transaction.expires_at_ms, modes };
        let taken =
            self.state.locks.take(&request, &|key| committed.get(key).cloned().flatten(), self.now_ms);
        if self.state.planted.is(PlantedFault::NoClaims) {
            self.state.locks.drop_claim(&holder.id);
        }
        match taken {
            Ok(Outcome::Granted) => {}
            Ok(Outcome::Conflict { key, .. }) => return Err(NotLocked::Conflict(key)),
            Ok(Outcome::Impossible { reason, .. }) => {
                return Err(NotLocked::Failed(self.first_failure(transaction, Part::Mine, reason)));
            }
            Ok(Outcome::Full) | Err(_) => return Err(NotLocked::Full),
        }
        let tried = self.run(transaction, Part::Mine, MAX_READ_BYTES);
        self.overlay.undo();
        tried.map_err(|stop| {
            self.state.locks.release(&holder);
            match stop {
                Stop::Failed(reason) => NotLocked::Failed(reason),
                Stop::Deferred => NotLocked::Full,
            }
        })
    }

    /// The values now of the keys that are only added to. Of what can't be added to no more is told than that: a long list is
    /// copied for nobody who asks to add to it.
    pub(crate) fn committed(&mut self, modes: &Modes) -> BTreeMap<Key, Option<Value>> {
        let number = |entry: &Entry| match entry.value {
            Value::Counter(_) | Value::Balance(_) => entry.value.clone(),
            Value::Bytes(_) | Value::List(_) | Value::Record(_) | Value::Expiring { .. } => {
                Value::Bytes(Vec::new())
            }
        };
        let added = modes.iter().filter(|(_, mode)| mode.delta().is_some());
        added.map(|(key, _)| (key.clone(), self.overlay.entry(key).map(number))).collect()
    }

    /// Applies what was locked and tried before. The locks have kept everything as it was then, but for adds that were
    /// judged beside this one.
    ///
    /// # Panics
    /// If it fails: the locks did not do what they are for.
    pub(super) fn apply_part(&mut self, transaction: &Transaction, id: TxId) -> Vec<Read> {
        match self.run_ops(transaction, Part::Attempt(id), MAX_READ_BYTES) {
            Ok(reads) => reads,
            Err(Stop::Failed(reason)) => {
                panic!("a prepared transaction failed during its commit: {reason:?}")
            }
            Err(Stop::Deferred) => panic!("a prepared transaction ran out of capacity during its commit"),
        }
    }

    /// Gives locks back and keeps the place among those who want the keys: if each attempt began behind whoever came
    /// meanwhile, one that spans many groups would meet somebody in one of them every time.
    pub(super) fn step_back(&mut self, transaction: &Transaction, holder: Holder, since_ms: u64) {
        self.state.locks.release(&holder);
        if self.state.planted.is(PlantedFault::NoClaims) {
            return;
        }
        let Some(modes) = self.state.modes_here(transaction) else { return };
        let request = Request { holder, since_ms, expires_at_ms: transaction.expires_at_ms, modes };
        self.state.locks.leave_claim(&request, self.now_ms);
    }
}
