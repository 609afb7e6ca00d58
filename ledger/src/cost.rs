//! Estimates of how much of a block's budgets a transaction uses. They are local policy: they decide what a node admits, batches
//! and proposes, and never what a block does or whether it is valid.

mod budget;
mod modules;
mod sizes;
#[cfg(test)]
mod tests;

pub use budget::{Budget, Fit, batch_capacity};
pub use sizes::EntrySizes;

use crate::execute::fuel::TRANSACTION_FUEL;
use crate::execute::{MAX_LOADED_BYTES, MAX_RECEIPT_BYTES, RECEIPT_BYTES};
use crate::model::transaction::MAX_READ_BYTES;
use witan_types::IdentifiedTransaction;

/// The loaded bytes that a block's own transactions can rely on: messages of other groups may use the other half.
const LOAD_BUDGET: usize = MAX_LOADED_BYTES / 2;
/// The weight of a full block.
const BLOCK_WEIGHT: usize = MAX_RECEIPT_BYTES;
/// The weight of a transaction's byte, at the default block size.
pub(crate) const BYTE_WEIGHT: usize = 2;
/// The largest weight in each cost class but the last.
const CLASS_WEIGHTS: [usize; 4] =
    [BLOCK_WEIGHT / 1_024, BLOCK_WEIGHT / 256, BLOCK_WEIGHT / 64, BLOCK_WEIGHT / 16];
/// Receipt bytes and loaded bytes for each byte of a transaction, above which it is expensive. At these ratios the largest batch
/// uses half of each budget.
const RECEIPT_RATIO: usize = 4;
const LOAD_RATIO: usize = 128;
/// The factor by which the estimate of a transaction's reads grows when a block had no room for them again.
const ESCALATION: usize = 4;

/// A transaction's expected use of a block.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Cost {
    /// Its encoding.
    pub(crate) bytes: usize,
    /// Its receipt, with what its gets return.
    pub(crate) receipt: usize,
    /// Bytes that it loads from state or copies.
    pub(crate) loaded: usize,
    /// The fuel of its contract ops in this shard, with that for loading their code.
    pub(crate) fuel: u64,
    /// Whether it sends prepares to other groups.
    pub(crate) is_cross_group: bool,
}

impl Cost {
    /// The cost of a transaction if it reads nothing.
    pub fn minimum(known: &IdentifiedTransaction) -> Cost {
        Cost { bytes: known.size(), receipt: RECEIPT_BYTES, loaded: 0, fuel: 0, is_cross_group: false }
    }

    /// Whether execution, and not size, limits how many such transactions a block holds.
    pub fn is_expensive(&self) -> bool {
        self.receipt > self.bytes.saturating_mul(RECEIPT_RATIO)
            || self.loaded > self.bytes.saturating_mul(LOAD_RATIO)
            || self.fuel > 0
    }

    /// Whether it is in the lowest cost class: a block has room for a thousand such transactions.
    pub fn is_light(&self) -> bool {
        self.class() == 0
    }

    /// Its largest share of any budget, where [`BLOCK_WEIGHT`] is all of it.
    pub(crate) fn weight(&self) -> usize {
        let loaded = self.loaded / (LOAD_BUDGET / BLOCK_WEIGHT);
        let fuel = usize::try_from(self.fuel.saturating_mul(BLOCK_WEIGHT as u64) / TRANSACTION_FUEL)
            .unwrap_or(usize::MAX);
        self.bytes.saturating_mul(BYTE_WEIGHT).max(self.receipt).max(loaded).max(fuel)
    }

    /// Its cost class, from 0 for the lightest.
    pub(crate) fn class(&self) -> usize {
        let weight = self.weight();
        CLASS_WEIGHTS.partition_point(|largest| *largest < weight)
    }

    /// A newer estimate. The receipt never shrinks, so a client gains nothing by resizing values back and forth.
    pub(crate) fn revised(self, newer: Cost) -> Cost {
        Cost { receipt: self.receipt.max(newer.receipt), ..newer }
    }

    /// The estimate after it proved too low again. One without reads is exact, and stays.
    pub(crate) fn escalated(self) -> Cost {
        let reads = self.receipt.saturating_sub(RECEIPT_BYTES);
        Cost { receipt: RECEIPT_BYTES + reads.saturating_mul(ESCALATION).min(MAX_READ_BYTES), ..self }
    }
}
