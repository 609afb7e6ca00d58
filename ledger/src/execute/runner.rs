//! Runs a transaction, or one group's part of it, on the block's overlay.

mod calls;
mod charges;
mod checks;

pub(super) use calls::Calls;

use super::expiry::Sweeper;
use super::group::Group;
use super::pending::{PendingBlock, RECEIPT_BYTES, Stopped};
use crate::model::effects::Effects;
use crate::model::faults::{Planted, PlantedFault};
use crate::model::transaction::{MAX_READ_BYTES, READ_BYTES, is_read_only};
use crate::model::value::{Entry, FailureReason, Participant, Read, TransactionOutcome, Value, Version};
use crate::tables::access::Access;
use crate::tables::epochs::Epochs;
use crate::tables::expiry::ExpiryIndex;
use crate::tables::locks::{BEFORE_CLAIMS, Holder, LockTable, Mode, Modes, Outcome, Request, modes_of};
use crate::tables::moves::Moves;
use crate::tables::ownership::Ownership;
use crate::tables::routes::Routes;
use std::collections::BTreeMap;
use std::fmt::Debug;
use witan_types::contract::{CallFailure, descriptor_key_of};
use witan_types::force::ForcedValue;
use witan_types::{Key, Op, Transaction, TxId};

/// The reason for which a transaction stops early.
#[derive(Debug)]
pub(super) enum Stop {
    Failed(FailureReason),
    CallFailed(CallFailure),
    Deferred,
}

impl From<FailureReason> for Stop {
    fn from(reason: FailureReason) -> Stop {
        Stop::Failed(reason)
    }
}

/// The keys of a transaction that run here.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part<'r> {
    /// All of them.
    Whole,
    /// Those that this group owns.
    Owned,
    /// Those that the route of its current attempt assigns to this group, which may have gained slots since.
    Attempt(&'r Routes, TxId),
}

impl Part<'_> {
    fn contains(self, ownership: &Ownership, key: &Key) -> bool {
        match self {
            Part::Whole => true,
            Part::Owned => ownership.owns(key),
            Part::Attempt(routes, id) => routes.owner(&id, key) == Some(ownership.group()),
        }
    }

    /// The locks that the part needs, or `None` if its deltas overflow whatever the values are.
    pub(super) fn modes(
        self,
        transaction: &Transaction,
        ownership: &Ownership,
        planted: Planted,
    ) -> Option<Modes> {
        let mut modes = modes_of(transaction).ok()?;
        let ignores = planted.is(PlantedFault::ReadIgnoresLocks) && is_read_only(transaction);
        let is_locked = |mode: &Mode| {
            let is_none = planted.is(PlantedFault::AddLockIsNone) && mode.delta().is_some();
            !is_none && !ignores
        };
        let skips =
            |key: &Key| planted.is(PlantedFault::ReadsSkipDescriptor) && descriptor_key_of(key).is_some();
        modes.retain(|key, mode| self.contains(ownership, key) && is_locked(mode) && !skips(key));
        Some(modes)
    }
}

/// The tables that a transaction may touch. A commit protocol builds on it.
pub(super) struct Runner<'a, 'v> {
    pub(super) block: &'a mut PendingBlock<'v>,
    pub(super) locks: &'a mut LockTable,
    /// For quotas and the open budget.
    pub(super) access: &'a mut Access,
    /// For the IDs of ended transactions, which follow their slots.
    pub(super) moves: &'a mut Moves,
    pub(super) group: &'a Group,
    pub(super) epochs: &'a Epochs,
    pub(super) ownership: &'a Ownership,
    pub(super) expiries: &'a ExpiryIndex,
}

impl Runner<'_, '_> {
    /// Executes a single-shard transaction. It takes no lock, and passes none.
    pub(super) fn execute(&mut self, transaction: &Transaction, id: TxId) {
        match self.try_execute(transaction, id) {
            Ok(outcome) => self.end(transaction, id, outcome),
            Err(stopped) => self.block.defer(id, stopped),
        }
    }

