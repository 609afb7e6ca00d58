//! The durability checker: at the end of a run, every acknowledged transaction is in every node's chain exactly once.

use super::{CheckResult, Promise, ensure};
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::{BlockCommit, Store};
use witan_types::{Height, TxId};

/// Acknowledged transactions, with the height of their first acknowledgement.
#[derive(Debug, Default)]
pub(crate) struct Durability {
    acknowledged: BTreeMap<TxId, Height>,
}

impl Durability {
    /// Records a commit notification, and checks that none of its transactions was acknowledged at another height.
    pub(crate) fn acknowledge(&mut self, commit: &BlockCommit) -> CheckResult {
        let height = commit.outcome.height;
        for receipt in &commit.receipts {
            let first = *self.acknowledged.entry(receipt.id).or_insert(height);
            ensure(Promise::Durability, first == height, || {
                format!("transaction {} was acknowledged at height {first} and at {height}", receipt.id)
            })?;
        }
        Ok(())
    }

    /// Returns the number of acknowledged transactions.
    pub(crate) fn count(&self) -> usize {
        self.acknowledged.len()
    }

    /// Scans a node's stored chain for duplicate and lost transactions.
    pub(crate) fn at_end(&self, node: usize, store: &dyn Store) -> CheckResult {
        let mut found = BTreeSet::new();
        for height in 1..=store.tip().unwrap_or(0) {
            for receipt in store.receipts(height) {
                ensure(Promise::Durability, found.insert(receipt.id), || {
                    format!("node {node} executed transaction {} again at height {height}", receipt.id)
                })?;
            }
        }
        let lost = self.acknowledged.iter().find(|(id, _)| !found.contains(id));
        ensure(Promise::Durability, lost.is_none(), || {
            format!("node {node} lost an acknowledged transaction: {lost:?}")
        })
    }
}
