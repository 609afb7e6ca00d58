//! The recorder of client observations: list transactions for the strict serializability check, and snapshots of all
//! balances for the conservation check.

use super::{CheckResult, Promise, ensure};
use crate::report::Across;
use std::collections::{BTreeMap, BTreeSet};
use witan_checks::history::{History, MicroOperation, Outcome, Transaction, check};
use witan_checks::list_append::{fill_reads, value_of};
use witan_ledger::{AbortReason, Read, Receipt, TransactionOutcome, Value};
use witan_types::{Key, Op, SignedTransaction, TxId};

/// The client observations of a run.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    history: History,
    /// Each transaction's index in the history.
    places: BTreeMap<TxId, usize>,
    /// The history key assigned to each list.
    lists: BTreeMap<Key, u64>,
    /// Pending transactions that read every balance.
    snapshots: BTreeSet<TxId>,
    /// Number of balance snapshots that returned a result.
    pub(crate) snapshots_read: usize,
    /// The outcome of each cross-shard transaction that was reported to a client.
    ended: BTreeMap<TxId, TransactionOutcome>,
    /// Whether each reported transaction was executed or has expired.
    has_run: BTreeMap<TxId, bool>,
}

impl Recorder {
    /// Records an invocation, if the transaction consists only of list appends and list reads.
    pub(crate) fn invoke(&mut self, now_us: u64, signed: &SignedTransaction) {
        let transaction = &signed.transaction;
        let operations: Option<Vec<MicroOperation>> =
            transaction.ops.iter().map(|op| self.operation(op)).collect();
        let Some(operations) = operations.filter(|_| transaction.conditions().next().is_none()) else {
            return;
        };
        self.places.insert(signed.id(), self.history.transactions.len());
        self.history.transactions.push(Transaction {
            client: transaction.salt,
            invoked_us: now_us,
            completed_us: None,
            outcome: Outcome::Unknown,
            operations,
        });
    }

    fn operation(&mut self, op: &Op) -> Option<MicroOperation> {
        match op {
            Op::Append { key, item } => {
                Some(MicroOperation::Append { key: self.list(key)?, value: value_of(item)? })
            }
            Op::Get { key } => Some(MicroOperation::Read { key: self.list(key)?, values: None }),
            _ => None,
        }
    }

    fn list(&mut self, key: &Key) -> Option<u64> {
        let next = self.lists.len() as u64;
        key.0.starts_with(b"list").then(|| *self.lists.entry(key.clone()).or_insert(next))
    }

    /// Marks a transaction as a snapshot of all balances.
    pub(crate) fn reads_all_balances(&mut self, id: TxId) {
        self.snapshots.insert(id);
    }

    /// Records a transaction's outcome, and checks conservation if it is a balance snapshot. The first node to report
    /// an outcome sets the completion time, since a reported outcome is durable.
    pub(crate) fn complete(&mut self, now_us: u64, issued: u128, receipt: &Receipt) -> CheckResult {
        self.report(receipt.id, true)?;
        if !receipt.participants.is_empty() {
            self.ended.entry(receipt.id).or_insert_with(|| receipt.outcome.clone());
        }
        let index = self.places.get(&receipt.id);
        let recorded = index.and_then(|index| self.history.transactions.get_mut(*index));
        if let Some(transaction) = recorded.filter(|transaction| transaction.completed_us.is_none()) {
            transaction.completed_us = Some(now_us);
            match &receipt.outcome {
                TransactionOutcome::Applied { reads } => {
                    transaction.outcome = Outcome::Committed;
                    fill_reads(&mut transaction.operations, reads.iter().map(items_of));
                }
                _ => {
                    transaction.outcome = Outcome::Aborted;
                }
            }
        }
        match &receipt.outcome {
            TransactionOutcome::Applied { reads } if self.snapshots.remove(&receipt.id) => {
                self.snapshots_read += 1;
                let sum = reads.iter().map(balance).fold(0_u128, u128::saturating_add);
                ensure(Promise::Conservation, sum == issued, || {
                    format!(
                        "transaction {} read balances that sum to {sum}, but genesis issued {issued}",
                        receipt.id
                    )
                })
            }
            _ => Ok(()),
        }
    }

    /// Checks that no transaction is reported both as executed and as expired, by any node or group.
    pub(crate) fn report(&mut self, id: TxId, has_run: bool) -> CheckResult {
        ensure(Promise::Durability, *self.has_run.entry(id).or_insert(has_run) == has_run, || {
            format!("transaction {id} was reported as expired, and also executed")
        })
    }

    /// Counts cross-shard transactions by outcome.
    pub(crate) fn across(&self) -> Across {
        let mut across = Across::default();
        for outcome in self.ended.values() {
            *match outcome {
                TransactionOutcome::Applied { .. } => &mut across.applied,
                TransactionOutcome::Aborted { reason: AbortReason::Conflict } => &mut across.conflicts,
                TransactionOutcome::Aborted { reason: AbortReason::Deadline } => &mut across.late,
                _ => &mut across.failed,
            } += 1;
        }
        across
    }

    /// Checks the recorded history for strict serializability.
    pub(crate) fn check_history(&self) -> CheckResult {
        let result = check(&self.history);
        ensure(Promise::Serializability, result.is_ok(), || {
            result.err().map(|why| why.to_string()).unwrap_or_default()
        })
    }
}

fn items_of(read: &Read) -> Vec<u64> {
    match read.entry.as_ref().map(|entry| &entry.value) {
        Some(Value::List(items)) => items.iter().filter_map(|item| value_of(item)).collect(),
        _ => Vec::new(),
    }
}

fn balance(read: &Read) -> u128 {
    match read.entry.as_ref().map(|entry| &entry.value) {
        Some(Value::Balance(balance)) => *balance,
        _ => 0,
    }
}
