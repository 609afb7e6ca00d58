//! Dry runs: the code that executes blocks, on an overlay that is thrown away. Each group's part runs on that group's
//! latest state, so the parts do not form a snapshot.

#[cfg(test)]
mod tests;

use super::block::execute_transaction;
use super::pending::{PendingBlock, Stopped};
use super::runner::{Calls, Part, Stop};
use super::state::GroupState;
use super::two_phase::Prepare;
use super::view::StateView;
use crate::model::error::LedgerError;
use crate::model::messages::two_phase::Refusal;
use crate::model::records::Record;
use crate::model::transaction::{MAX_READ_BYTES, Place, groups_of, keys, reads_size, returned_key};
use crate::model::value::{AbortReason, Entry, FailureReason, Read, TransactionOutcome, Value};
use crate::store::Store;
use crate::tables::coordinator::CoordinatorRecord;
use crate::tables::directory::Directory;
use crate::tables::expiry::record_of;
use crate::tables::locks::{BEFORE_CLAIMS, Holder, Mode, Outcome, Request};
use crate::tables::participant::{ParticipantRecord, ParticipantStage};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::ControlFlow;
use witan_types::contract::{CallFailure, descriptor_key_of};
use witan_types::{
    Genesis, GroupId, Header, Key, Op, Scheme, SignedTransaction, Transaction, TxId, Wire as _,
};

/// The result of a dry run of a transaction's part in one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PartOutcome {
    /// It would be applied.
    Applied {
        /// What its gets of this group return, in order.
        reads: Vec<Read>,
        /// The keys of this group that it changes, in ascending order, each with its new entry or `None`.
        writes: Vec<(Key, Option<Entry>)>,
    },
    /// It would fail.
    Failed(FailureReason),
    /// It would wait.
    Deferred(Stopped),
    /// It has executed before, or is pending: nothing more would happen.
    Repeated,
    /// It has expired.
    Expired,
    /// It expires later than any transaction may; the latest possible expiry, Unix milliseconds.
    ExpiryTooFar(u64),
    /// It would fail at the check with this index, which is one of several.
    CheckFailed(u8),
    /// One of its contract ops would fail.
    CallFailed(CallFailure),
}

/// The dry run of one part.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TriedPart {
    /// Its result.
    pub outcome: PartOutcome,
    /// Its keys that others lock or claim, in ascending order, each with one such transaction.
    pub locked: Vec<(Key, TxId)>,
}

/// The result of a dry run in all groups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Simulated {
    /// It would have this outcome.
    Ends(TransactionOutcome),
    /// It would wait for this, in this group.
    Waits(GroupId, Stopped),
    /// It has executed before, or is pending.
    Repeated,
    /// It has expired.
    Expired,
    /// It expires later than any transaction may; the latest possible expiry, Unix milliseconds.
    ExpiryTooFar(u64),
}

/// The state that a store holds.
struct Stored<'a>(&'a dyn Store);

impl StateView for Stored<'_> {
    fn entry(&self, key: &Key) -> Option<Entry> {
        self.0.entry(key)
    }
}

/// Like [`try_part_under`], without the directory.
///
/// # Errors
/// As [`try_part_under`].
#[deprecated(note = "use `try_part_under`")]
pub fn try_part(
    store: &dyn Store,
    genesis: &Genesis,
    tip: &Header,
    time_ms: u64,
    signed: &SignedTransaction,
) -> Result<TriedPart, LedgerError> {
    try_part_under(store, (genesis, None), tip, time_ms, signed)
}

