//! Charges against quotas and the open budget.

use super::{Part, Runner};
use crate::model::configuration::OpenBudget;
use crate::model::effects::Effects;
use crate::model::faults::PlantedFault;
use crate::model::transaction::{Place, reads_size};
use crate::model::value::{FailureReason, Read};
use witan_types::{Op, Transaction, TxId};

impl Runner<'_, '_> {
    pub(crate) fn check_budget(&self, transaction: &Transaction) -> Result<(), FailureReason> {
        match self.access.budget_for(transaction) {
            Some(budget) if budget.is_overdrawn(self.block.now_ms) => Err(FailureReason::QuotaExceeded),
            _ => Ok(()),
        }
    }

    /// Charges for a transaction's place in this block, which it takes even if it failed or was deferred.
    pub(crate) fn charge_inclusion(&mut self, transaction: &Transaction, id: TxId) {
        let is_free = self.group.planted.is(PlantedFault::FreeFailures)
            && self
                .block
                .result()
                .receipts
                .last()
                .is_some_and(|it| it.id == id && it.outcome.reason().is_some());
        if !is_free && self.access.budget_for(transaction).is_some() {
            self.spend(OpenBudget::base_charge(transaction));
        }
    }

    /// Charges for a cross-shard attempt, which every shard stores anew. Inclusion covers the coordinator's first.
    pub(crate) fn charge_attempt(
        &mut self,
        transaction: &Transaction,
        attempt: u64,
    ) -> Result<(), FailureReason> {
        if self.access.budget_for(transaction).is_some()
            && (attempt > 1 || self.ownership.place(transaction) == Place::Elsewhere)
        {
            self.check_budget(transaction)?;
            self.spend(OpenBudget::base_charge(transaction));
        }
        Ok(())
    }

    /// Charges for loading a part's modules, which takes block fuel even if its ops declare none.
    pub(super) fn charge_load(&mut self, transaction: &Transaction, fuel: u64) {
        if self.access.budget_for(transaction).is_some() {
            self.spend(OpenBudget::fuel_charge(fuel));
        }
    }

    /// Charges for the values that a part copies: reads into votes and receipts, and renewals and contracts' writes into
    /// history.
    pub(super) fn charge_copies(
        &mut self,
        transaction: &Transaction,
        part: Part<'_>,
        reads: &[Read],
        effects: &Effects,
    ) {
        if self.access.budget_for(transaction).is_none() {
            return;
        }
        let written = effects.writes().map(|(key, value)| OpenBudget::write_charge(key, value.as_deref()));
        let mut bytes = reads_size(reads) + written.sum::<usize>();
        for op in &transaction.ops {
            if let Op::Renew { key, .. } = op
                && part.contains(self.ownership, key)
            {
                bytes += self.block.overlay.size(key);
            }
        }
        self.spend(bytes);
    }

    /// Counts an executed transaction against its signer's quota.
    pub(crate) fn charge_quota(&mut self, transaction: &Transaction) {
        self.access.charge(transaction, self.block.now_ms, self.epochs.protocol());
    }

    fn spend(&mut self, bytes: usize) {
        self.access.spend(bytes, self.block.now_ms);
    }
}
