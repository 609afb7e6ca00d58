//! Two-phase commit over consensus. The owner of a transaction's first key coordinates it. Its chain is the coordinator's
//! log, so no crash of a node blocks a transaction (Gray and Lamport, "Consensus on Transaction Commit", 2006, section 1).
//!
//! This file has what both roles do with their own part. Read `coordinator` next, then `participant`.
//! [`three_phase`](super::three_phase) builds on both.

mod coordinator;
mod participant;

pub(crate) use coordinator::PREPARE_BYTES;
pub(super) use participant::Prepare;

use super::group::Group;
use super::runner::{Calls, Part, Runner, Stop};
use crate::model::effects::Effects;
use crate::model::faults::PlantedFault;
use crate::model::transaction::MAX_READ_BYTES;
use crate::model::value::{FailureReason, Read};
use crate::tables::attempts::AttemptTable;
use crate::tables::channels::Channels;
use crate::tables::coordinator::CoordinatorTable;
use crate::tables::effects::EffectsTable;
use crate::tables::locks::{Holder, Outcome, Request};
use crate::tables::participant::ParticipantTable;
use crate::tables::repairs::Repairs;
use crate::tables::routes::Routes;
use witan_types::contract::CallFailure;
use witan_types::genesis::Parameters;
use witan_types::{Key, Transaction, TxId};

/// The reason for which a part could not be locked.
enum LockFailure {
    /// Another transaction holds or claims this key.
    Conflict(Key),
    /// There is no room for it now.
    Full,
    /// The transaction fails here.
    Failed(FailureReason),
    /// One of its contract ops fails here.
    CallFailed(CallFailure),
}

pub(super) struct TwoPhase<'a, 'v> {
    pub(super) runner: Runner<'a, 'v>,
    pub(super) coordinator: &'a mut CoordinatorTable,
    pub(super) participant: &'a mut ParticipantTable,
    pub(super) attempts: &'a mut AttemptTable,
    pub(super) effects: &'a mut EffectsTable,
    pub(super) routes: &'a mut Routes,
    pub(super) channels: &'a mut Channels,
    pub(super) repairs: &'a mut Repairs,
    pub(super) group: &'a Group,
    pub(super) parameters: &'a Parameters,
    /// The block's time; Unix milliseconds.
    pub(super) now_ms: u64,
}

impl TwoPhase<'_, '_> {
    /// Runs the mutants that act before a block's messages.
    pub(super) fn run_early_mutants(&mut self) {
        if self.group.planted.is(PlantedFault::ParticipantDecidesAlone) {
            self.decide_alone();
        }
        if self.group.planted.is(PlantedFault::DeadlineBeforeVotes) {
            self.settle_due();
        }
    }

    /// Whether the block has the fuel to prepare this group's part, and the group the room for its effects.
    fn has_room_for_calls(&mut self, transaction: &Transaction) -> bool {
        !transaction.has_contract_ops()
            || (!self.effects.is_full() && self.runner.has_fuel_for(transaction, Part::Owned))
    }

    /// Locks this group's part of a transaction, and returns its reads from a trial run, whose contracts' effects it keeps.
    /// After a failure it holds no lock.
    fn lock_part(
        &mut self,
        transaction: &Transaction,
        holder: Holder,
        since_ms: u64,
    ) -> Result<Vec<Read>, LockFailure> {
        self.runner.charge_attempt(transaction, holder.attempt).map_err(LockFailure::Failed)?;
        self.runner.access.check_writes(transaction).map_err(LockFailure::Failed)?;
        self.runner.evict_expired(transaction).map_err(LockFailure::Conflict)?;
        let overflow = || LockFailure::Failed(FailureReason::Overflow);
        let modes = self.runner.owned_modes(transaction).ok_or_else(overflow)?;
        let committed = self.runner.committed(&modes);
        let request = Request { holder, since_ms, expires_at_ms: transaction.expires_at_ms, modes };
        let taken =
            self.runner.locks.take(&request, &|key| committed.get(key).cloned().flatten(), self.now_ms);
        if self.group.planted.is(PlantedFault::NoClaims) {
            self.runner.locks.drop_claim(&holder.id);
        }
        match taken {
            Ok(Outcome::Granted) => {}
            Ok(Outcome::Conflict { key, .. }) => {
                self.runner.block.note_conflict(&key);
                return Err(LockFailure::Conflict(key));
            }
            Ok(Outcome::Impossible { reason, .. }) => {
                return Err(LockFailure::Failed(self.runner.first_failure(transaction, Part::Owned, reason)));
            }
            Ok(Outcome::Full) | Err(_) => return Err(LockFailure::Full),
        }
        let tried = self.runner.run(transaction, Part::Owned, MAX_READ_BYTES);
        self.runner.block.overlay.undo();
        let (reads, effects) = tried.map_err(|stop| {
            self.runner.locks.release(&holder);
            match stop {
                Stop::Failed(reason) => LockFailure::Failed(reason),
                Stop::CallFailed(failure) => LockFailure::CallFailed(failure),
                Stop::Deferred => LockFailure::Full,
            }
        })?;
        self.effects.put(holder.id, effects);
        Ok(reads)
    }

    /// The keys that a locked part may change.
    pub(super) fn locked_for_writing(&self, holder: &Holder) -> Vec<Key> {
        let by_contracts = self.effects.get(&holder.id).into_iter().flat_map(|effects| effects.keys());
        self.runner.locks.written_by(holder).chain(by_contracts).cloned().collect()
    }

    /// Releases an attempt's locks, and drops its effects.
    fn release(&mut self, holder: &Holder) {
        self.runner.locks.release(holder);
        self.effects.remove(&holder.id);
    }

    /// Applies a locked part. Since its trial run, its keys have changed only by compatible adds.
    ///
    /// # Panics
    /// If it fails, which the locks must prevent.
    pub(super) fn apply_part(&mut self, transaction: &Transaction, id: TxId) -> Vec<Read> {
        let calls = match self.group.planted.is(PlantedFault::CommitRerunsContract) {
            true => Calls::Run(&mut Effects::default()),
            false => Calls::Replay(self.effects.get(&id).map(AsRef::as_ref)),
        };
        let applied = self.runner.run_ops(transaction, Part::Attempt(self.routes, id), MAX_READ_BYTES, calls);
        applied.unwrap_or_else(|stop| panic!("a prepared transaction failed during its commit: {stop:?}"))
    }

    /// Releases an attempt's locks, but claims the keys. If each attempt queued behind the newcomers, a transaction that spans
    /// many groups would conflict in one of them every time.
    fn yield_locks(&mut self, transaction: &Transaction, holder: Holder, since_ms: u64) {
        self.release(&holder);
        if self.group.planted.is(PlantedFault::NoClaims) {
            return;
        }
        let Some(modes) = self.runner.owned_modes(transaction) else { return };
        let request = Request { holder, since_ms, expires_at_ms: transaction.expires_at_ms, modes };
        self.runner.locks.leave_claim(&request, self.now_ms);
    }
}
