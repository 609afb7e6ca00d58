//! Evaluation of a transaction's checks, and the outcome that names a failed one.

use super::{Part, Runner};
use crate::model::rules::Rule;
use crate::model::value::{FailureReason, TransactionOutcome, Value, Version};
use witan_types::{Check, Key, Transaction};

impl Runner<'_, '_> {
    /// The index of the first check of a part that fails.
    pub(super) fn failing_check(&mut self, transaction: &Transaction, part: Part<'_>) -> Option<usize> {
        transaction
            .checks
            .iter()
            .position(|check| part.contains(self.ownership, &check.key()) && !self.holds(check))
    }

    /// The reason to report for a transaction whose ops fail. Its checks come first.
    pub(crate) fn first_failure(
        &mut self,
        transaction: &Transaction,
        part: Part<'_>,
        of_ops: FailureReason,
    ) -> FailureReason {
        self.failing_check(transaction, part).map_or(of_ops, |_| FailureReason::CheckFailed)
    }

    /// The outcome of a transaction that has just failed in this group. With a single check it keeps the form that every
    /// verifier decodes, since there is no doubt which one failed.
    pub(crate) fn failure(&mut self, transaction: &Transaction, reason: FailureReason) -> TransactionOutcome {
        let names_check = reason == FailureReason::CheckFailed
            && transaction.checks.len() > 1
            && self.epochs.has(Rule::NamedChecks);
        match names_check.then(|| self.failing_check(transaction, Part::Owned)?.try_into().ok()).flatten() {
            Some(check) => TransactionOutcome::CheckFailed { check, aborted: false },
            None => TransactionOutcome::Failed { reason },
        }
    }

    fn holds(&mut self, check: &Check) -> bool {
        match check {
            Check::Absent { key } => self.block.overlay.entry(key).is_none(),
            Check::Exists { key } => self.block.overlay.entry(key).is_some(),
            Check::Value { key, value } => {
                let held = self.block.overlay.entry(key).map(|entry| &entry.value);
                matches!(held, Some(Value::Bytes(bytes) | Value::Expiring { bytes, .. }) if bytes == value)
            }
            Check::Version { key, version } => {
                self.block.overlay.entry(key).map_or(Version::default(), |entry| entry.version)
                    == Version(*version)
            }
            Check::AtLeast { key, bound } => {
                self.block.overlay.counter(key).is_ok_and(|count| count >= *bound)
            }
            Check::AtMost { key, bound } => {
                self.block.overlay.counter(key).is_ok_and(|count| count <= *bound)
            }
            Check::Balance { account, at_least } => self
                .block
                .overlay
                .balance(&Key::balance_of(account))
                .is_ok_and(|balance| balance >= *at_least),
            Check::ThreePhase => true,
        }
    }
}
