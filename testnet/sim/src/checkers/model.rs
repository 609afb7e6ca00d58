//! The reference model of leases and bounded counters: one map without shards or locks, on which transactions run one at
//! a time in the order of their receipts. Under two-phase locking, that is a serialization order.

use super::{CheckResult, Ownership, Promise, ensure};
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::execute::keys;
use witan_ledger::records::Record;
use witan_ledger::{BlockCommit, Receipt, TransactionOutcome, Value};
use witan_types::{Check, Key, Op, SignedTransaction, Transaction, TxId};

/// The prefix of the keys that the model covers. No transaction mixes them with others.
pub(crate) const PREFIX: &str = "model/";

type State = BTreeMap<Key, Value>;

#[derive(Debug, Default)]
pub(crate) struct Model {
    state: State,
    submitted: BTreeMap<TxId, Transaction>,
    /// The transactions that locked their keys in an earlier block than that of their receipt.
    prepared: BTreeSet<TxId>,
}

fn is_covered(key: &Key) -> bool {
    key.0.starts_with(PREFIX.as_bytes())
}

fn expire(state: &mut State, key: &Key, now_ms: u64) {
    if matches!(state.get(key), Some(Value::Expiring { expires_at_ms, .. }) if *expires_at_ms <= now_ms) {
        state.remove(key);
    }
}

fn count(state: &State, key: &Key) -> i128 {
    if let Some(Value::Counter(count)) = state.get(key) { *count } else { 0 }
}

/// Returns the reads, or the index of the failed check; `Err(None)` if an op fails.
fn run(
    state: &mut State,
    transaction: &Transaction,
    now_ms: u64,
) -> Result<Vec<Option<Value>>, Option<usize>> {
    let holds = |check: &Check| match check {
        Check::Absent { key } => !state.contains_key(key),
        Check::Value { key, value } => {
            matches!(state.get(key), Some(Value::Expiring { bytes, .. }) if bytes == value)
        }
        Check::AtLeast { key, bound } => count(state, key) >= *bound,
        Check::AtMost { key, bound } => count(state, key) <= *bound,
        _ => false,
    };
    if let Some(index) = transaction.checks.iter().position(|check| !holds(check)) {
        return Err(Some(index));
    }
    let mut reads = Vec::new();
    for op in transaction.ops.iter().cloned() {
        match op {
            Op::Get { key } => reads.push(state.get(&key).cloned()),
            Op::Delete { key } => drop(state.remove(&key)),
            Op::PutExpiring { key, value, ttl_ms } => {
                state.insert(key, Value::Expiring { bytes: value, expires_at_ms: now_ms + ttl_ms });
            }
            Op::Renew { key, ttl_ms } => match state.get_mut(&key) {
                Some(Value::Expiring { expires_at_ms, .. }) => *expires_at_ms = now_ms + ttl_ms,
                _ => return Err(None),
            },
            Op::AddBounded { key, delta, min, max }
                if !(min..=max).contains(&(count(state, &key) + delta)) =>
            {
                return Err(None);
            }
            Op::Add { key, delta } | Op::AddBounded { key, delta, .. } => {
                let sum = count(state, &key) + delta;
                state.insert(key, Value::Counter(sum));
            }
            _ => return Err(None),
        }
    }
    Ok(reads)
}

impl Model {
    pub(crate) fn submitted(&mut self, signed: &SignedTransaction) {
        if keys(&signed.transaction).any(|key| is_covered(&key)) {
            self.submitted.insert(signed.id(), signed.transaction.clone());
        }
    }

    /// Checks a group's next block, which `ownership` has already seen.
    pub(crate) fn executed(&mut self, commit: &BlockCommit, ownership: &Ownership) -> CheckResult {
        let now_ms = commit.block.header.time_ms;
        let serves = |key: &Key| ownership.serves(commit.outcome.group, key);
        for receipt in &commit.receipts {
            let was_prepared = self.prepared.remove(&receipt.id);
            let Some(transaction) = self.submitted.remove(&receipt.id) else { continue };
            let is_local = !was_prepared && keys(&transaction).all(|key| serves(&key));
            if is_local {
                keys(&transaction).for_each(|key| expire(&mut self.state, &key, now_ms));
            }
            // A cross-shard transaction may have failed on an earlier state.
            if is_local || receipt.outcome.reason().is_none() {
                self.replay(&transaction, receipt, now_ms)?;
            }
        }
        for (key, entry) in &commit.changes {
            let stored = entry.as_ref().map(|entry| &entry.value);
            if let (Some(Record::Coordinator(id)), Some(_)) = (Record::of(key), stored) {
                self.prepared.insert(id);
            }
            // A participant's counters trail the decisions.
            if is_covered(key) && serves(key) && !matches!(stored, Some(Value::Counter(_))) {
                expire(&mut self.state, key, now_ms);
                let expected = self.state.get(key);
                ensure(Promise::Serializability, stored == expected, || {
                    format!("{key:?} holds {stored:?} at time {now_ms}, but the model has {expected:?}")
                })?;
            }
        }
        Ok(())
    }

    fn replay(&mut self, transaction: &Transaction, receipt: &Receipt, now_ms: u64) -> CheckResult {
        let mut after = self.state.clone();
        let expected = run(&mut after, transaction, now_ms);
        let found = match &receipt.outcome {
            TransactionOutcome::Applied { reads } => {
                self.state = after;
                Ok(reads.iter().map(|read| read.entry.clone().map(|entry| entry.value)).collect())
            }
            failed => Err((failed.reason() == Some("CHECK_FAILED"))
                .then(|| failed.failed_check().map_or(0, usize::from))),
        };
        ensure(Promise::Serializability, found == expected, || {
            format!("{transaction:?} gave {found:?} at time {now_ms}, but the model gives {expected:?}")
        })
    }
}