    fn try_execute(&mut self, transaction: &Transaction, id: TxId) -> Result<TransactionOutcome, Stopped> {
        if self.block.is_full() {
            return Err(Stopped::Full);
        }
        self.evict_expired(transaction).map_err(Stopped::Key)?;
        match self.check_locks(transaction, id) {
            Some(Outcome::Conflict { key, .. }) => return Err(Stopped::Key(key)),
            Some(Outcome::Impossible { reason, .. }) => {
                let reason = self.first_failure(transaction, Part::Whole, reason);
                return Ok(self.failure(transaction, reason));
            }
            Some(Outcome::Granted | Outcome::Full) | None => {}
        }
        if !self.has_fuel_for(transaction, Part::Whole) {
            return Err(Stopped::Full);
        }
        match self.run(transaction, Part::Whole, self.block.receipt_room() - RECEIPT_BYTES) {
            Ok((reads, _)) => {
                self.block.overlay.keep();
                Ok(TransactionOutcome::Applied { reads })
            }
            Err(stop) => {
                self.block.overlay.undo();
                match stop {
                    Stop::Failed(reason) => Ok(self.failure(transaction, reason)),
                    Stop::CallFailed(failure) => {
                        Ok(TransactionOutcome::CallFailed { failure, aborted: false })
                    }
                    Stop::Deferred => Err(Stopped::Full),
                }
            }
        }
    }

    /// Checks a single-shard transaction against the locks. It ignores claims, because it ends at once and so delays
    /// nobody. On a conflict it leaves its own claim, or others could keep locking its keys for ever.
    fn check_locks(&mut self, transaction: &Transaction, id: TxId) -> Option<Outcome> {
        if self.locks.is_empty() {
            return None;
        }
        // Without modes it fails in any state, and running it gives the reason.
        let modes = self.owned_modes(transaction)?;
        let committed = self.committed(&modes);
        let holder = Holder { id, attempt: 0 };
        let request =
            Request { holder, since_ms: BEFORE_CLAIMS, expires_at_ms: transaction.expires_at_ms, modes };
        let outcome = self.locks.judge(&request, &|key| committed.get(key).cloned().flatten());
        if matches!(outcome, Outcome::Conflict { .. }) && !self.group.planted.is(PlantedFault::NoClaims) {
            let since_ms = self.locks.claimed_since(&id).unwrap_or(self.block.now_ms);
            self.locks.leave_claim(&Request { since_ms, ..request }, self.block.now_ms);
        }
        Some(outcome)
    }

    pub(super) fn owned_modes(&self, transaction: &Transaction) -> Option<Modes> {
        Part::Owned.modes(transaction, self.ownership, self.group.planted)
    }

    /// The current values of the keys that are only added to. Any value but a number is replaced by an empty one, so that
    /// an add cannot make the block copy a long list.
    pub(super) fn committed(&mut self, modes: &Modes) -> BTreeMap<Key, Option<Value>> {
        let number = |entry: &Entry| match entry.value {
            Value::Counter(_) | Value::Balance(_) => entry.value.clone(),
            Value::Bytes(_) | Value::List(_) | Value::Record(_) | Value::Expiring { .. } => {
                Value::Bytes(Vec::new())
            }
        };
        let added = modes.iter().filter(|(_, mode)| mode.delta().is_some());
        added.map(|(key, _)| (key.clone(), self.block.overlay.entry(key).map(number))).collect()
    }

    /// See [`Sweeper::evict`].
    pub(super) fn evict_expired(&mut self, transaction: &Transaction) -> Result<(), Key> {
        let Runner { group, expiries, ownership, .. } = *self;
        Sweeper { group, expiries, ownership, moves: self.moves, locks: self.locks }
            .evict(self.block, transaction)
    }

    /// Ends a transaction that no other group has seen.
    pub(super) fn end(&mut self, transaction: &Transaction, id: TxId, outcome: TransactionOutcome) {
        self.locks.drop_claim(&id);
        self.receipt(transaction, id, outcome, Vec::new());
    }

