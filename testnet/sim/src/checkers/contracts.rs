//! The checker of contracts. Like the [model of leases](super::model), it runs transactions one at a time in the order of
//! their receipts, or of the root group's verdicts where those come first. It predicts every output, event number, read and stored value.

pub(crate) mod bank;
pub(crate) mod books;

use super::locking::lock_change;
use super::three_phase::commit_verdicts;
use super::{CheckResult, Failure, Ownership, Promise, ensure};
use crate::report::ContractCounts;
use bank::{Draft, State, amount_in};
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::execute::keys;
use witan_ledger::records::Record;
use witan_ledger::{BlockCommit, Read, Receipt, TransactionOutcome, Value};
use witan_types::contract::{CallCause, CallFailure, CallResult, descriptor_key, result_owner};
use witan_types::{Check, GroupId, Key, Op, SignedTransaction, Transaction, TxId, Wire as _};

/// The new values of contracts' keys, without their balances.
pub(crate) type Writes = Vec<(Key, Option<Value>)>;

/// The part of an outcome that the model predicts.
#[derive(PartialEq, Eq, Debug)]
enum Verdict {
    /// With the values that it read from contracts' keys, and its results without their fuel.
    Applied(Vec<Option<Value>>, Vec<CallResult>),
    CheckFailed(usize),
    CallFailed(CallFailure),
    Failed(Option<&'static str>),
}

#[derive(Debug, Default)]
pub(crate) struct ContractModel {
    /// The contracts' keys and balances.
    state: State,
    submitted: BTreeMap<TxId, Transaction>,
    /// The transactions that locked their keys in an earlier block than that of their receipt.
    prepared: BTreeSet<TxId>,
    /// The predictions for those that a verdict has committed, until their receipts.
    predicted: BTreeMap<TxId, Verdict>,
    /// The parts that hold locks.
    locked: BTreeSet<(TxId, GroupId)>,
    /// The parts that have a [`Record::Effects`], with the time of the block that wrote it.
    effects: BTreeMap<(TxId, GroupId), u64>,
    pub(crate) counts: ContractCounts,
}

fn is_covered(key: &Key) -> bool {
    key.0.starts_with(b"@/")
}

fn result_in(read: &Read) -> Option<CallResult> {
    result_owner(&read.key.0)?;
    let Value::Bytes(bytes) = &read.entry.as_ref()?.value else { return None };
    CallResult::decode(bytes).ok()
}

/// Whether a receipt is that of a committed cross-shard transaction with contract ops.
pub(crate) fn is_call_across(receipt: &Receipt) -> bool {
    let TransactionOutcome::Applied { reads } = &receipt.outcome else { return false };
    !receipt.participants.is_empty() && reads.iter().any(|read| result_in(read).is_some())
}

fn pays(op: &Op) -> bool {
    matches!(op, Op::Transfer { .. } | Op::Call { deposit: 1.., .. } | Op::Call { withdraw: 1.., .. })
}

impl Verdict {
    fn of(outcome: &TransactionOutcome) -> Verdict {
        match outcome {
            TransactionOutcome::Applied { reads } => {
                let gets = reads.iter().filter(|it| is_covered(&it.key) && result_owner(&it.key.0).is_none());
                let results = reads.iter().filter_map(result_in).map(|it| CallResult { fuel_used: 0, ..it });
                Verdict::Applied(
                    gets.map(|it| it.entry.clone().map(|it| it.value)).collect(),
                    results.collect(),
                )
            }
            TransactionOutcome::CallFailed { failure, .. } => Verdict::CallFailed(*failure),
            failed if failed.reason() == Some("CHECK_FAILED") => {
                Verdict::CheckFailed(failed.failed_check().map_or(0, usize::from))
            }
            failed => Verdict::Failed(failed.reason()),
        }
    }

