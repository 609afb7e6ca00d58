//! What would become of a transaction in the next block: the code that executes blocks, on an overlay that is thrown away.
//! Each group's part is tried on the newest state of that group, so across groups this is no snapshot.

#[cfg(test)]
mod tests;

use super::overlay::Overlay;
use super::{Execution, Executor, MAX_READ_BYTES, Part, StateView, Stop, Stopped, bytes_of, keys};
use crate::directory::Directory;
use crate::error::LedgerError;
use crate::expiry;
use crate::group_state::GroupState;
use crate::locks::{BEFORE_CLAIMS, Holder, Mode, Outcome, Request};
use crate::records::Record;
use crate::store::Store;
use crate::two_phase::{CoordinatorRecord, ParticipantRecord, ParticipantStage, Place, Prepare, Refusal};
use crate::value::{AbortReason, Entry, FailureReason, Read, TransactionOutcome, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use witan_types::{Genesis, GroupId, Header, Key, Op, Scheme, SignedTransaction, Transaction, TxId, Wire};

/// What would become of a transaction's part in one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PartOutcome {
    /// It would be applied.
    Applied {
        /// What its gets of this group return, in order.
        reads: Vec<Read>,
        /// Each key of this group that it changes, ascending, with what it would hold; none if it would be gone.
        writes: Vec<(Key, Option<Entry>)>,
    },
    /// It would fail.
    Failed(FailureReason),
    /// It would wait.
    Deferred(Stopped),
    /// It has executed before, or is pending: nothing more would happen.
    Repeated,
    /// Its time has passed.
    Expired,
    /// It expires later than any transaction may; the latest possible expiry, Unix milliseconds.
    ExpiryTooFar(u64),
    /// It would fail at the check with this index, which is one of several.
    CheckFailed(u8),
}

/// A part of a transaction that was tried.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TriedPart {
    /// What would become of it.
    pub outcome: PartOutcome,
    /// Its keys that others hold, or claim since they have waited for longer, with one of those: ascending by key.
    pub locked: Vec<(Key, TxId)>,
}

/// What would become of a transaction in all its groups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Simulated {
    /// It would end so.
    Ends(TransactionOutcome),
    /// It would wait for this, in this group.
    Waits(GroupId, Stopped),
    /// It has executed before, or is pending.
    Repeated,
    /// Its time has passed.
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

/// Tries the part that a transaction has in a group, in a block of this time after `tip`, the newest block that the store
/// holds. The store must not change meanwhile. The signature is not judged.
///
/// It costs what the transaction may cost in a block, and one look at each record of a transaction that is under way.
///
/// # Errors
/// If a record can't be read: the disk is damaged.
pub fn try_part(
    store: &dyn Store,
    genesis: &Genesis,
    tip: &Header,
    time_ms: u64,
    signed: &SignedTransaction,
) -> Result<TriedPart, LedgerError> {
    try_part_under(store, (genesis, None), tip, time_ms, signed)
}

