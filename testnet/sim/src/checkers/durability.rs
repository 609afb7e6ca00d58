//! The durability checker: at the end of a run, every acknowledged transaction is in every node's chain exactly once,
//! as far as it is not pruned. A node must also find what it needs at every restart.

use super::{CheckResult, Promise, ensure};
use std::collections::{BTreeMap, BTreeSet};
use witan_consensus::engine::PROPOSERS_A_MEMBER;
use witan_ledger::{BlockCommit, LedgerError, Store};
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

    /// Forgets the acknowledgements above `height`, whose blocks a recovery has dropped.
    pub(crate) fn recover(&mut self, height: Height) {
        self.acknowledged.retain(|_, at| *at <= height);
    }

    /// Returns the number of acknowledged transactions.
    pub(crate) fn count(&self) -> usize {
        self.acknowledged.len()
    }

    /// Checks that a restarting member derives its leaders from as many proposers as its peers do. With fewer, it would
    /// silently expect other leaders, which shows only as timeouts. Its epoch follows the block at `base`.
    pub(crate) fn at_restart(node: usize, store: &dyn Store, base: Height, members: usize) -> CheckResult {
        let mut recent = (base + 1..=store.sealed_tip()).rev().take(members * PROPOSERS_A_MEMBER);
        let missing = recent.find(|height| store.block_header(*height).is_none());
        ensure(Promise::Durability, missing.is_none(), || {
            format!(
                "node {node} restarts without the header at {missing:?}, and so without its recent proposers"
            )
        })
    }

    /// The violation of a node whose ledger does not open.
    pub(crate) fn cannot_restart(node: usize, error: &LedgerError) -> CheckResult {
        ensure(Promise::Durability, false, || format!("node {node} cannot restart from its disk: {error}"))
    }

    /// Scans a node's stored chain for duplicate and lost transactions.
    pub(crate) fn at_end(&self, node: usize, store: &dyn Store) -> CheckResult {
        let (mut found, oldest) = (BTreeSet::new(), store.oldest_receipts().max(1));
        for height in oldest..=store.tip().unwrap_or(0) {
            for receipt in store.receipts(height) {
                ensure(Promise::Durability, found.insert(receipt.id), || {
                    format!("node {node} executed transaction {} again at height {height}", receipt.id)
                })?;
            }
        }
        let lost = self.acknowledged.iter().find(|(id, height)| **height >= oldest && !found.contains(id));
        ensure(Promise::Durability, lost.is_none(), || {
            format!("node {node} lost an acknowledged transaction: {lost:?}")
        })
    }
}