    /// Runs a transaction. `time_of` gives the block time of its nth contract op.
    fn predict(draft: &mut Draft<'_>, transaction: &Transaction, time_of: impl Fn(usize) -> u64) -> Verdict {
        let fails = |check: &Check| {
            *check != Check::ThreePhase
                && matches!(check, Check::Exists { .. }) != draft.get(&check.key()).is_some()
        };
        if let Some(index) = transaction.checks.iter().position(fails) {
            return Verdict::CheckFailed(index);
        }
        let (mut gets, mut results) = (Vec::new(), Vec::new());
        for (index, op) in transaction.ops.iter().enumerate() {
            if let Some(contract) = op.contract(&transaction.signer) {
                match draft.execute(transaction, (index, contract), time_of(results.len())) {
                    Ok(result) => results.push(result),
                    Err((cause, code)) => {
                        let op = u8::try_from(index).unwrap_or(u8::MAX);
                        return Verdict::CallFailed(CallFailure { op, cause, code });
                    }
                }
            } else if let Op::Get { key } = op
                && is_covered(key)
            {
                gets.push(draft.get(key).cloned());
            }
        }
        Verdict::Applied(gets, results)
    }
}

impl ContractModel {
    pub(crate) fn submitted(&mut self, signed: &SignedTransaction) {
        if keys(&signed.transaction).any(|key| is_covered(&key)) {
            self.submitted.insert(signed.id(), signed.transaction.clone());
        }
    }

    /// Checks a group's next block, which `ownership` has already seen. Returns the writes of the calls that it decides.
    pub(crate) fn executed(
        &mut self,
        commit: &BlockCommit,
        ownership: &Ownership,
    ) -> Result<Vec<(TxId, Writes)>, Failure> {
        let (group, now_ms) = (commit.outcome.group, commit.block.header.time_ms);
        let mut writes: Vec<_> =
            commit_verdicts(commit).filter_map(|id| Some((id, self.anticipate(id, ownership)?))).collect();
        for receipt in &commit.receipts {
            let was_prepared = self.prepared.remove(&receipt.id);
            let Some(transaction) = self.submitted.remove(&receipt.id) else { continue };
            self.count(&transaction, receipt);
            if let Some(expected) = self.predicted.remove(&receipt.id) {
                let found = Verdict::of(&receipt.outcome);
                ensure(Promise::Serializability, found == expected, || {
                    format!(
                        "{transaction:?} gave {found:?} after a verdict, but the model gives {expected:?}"
                    )
                })?;
                continue;
            }
            let is_local = !was_prepared && keys(&transaction).all(|key| ownership.serves(group, &key));
            let is_predictable = match Verdict::of(&receipt.outcome) {
                Verdict::Applied(..) => true,
                // The model does not know the signers' balances.
                Verdict::Failed(_) if receipt.outcome.is_abort() || transaction.ops.iter().any(pays) => false,
                // A cross-shard transaction may have failed on an earlier state.
                _ => is_local,
            };
            if is_predictable {
                writes.push((receipt.id, self.replay(&transaction, receipt, now_ms, was_prepared)?));
            }
        }
        for (key, entry) in commit.changes.iter().filter(|(key, _)| is_covered(key)) {
            let (stored, expected) = (entry.as_ref().map(|entry| &entry.value), self.state.get(key));
            ensure(Promise::Serializability, stored == expected || !ownership.serves(group, key), || {
                format!("{key:?} holds {stored:?}, but the receipts give {expected:?}")
            })?;
        }
        self.follow_records(commit)?;
        Ok(writes)
    }

    /// Applies a transaction that a verdict commits before its receipt. Its shards still hold its effects, whose records
    /// tell when each call ran.
    fn anticipate(&mut self, id: TxId, ownership: &Ownership) -> Option<Writes> {
        let transaction = self.submitted.get(&id).filter(|_| !self.predicted.contains_key(&id))?;
        let contracts: Vec<_> =
            transaction.ops.iter().filter_map(|op| op.contract(&transaction.signer)).collect();
        let time_of = |nth: usize| {
            let key = contracts.get(nth).map(descriptor_key)?;
            let mut prepares = self.effects.range((id, GroupId(0))..=(id, GroupId(u32::MAX)));
            prepares.find(|((_, group), _)| ownership.serves(*group, &key)).map(|(_, ms)| *ms)
        };
        let mut draft = Draft { state: &self.state, writes: BTreeMap::new() };
        let expected = Verdict::predict(&mut draft, transaction, |nth| time_of(nth).unwrap_or(0));
        let writes = Writes::from_iter(draft.writes);
        self.predicted.insert(id, expected);
        Some(self.apply(writes))
    }