/// Like [`try_part`], with the directory. Only that has the protocol version of an added shard's first epoch.
///
/// # Errors
/// As [`try_part`].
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
    let place = state.place(transaction);
    let max_tx_lifetime_ms = state.configuration.parameters().max_tx_lifetime_ms;
    let early = match place {
        Place::Elsewhere => None,
        Place::Here | Place::Across(_) => {
            let latest_ms = time_ms.saturating_add(max_tx_lifetime_ms);
            let expires_at_ms = transaction.expires_at_ms;
            if state.coordinator.get(&id).is_some() || store.find_transaction(&id).is_some() {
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
    let executor = Executor {
        overlay: Overlay::new(&view),
        state: &mut state,
        now_ms: time_ms,
        height: tip.height.saturating_add(1),
        max_tx_lifetime_ms: genesis.parameters.max_tx_lifetime_ms,
        index: 0,
        receipt_bytes: 0,
        result: Execution::default(),
    };
    let outcome = match place {
        Place::Here | Place::Across(_) => executor.try_own(signed, id),
        Place::Elsewhere => executor.try_for_another(signed, id),
    };
    Ok(TriedPart { outcome, locked })
}

impl Executor<'_> {
    /// As the group that takes the transaction in.
    fn try_own(mut self, signed: &SignedTransaction, id: TxId) -> PartOutcome {
        self.execute(signed, id);
        if let Some((_, stopped)) = self.result.deferred.pop() {
            return PartOutcome::Deferred(stopped);
        }
        match self.result.receipts.pop().map(|receipt| receipt.outcome) {
            Some(TransactionOutcome::Applied { reads }) => {
                PartOutcome::Applied { reads, writes: self.overlay.into_changes() }
            }
            Some(
                TransactionOutcome::Failed { reason }
                | TransactionOutcome::Aborted { reason: AbortReason::Failed(reason) },
            ) => PartOutcome::Failed(reason),
            Some(TransactionOutcome::CheckFailed { check, .. }) => PartOutcome::CheckFailed(check),
            // It was locked and tried, and the others are asked: what follows is what a commit does.
            Some(TransactionOutcome::Aborted { .. }) | None => self.commit_tried(&signed.transaction),
        }
    }

    /// As a group that another one asks.
    fn try_for_another(mut self, signed: &SignedTransaction, id: TxId) -> PartOutcome {
        let Some(source) = super::groups_of(&signed.transaction, |key| self.state.slots.owner(key)).next()
        else {
            return PartOutcome::Failed(FailureReason::ForbiddenKey);
        };
        let (since_ms, transaction) = (self.now_ms, signed.clone());
        let prepare = Prepare { attempt: 1, since_ms, transaction, is_signed: true };
        match self.prepare(source, id, &prepare) {
            Ok(_) => self.commit_tried(&signed.transaction),
            Err(Refusal::Failed(reason)) => PartOutcome::Failed(reason),
            Err(Refusal::CheckFailed(check)) => PartOutcome::CheckFailed(check),
            Err(Refusal::Conflict) => {
                let key = keys(&signed.transaction).find(|key| self.state.owns(key));
                PartOutcome::Deferred(key.map_or(Stopped::Room, |key| Stopped::Lock(key.into_owned())))
            }
            Err(Refusal::Full) => PartOutcome::Deferred(Stopped::Room),
        }
    }

    fn commit_tried(mut self, transaction: &Transaction) -> PartOutcome {
        match self.run_ops(transaction, Part::Mine, MAX_READ_BYTES) {
            Ok(reads) => PartOutcome::Applied { reads, writes: self.overlay.into_changes() },
            Err(Stop::Failed(reason)) => PartOutcome::Failed(reason),
            Err(Stop::Deferred) => PartOutcome::Deferred(Stopped::Full),
        }
    }
}

/// The state of a group as its records tell it, without the transactions under way that share no key with this one:
/// those neither stop nor change it.
fn restore(
    store: &dyn Store,
    genesis: &Genesis,
    group: GroupId,
    id: TxId,
    transaction: &Transaction,
) -> Result<GroupState, LedgerError> {
    let mut state = GroupState::first(genesis, group, Scheme::Ed25519);
    let wanted: BTreeSet<Key> = keys(transaction).map(std::borrow::Cow::into_owned).collect();
    let (mut result, mut next) = (Ok(()), Some(Key(vec![0])));
    while let Some(from) = next.take() {
        store.visit_reserved(&from, &mut |key, entry| {
            match Record::of(&key) {
                // The last of all: what was said, which nothing here asks for.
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
    for key in wanted.iter().map(|key| expiry::record_of(key).key()) {
        store.entry(&key).map_or(Ok(()), |entry| state.restore(&key, &entry))?;
    }
    state.restored();
    Ok(state)
}

/// Whether a record may matter. One that can't be read does: whoever restores it says so.
fn concerns(record: Record, entry: &Entry, id: TxId, wanted: &BTreeSet<Key>) -> bool {
    let Value::Record(bytes) = &entry.value else { return false };
    let shares = |other: &SignedTransaction| keys(&other.transaction).any(|key| wanted.contains(&*key));
    match record {
        Record::Coordinator(other) if other != id => {
            CoordinatorRecord::decode(bytes).map_or(true, |known| shares(&known.transaction))
        }
        Record::Participant(_) => ParticipantRecord::decode(bytes).map_or(true, |known| match &known.stage {
            ParticipantStage::Prepared { transaction, .. } => shares(transaction),
            ParticipantStage::Refused | ParticipantStage::Decided { .. } => false,
        }),
        Record::Ended(_) => false,
        _ => true,
    }
}

/// The keys that others keep the transaction from.
fn blockers(
    state: &GroupState,
    store: &dyn Store,
    id: TxId,
    transaction: &Transaction,
    now_ms: u64,
) -> Vec<(Key, TxId)> {
    let since_ms = match state.place(transaction) {
        Place::Here => BEFORE_CLAIMS,
        Place::Across(_) | Place::Elsewhere => state.locks.claimed_since(&id).unwrap_or(now_ms),
    };
    let holder = Holder { id, attempt: 0 };
    let blocked = |(key, mode)| {
        // An expired key shares no lock.
        let is_overdue =
            state.locks.is_locked(&key) && store.entry(&key).is_some_and(|it| it.has_expired(now_ms));
        let mode = if is_overdue { Mode::Write } else { mode };
        let modes = BTreeMap::from([(key, mode)]);
        let request = Request { holder, since_ms, expires_at_ms: transaction.expires_at_ms, modes };
        match state.locks.judge(&request, &|key| store.entry(key).map(|entry| entry.value)) {
            Outcome::Conflict { key, holder } => Some((key, holder.id)),
            Outcome::Granted | Outcome::Impossible { .. } | Outcome::Full => None,
        }
    };
    state.modes_here(transaction).unwrap_or_default().into_iter().filter_map(blocked).collect()
}

/// What would become of a transaction, given each of its groups' parts: the outcome of its coordinator if nothing else happened
/// meanwhile. `owner` says whose a key is; a part that is missing counts as one that would wait.
pub fn put_together(
    transaction: &Transaction,
    owner: impl Fn(&Key) -> GroupId,
    mut parts: BTreeMap<GroupId, PartOutcome>,
) -> Simulated {
    let Some(coordinator) = super::groups_of(transaction, &owner).next() else {
        return Simulated::Ends(TransactionOutcome::Failed { reason: FailureReason::ForbiddenKey });
    };
    let own = match parts.remove(&coordinator) {
        Some(PartOutcome::Applied { reads, .. }) => reads,
        Some(PartOutcome::Failed(reason)) => return Simulated::Ends(TransactionOutcome::Failed { reason }),
        Some(PartOutcome::CheckFailed(check)) => {
            return Simulated::Ends(TransactionOutcome::CheckFailed { check, aborted: false });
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
        _ => None,
    };
    // Whoever only waits is asked again, until the one that fails has said so.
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
    if !is_alone && reads.values().map(|reads| bytes_of(reads)).sum::<usize>() > MAX_READ_BYTES {
        return abort(FailureReason::ReadTooLarge);
    }
    let mut reads: BTreeMap<GroupId, _> =
        reads.into_iter().map(|(group, reads)| (group, reads.into_iter())).collect();
    let read = |op: &Op| match op {
        Op::Get { key } => reads.get_mut(&owner(key))?.next(),
        _ => None,
    };
    Simulated::Ends(TransactionOutcome::Applied { reads: transaction.ops.iter().filter_map(read).collect() })
}