    /// Writes an ended transaction's receipt.
    pub(super) fn receipt(
        &mut self,
        transaction: &Transaction,
        id: TxId,
        outcome: TransactionOutcome,
        participants: Vec<Participant>,
    ) {
        self.block.add_receipt(transaction, id, outcome, participants);
        self.note_ended(transaction, id);
    }

    /// See [`Moves::note_ended`].
    pub(super) fn note_ended(&mut self, transaction: &Transaction, id: TxId) {
        self.moves.note_ended(transaction, self.group.expiry_of(id, transaction.expires_at_ms));
    }

    /// Runs a part's checks and then its ops, with `room` bytes for reads. The caller keeps or undoes the writes.
    pub(super) fn run(
        &mut self,
        transaction: &Transaction,
        part: Part<'_>,
        room: usize,
    ) -> Result<(Vec<Read>, Effects), Stop> {
        // Voters check the form, so only a faulty quorum gets a malformed transaction this far.
        transaction.check_form().map_err(|_| FailureReason::ForbiddenKey)?;
        // Forced writes are never prepared, so no other shard can vouch for one, and no read has to complete one.
        if !matches!(part, Part::Whole) && transaction.is_forced() {
            return Err(Stop::Failed(FailureReason::ForbiddenKey));
        }
        if self.failing_check(transaction, part).is_some() {
            return Err(Stop::Failed(FailureReason::CheckFailed));
        }
        let expiring = transaction.ops.iter().filter_map(|op| match op {
            Op::PutExpiring { key, .. } | Op::Force { key, value: ForcedValue::Expiring { .. } }
                if part.contains(self.ownership, key) =>
            {
                Some(key)
            }
            _ => None,
        });
        if !self.expiries.has_room(expiring, self.access.write_rules(), self.epochs.protocol()) {
            return Err(Stop::Failed(FailureReason::Overflow));
        }
        self.charge_fuel(transaction, part)?;
        let mut effects = Effects::default();
        let reads = self.run_ops(transaction, part, room, Calls::Run(&mut effects))?;
        self.charge_copies(transaction, part, &reads, &effects);
        Ok((reads, effects))
    }

    /// Runs a part's ops without its checks.
    pub(super) fn run_ops(
        &mut self,
        transaction: &Transaction,
        part: Part<'_>,
        room: usize,
        mut calls: Calls<'_>,
    ) -> Result<Vec<Read>, Stop> {
        let (ownership, height, index, now_ms) =
            (self.ownership, self.block.height, self.block.index(), self.block.now_ms);
        let ignores_generation = self.group.planted.is(PlantedFault::GenerationIgnored);
        let generation = if ignores_generation { 0 } else { self.epochs.generation() };
        let version_of = |key: &Key| {
            let version = || Version::new(ownership.map().incarnation(key).max(generation), height, index);
            part.contains(ownership, key).then(version)
        };
        let mut reads = Reads { list: Vec::new(), bytes: 0, room };
        for (at, op) in transaction.ops.iter().enumerate() {
            let overlay = &mut self.block.overlay;
            match op {
                Op::Get { key } if part.contains(ownership, key) => {
                    reads.charge(key.0.len() + overlay.size(key))?;
                    reads.list.push(Read { key: key.clone(), entry: overlay.copy(key) });
                }
                _ => overlay.write(transaction, op, now_ms, &version_of)?,
            }
            if let Some(read) = self.apply_call(transaction, (at, op), &mut calls, &version_of)? {
                reads.charge(read.key.0.len() + read.entry.as_ref().map_or(0, Entry::size))?;
                reads.list.push(read);
            }
        }
        Ok(reads.list)
    }
}

/// A transaction's reads, within the bounds of the transaction and of the block.
struct Reads {
    list: Vec<Read>,
    bytes: usize,
    room: usize,
}

impl Reads {
    /// Counts a read before it is copied.
    fn charge(&mut self, bytes: usize) -> Result<(), Stop> {
        self.bytes += READ_BYTES + bytes;
        if self.bytes > MAX_READ_BYTES {
            Err(Stop::Failed(FailureReason::ReadTooLarge))
        } else if self.bytes > self.room {
            Err(Stop::Deferred)
        } else {
            Ok(())
        }
    }
}
