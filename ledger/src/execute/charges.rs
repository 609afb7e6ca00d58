//! Charges against the open budget during execution.

use super::{Executor, Part, bytes_of};
use crate::configuration::OpenBudget;
use crate::two_phase::{Place, PlantedFault};
use crate::value::{FailureReason, Read};
use witan_types::{Op, Transaction, TxId};

impl Executor<'_> {
    pub(super) fn check_budget(&self, transaction: &Transaction) -> Result<(), FailureReason> {
        match self.state.access.budget_for(transaction) {
            Some(budget) if budget.is_overdrawn(self.now_ms) => Err(FailureReason::QuotaExceeded),
            _ => Ok(()),
        }
    }

    /// Charges for a transaction's place in this block, which it takes even if it failed or was deferred.
    pub(super) fn charge_inclusion(&mut self, transaction: &Transaction, id: TxId) {
        let is_free = self.state.planted.is(PlantedFault::FreeFailures)
            && self.result.receipts.last().is_some_and(|it| it.id == id && it.outcome.reason().is_some());
        if !is_free && self.state.access.budget_for(transaction).is_some() {
            self.spend(OpenBudget::base_charge(transaction));
        }
    }

    /// Charges for a cross-shard attempt, which every shard stores anew. Inclusion covers the coordinator's first.
    pub(crate) fn charge_attempt(
        &mut self,
        transaction: &Transaction,
        attempt: u64,
    ) -> Result<(), FailureReason> {
        if self.state.access.budget_for(transaction).is_some()
            && (attempt > 1 || self.state.place(transaction) == Place::Elsewhere)
        {
            self.check_budget(transaction)?;
            self.spend(OpenBudget::base_charge(transaction));
        }
        Ok(())
    }

    /// Charges for the values that a part copies: gets into votes and receipts, and renewals into history.
    pub(super) fn charge_copies(&mut self, transaction: &Transaction, part: Part, reads: &[Read]) {
        if self.state.access.budget_for(transaction).is_none() {
            return;
        }
        let mut bytes = bytes_of(reads);
        for op in &transaction.ops {
            if let Op::Renew { key, .. } = op
                && self.is_mine(part, key)
            {
                bytes += self.overlay.size(key);
            }
        }
        self.spend(bytes);
    }

    fn spend(&mut self, bytes: usize) {
        let budget = self.state.access.budget.map(|it| it.charged(bytes, self.now_ms));
        self.state.access.set_budget(budget, &mut self.state.records);
    }
}
