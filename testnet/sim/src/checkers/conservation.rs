//! The conservation checker: balances summed over all groups equal the genesis supply.

use super::{CheckResult, Promise, ensure};
use witan_ledger::{Store, Value};
use witan_types::Genesis;

/// The total supply issued at genesis.
#[derive(Debug)]
pub(crate) struct Conservation {
    pub(crate) issued: u128,
}

impl Conservation {
    pub(crate) fn new(genesis: &Genesis) -> Conservation {
        Conservation { issued: genesis.balances.iter().map(|entry| entry.balance).sum() }
    }

    /// Checks the sum of the balances in `stores`. Passes if any store does not contain genesis yet.
    pub(crate) fn on_disks(&self, node: usize, stores: &[&dyn Store]) -> CheckResult {
        let mut sum = 0_u128;
        for store in stores {
            store.visit_entries(&mut |_, entry| {
                if let Value::Balance(balance) = entry.value {
                    sum = sum.saturating_add(balance);
                }
            });
        }
        let complete = stores.iter().all(|store| store.tip().is_some());
        ensure(Promise::Conservation, !complete || sum == self.issued, || {
            let heights: Vec<_> = stores.iter().filter_map(|store| store.tip()).collect();
            format!(
                "balances on node {node} sum to {sum} at heights {heights:?}, but genesis issued {}",
                self.issued
            )
        })
    }
}