/// Dry-runs a transaction's part in a block of this time after `tip`, the store's latest block. The store must not change
/// meanwhile. The signature is not verified. Only the directory has the protocol version of an added shard's first epoch.
///
/// It costs as much as the transaction in a block, plus one read of each open transaction's record.
///
/// # Errors
/// If a record is unreadable, which means that the disk is damaged.
pub fn try_part_under(
    store: &dyn Store,
    (genesis, directory): (&Genesis, Option<&Directory>),
    tip: &Header,
    time_ms: u64,
    signed: &SignedTransaction,
) -> Result<TriedPart, LedgerError> {
    let (id, transaction) = (signed.id(), &signed.transaction);
    let mut state = restore(store, genesis, tip.group, id, transaction)?;
    if let Some(directory) = directory {
        state.found(directory);
    }
    state.begin_block(tip.height.saturating_add(1), time_ms);
    let locked = blockers(&state, store, id, transaction, time_ms);
    let place = state.ownership().place(transaction);
    let max_tx_lifetime_ms = state.configuration().parameters().max_tx_lifetime_ms;
    let early = match place {
        Place::Elsewhere => None,
        Place::Here | Place::Across(_) => {
            let latest_ms = time_ms.saturating_add(max_tx_lifetime_ms);
            let expires_at_ms = transaction.expires_at_ms;
            if state.coordinator().get(&id).is_some() || store.find_transaction(&id).is_some() {
                Some(PartOutcome::Repeated)
            } else if expires_at_ms <= tip.time_ms || expires_at_ms < time_ms {
                Some(PartOutcome::Expired)
            } else {
                (expires_at_ms > latest_ms).then_some(PartOutcome::ExpiryTooFar(latest_ms))
            }
        }
    };
    if let Some(outcome) = early {
        return Ok(TriedPart { outcome, locked: Vec::new() });
    }
    let view = Stored(store);
    let block = PendingBlock::new(&view, tip.height.saturating_add(1), time_ms);
    let outcome = match place {
        Place::Here | Place::Across(_) => try_as_coordinator(&mut state, block, signed, id),
        Place::Elsewhere => try_as_participant(&mut state, block, signed, id),
    };
    Ok(TriedPart { outcome, locked })
}

fn try_as_coordinator(
    state: &mut GroupState,
    mut block: PendingBlock<'_>,
    signed: &SignedTransaction,
    id: TxId,
) -> PartOutcome {
    execute_transaction(state, &mut block, signed, id);
    if let Some((_, stopped)) = block.result().deferred.last() {
        return PartOutcome::Deferred(stopped.clone());
    }
    match block.result().receipts.last().map(|receipt| receipt.outcome.clone()) {
        Some(TransactionOutcome::Applied { reads }) => {
            PartOutcome::Applied { reads, writes: block.finish().changes }
        }
        Some(
            TransactionOutcome::Failed { reason }
            | TransactionOutcome::Aborted { reason: AbortReason::Failed(reason) },
        ) => PartOutcome::Failed(reason),
        Some(TransactionOutcome::CheckFailed { check, .. }) => PartOutcome::CheckFailed(check),
        Some(TransactionOutcome::CallFailed { failure, .. }) => PartOutcome::CallFailed(failure),
        // Its part is prepared, so a commit would follow.
        Some(TransactionOutcome::Aborted { .. }) | None => try_commit(state, block, &signed.transaction, id),
    }
}

fn try_as_participant(
    state: &mut GroupState,
    mut block: PendingBlock<'_>,
    signed: &SignedTransaction,
    id: TxId,
) -> PartOutcome {
    let Some(source) = state.ownership().coordinator(&signed.transaction) else {
        return PartOutcome::Failed(FailureReason::ForbiddenKey);
    };
    let prepare =
        Prepare { attempt: 1, since_ms: block.now_ms, transaction: signed.clone(), is_signed: true };
    match state.two_phase(&mut block).prepare(source, id, &prepare) {
        Ok(_) => try_commit(state, block, &signed.transaction, id),
        Err(Refusal::Failed(reason)) => PartOutcome::Failed(reason),
        Err(Refusal::CheckFailed(check)) => PartOutcome::CheckFailed(check),
        Err(Refusal::CallFailed(failure)) => PartOutcome::CallFailed(failure),
        Err(Refusal::Conflict) => {
            let key = keys(&signed.transaction).find(|key| state.ownership().owns(key));
            PartOutcome::Deferred(key.map_or(Stopped::Room, |key| Stopped::Lock(key.into_owned())))
        }
        Err(Refusal::Full) => PartOutcome::Deferred(Stopped::Room),
    }
}