    fn replay(
        &mut self,
        transaction: &Transaction,
        receipt: &Receipt,
        now_ms: u64,
        was_prepared: bool,
    ) -> Result<Writes, Failure> {
        let found = Verdict::of(&receipt.outcome);
        // A cross-shard call sees the time of the block that prepared it. Its output tells which of those that was.
        // A retry is prepared even if slot moves have left it without participants.
        let prepares = self.effects.range((receipt.id, GroupId(0))..=(receipt.id, GroupId(u32::MAX)));
        let time_of = |nth: usize| match &found {
            Verdict::Applied(_, results) if was_prepared => {
                let reported = results.get(nth).map(|result| amount_in(&result.output));
                prepares.clone().map(|(_, ms)| *ms).find(|ms| Some(i128::from(*ms)) == reported).unwrap_or(0)
            }
            _ => now_ms,
        };
        let mut draft = Draft { state: &self.state, writes: BTreeMap::new() };
        let expected = Verdict::predict(&mut draft, transaction, time_of);
        ensure(Promise::Serializability, found == expected, || {
            format!("{transaction:?} gave {found:?} at time {now_ms}, but the model gives {expected:?}")
        })?;
        let writes = if matches!(found, Verdict::Applied(..)) {
            Writes::from_iter(draft.writes)
        } else {
            Writes::new()
        };
        Ok(self.apply(writes))
    }

    /// Returns the writes without the balances.
    fn apply(&mut self, mut writes: Writes) -> Writes {
        for (key, value) in &writes {
            match value {
                Some(value) => self.state.insert(key.clone(), value.clone()),
                None => self.state.remove(key),
            };
        }
        writes.retain(|(key, _)| is_covered(key));
        writes
    }

    /// Checks that a shard keeps the effects of a part only while that holds its locks.
    fn follow_records(&mut self, commit: &BlockCommit) -> CheckResult {
        let (group, now_ms) = (commit.outcome.group, commit.block.header.time_ms);
        for (key, entry) in &commit.changes {
            match (Record::of(key), entry) {
                (Some(Record::Coordinator(id)), Some(_)) => drop(self.prepared.insert(id)),
                (Some(Record::Effects(id)), Some(_)) => drop(self.effects.insert((id, group), now_ms)),
                (Some(Record::Effects(id)), None) => drop(self.effects.remove(&(id, group))),
                _ => {}
            }
            if let Some((id, taken_at_ms)) = lock_change(key, entry.as_ref()) {
                match taken_at_ms {
                    Some(_) => self.locked.insert((id, group)),
                    None => self.locked.remove(&(id, group)),
                };
            }
        }
        let orphan = self.effects.keys().find(|part| !self.locked.contains(part));
        ensure(Promise::NoOrphans, orphan.is_none(), || {
            format!("the effects of {orphan:?} outlive its locks")
        })
    }

    fn count(&mut self, transaction: &Transaction, receipt: &Receipt) {
        let (counts, cause) = (&mut self.counts, receipt.outcome.failed_call().map(|it| it.cause));
        counts.failures += u64::from(cause.is_some());
        counts.out_of_fuel += u64::from(cause == Some(CallCause::OutOfFuel));
        counts.across += u64::from(is_call_across(receipt));
        for op in transaction.ops.iter().filter(|_| receipt.outcome.reason().is_none()) {
            counts.deploys += u64::from(matches!(op, Op::Deploy { .. }));
            counts.upgrades += u64::from(matches!(op, Op::Upgrade { .. }));
            counts.calls += u64::from(matches!(op, Op::Call { .. }));
            counts.withdrawals += u64::from(matches!(op, Op::Call { withdraw: 1.., .. }));
        }
    }

    /// Checks a network at rest: the shards store exactly the model's state, and no effects.
    pub(crate) fn at_rest(&self, ownership: &Ownership) -> CheckResult {
        ensure(Promise::NoOrphans, self.effects.is_empty(), || {
            format!("these parts still have effects: {:?}", self.effects)
        })?;
        let entries = ownership.entries().filter(|(key, _)| is_covered(key) || self.state.contains_key(key));
        let stored: BTreeMap<&Key, &Value> = entries.map(|(key, entry)| (key, &entry.value)).collect();
        self.state.keys().chain(stored.keys().copied()).try_for_each(|key| {
            let (stored, expected) = (stored.get(key).copied(), self.state.get(key));
            ensure(Promise::Serializability, stored == expected, || {
                format!("{key:?} ends with {stored:?}, but the receipts give {expected:?}")
            })
        })
    }
}
