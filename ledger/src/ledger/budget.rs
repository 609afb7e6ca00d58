//! The limits on unlisted signers, as replicas need them for admission and proposals.

use super::Ledger;
use crate::model::configuration::{Meter, OpenBudget};
use crate::model::rules::Rule;
use crate::model::transaction::{MAX_READ_BYTES, Place};
use crate::store::Store;
use witan_types::Transaction;
use witan_types::transaction::MAX_VALUE_BYTES;

/// The rate of [`Meter::Reads`] while signers are restricted and no budget is set.
const RESTRICTED_READ_BYTES: u64 = 4 << 20;

impl<S: Store> Ledger<S> {
    /// This shard's open budget after the latest block.
    pub fn open_budget(&self) -> Option<OpenBudget> {
        self.state.access().budget().filter(|_| !self.state.group().is_root())
    }

    /// The bytes per minute of [`Meter::Reads`]. Without this limit, no transaction is metered.
    pub fn open_read_rate(&self) -> Option<u64> {
        let state = &self.state;
        let is_restricted = state.access().is_restricted()
            && !state.group().is_root()
            && state.epochs().has(Rule::MeteredReads);
        self.open_budget().map(|it| it.bytes_per_minute()).or(is_restricted.then_some(RESTRICTED_READ_BYTES))
    }

    /// The bytes to set aside for a plain read whose values arrive in later blocks, because it spans shards.
    pub fn read_reserve(&self, transaction: &Transaction) -> usize {
        match self.place(transaction) {
            Place::Across(_) => MAX_READ_BYTES.min(transaction.ops.len() * MAX_VALUE_BYTES),
            Place::Here | Place::Elsewhere => 0,
        }
    }

    /// The limit that a transaction counts against, if any.
    pub fn meter(&self, transaction: &Transaction) -> Option<Meter> {
        self.open_read_rate()?;
        self.state
            .access()
            .meter(transaction)
            .filter(|it| *it == Meter::Reads || self.open_budget().is_some())
    }
}