fn try_commit(
    state: &mut GroupState,
    mut block: PendingBlock<'_>,
    transaction: &Transaction,
    id: TxId,
) -> PartOutcome {
    let effects = state.effects().get(&id).cloned();
    let calls = Calls::Replay(effects.as_deref());
    match state.runner(&mut block).run_ops(transaction, Part::Owned, MAX_READ_BYTES, calls) {
        Ok(reads) => PartOutcome::Applied { reads, writes: block.finish().changes },
        Err(Stop::Failed(reason)) => PartOutcome::Failed(reason),
        Err(Stop::CallFailed(failure)) => PartOutcome::CallFailed(failure),
        Err(Stop::Deferred) => PartOutcome::Deferred(Stopped::Full),
    }
}

/// Restores a group's state, without the open transactions that share no key with this one and so cannot affect it.
fn restore(
    store: &dyn Store,
    genesis: &Genesis,
    group: GroupId,
    id: TxId,
    transaction: &Transaction,
) -> Result<GroupState, LedgerError> {
    let mut state = GroupState::first(genesis, group, Scheme::Ed25519);
    let wanted: BTreeSet<Key> = keys(transaction).map(|key| lock_scope(&key)).collect();
    let (mut result, mut next) = (Ok(()), Some(Key(vec![0])));
    while let Some(from) = next.take() {
        store.visit_reserved(&from, &mut |key, entry| {
            match Record::of(&key) {
                // The remaining records do not affect a dry run.
                Some(Record::Sent(..) | Record::Expiry(_)) => return ControlFlow::Break(()),
                // Execution ignores handoffs, which accumulate for good.
                Some(Record::Handoff(id)) if id < u32::MAX => next = Some(Record::Handoff(u32::MAX).key()),
                Some(record) if !concerns(record, &entry, id, &wanted) => {}
                _ => result = state.restore(&key, &entry),
            }
            if result.is_ok() && next.is_none() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
    }
    result?;
    for key in wanted.iter().map(|key| record_of(key).key()) {
        store.entry(&key).map_or(Ok(()), |entry| state.restore(&key, &entry))?;
    }
    state.restored();
    Ok(state)
}

/// The key by which transactions can conflict on this one: the descriptor for all keys of a contract.
fn lock_scope(key: &Key) -> Key {
    descriptor_key_of(key).unwrap_or_else(|| key.clone())
}

/// Whether a record may matter. An unreadable one does, so that restoring it reports the error.
fn concerns(record: Record, entry: &Entry, id: TxId, wanted: &BTreeSet<Key>) -> bool {
    let Value::Record(bytes) = &entry.value else { return false };
    let shares =
        |other: &SignedTransaction| keys(&other.transaction).any(|key| wanted.contains(&lock_scope(&key)));
    match record {
        Record::Coordinator(other) if other != id => {
            CoordinatorRecord::decode(bytes).map_or(true, |known| shares(&known.transaction))
        }
        Record::Participant(_) => ParticipantRecord::decode(bytes).map_or(true, |known| match &known.stage {
            ParticipantStage::Prepared { transaction, .. } => shares(transaction),
            ParticipantStage::Refused | ParticipantStage::Decided { .. } | ParticipantStage::Ended { .. } => {
                false
            }
        }),
        Record::Ended(_) | Record::Effects(_) | Record::Attempt(_) => false,
        _ => true,
    }
}

/// The transaction's keys that others lock or claim.
fn blockers(
    state: &GroupState,
    store: &dyn Store,
    id: TxId,
    transaction: &Transaction,
    now_ms: u64,
) -> Vec<(Key, TxId)> {
    let since_ms = match state.ownership().place(transaction) {
        Place::Here => BEFORE_CLAIMS,
        Place::Across(_) | Place::Elsewhere => state.locks().claimed_since(&id).unwrap_or(now_ms),
    };
    let holder = Holder { id, attempt: 0 };
    let blocked = |(key, mode)| {
        // An expired key shares no lock.
        let is_overdue =
            state.locks().is_locked(&key) && store.entry(&key).is_some_and(|it| it.has_expired(now_ms));
        let mode = if is_overdue { Mode::Write } else { mode };
        let modes = BTreeMap::from([(key, mode)]);
        let request = Request { holder, since_ms, expires_at_ms: transaction.expires_at_ms, modes };
        match state.locks().judge(&request, &|key| store.entry(key).map(|entry| entry.value)) {
            Outcome::Conflict { key, holder } => Some((key, holder.id)),
            Outcome::Granted | Outcome::Impossible { .. } | Outcome::Full => None,
        }
    };
    let modes = Part::Owned.modes(transaction, state.ownership(), state.group().planted);
    modes.unwrap_or_default().into_iter().filter_map(blocked).collect()
}

/// Combines the parts' results into the outcome that the coordinator would record. `owner` returns a key's group. A missing
/// part counts as waiting.
pub fn put_together(
    transaction: &Transaction,
    owner: impl Fn(&Key) -> GroupId,
    mut parts: BTreeMap<GroupId, PartOutcome>,
) -> Simulated {
    let Some(coordinator) = groups_of(transaction, &owner).next() else {
        return Simulated::Ends(TransactionOutcome::Failed { reason: FailureReason::ForbiddenKey });
    };
    let own = match parts.remove(&coordinator) {
        Some(PartOutcome::Applied { reads, .. }) => reads,
        Some(PartOutcome::Failed(reason)) => return Simulated::Ends(TransactionOutcome::Failed { reason }),
        Some(PartOutcome::CheckFailed(check)) => {
            return Simulated::Ends(TransactionOutcome::CheckFailed { check, aborted: false });
        }
        Some(PartOutcome::CallFailed(failure)) => {
            return Simulated::Ends(TransactionOutcome::CallFailed { failure, aborted: false });
        }
        Some(PartOutcome::Deferred(stopped)) => return Simulated::Waits(coordinator, stopped),
        Some(PartOutcome::Repeated) => return Simulated::Repeated,
        Some(PartOutcome::Expired) => return Simulated::Expired,
        Some(PartOutcome::ExpiryTooFar(latest_ms)) => return Simulated::ExpiryTooFar(latest_ms),
        None => return Simulated::Waits(coordinator, Stopped::Room),
    };
    let abort = |reason| Simulated::Ends(TransactionOutcome::Aborted { reason: AbortReason::Failed(reason) });
    let failed = |part: &PartOutcome| match part {
        PartOutcome::Failed(reason) => Some(abort(*reason)),
        &PartOutcome::CheckFailed(check) => {
            Some(Simulated::Ends(TransactionOutcome::CheckFailed { check, aborted: true }))
        }
        &PartOutcome::CallFailed(failure) => {
            Some(Simulated::Ends(TransactionOutcome::CallFailed { failure, aborted: true }))
        }
        _ => None,
    };
    // A part that only waits is retried, so a failing part decides the outcome.
    if let Some(aborted) = parts.values().find_map(failed) {
        return aborted;
    }
    let (mut reads, is_alone) = (BTreeMap::from([(coordinator, own)]), parts.is_empty());
    for (group, part) in parts {
        match part {
            PartOutcome::Applied { reads: read, .. } => drop(reads.insert(group, read)),
            PartOutcome::Deferred(stopped) => return Simulated::Waits(group, stopped),
            _ => return Simulated::Waits(group, Stopped::Room),
        }
    }
    if !is_alone && reads.values().map(|reads| reads_size(reads)).sum::<usize>() > MAX_READ_BYTES {
        return abort(FailureReason::ReadTooLarge);
    }
    let mut reads: BTreeMap<GroupId, _> =
        reads.into_iter().map(|(group, reads)| (group, reads.into_iter())).collect();
    let read = |op: &Op| reads.get_mut(&owner(&*returned_key(transaction, op)?))?.next();
    Simulated::Ends(TransactionOutcome::Applied { reads: transaction.ops.iter().filter_map(read).collect() })
}
