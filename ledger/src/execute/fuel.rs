//! A block's fuel. Incoming prepares, retries and the block's own transactions each have a share, so none starves another.

use std::collections::{BTreeMap, BTreeSet};
use witan_types::{Account, Hash};

/// The fuel for a block's own transactions.
pub const TRANSACTION_FUEL: u64 = 12_000_000;
/// A transaction that needs more fits a block whose earlier ones have left this much. A leader puts it last.
pub(crate) const LARGE_FUEL: u64 = 8_000_000;
pub(super) const PREPARE_FUEL: u64 = 6_000_000;
pub(super) const RETRY_FUEL: u64 = 2_000_000;

/// The block fuel needed by the contract ops of a transaction's part.
#[derive(Debug, Default)]
pub(super) struct Demand {
    /// Their declared fuel, and that for loading their code.
    pub(super) fuel: u64,
    /// The part of it that pays for loading.
    pub(super) load: u64,
    /// The hashes of the deployed modules for which it pays.
    pub(super) modules: Vec<Hash>,
}

/// The current phase's share.
#[derive(Debug, Default)]
pub(super) struct Fuel {
    /// The size of the share, unless it is that of the block's own transactions.
    shared_limit: Option<u64>,
    used: u64,
    used_by: BTreeMap<Account, u64>,
    /// The modules for which the block has paid.
    modules: BTreeSet<Hash>,
}

impl Fuel {
    /// Starts a phase whose transactions no leader has queued fairly, so one signer gets only half of it.
    pub(super) fn start_shared(&mut self, limit: u64) {
        (self.shared_limit, self.used) = (Some(limit), 0);
        self.used_by.clear();
    }

    pub(super) fn start_transactions(&mut self) {
        (self.shared_limit, self.used) = (None, 0);
    }

    pub(super) fn has_paid_for(&self, module: &Hash) -> bool {
        self.modules.contains(module)
    }

    /// A part above its signer's half counts as that half. It therefore fits whatever one other signer sends.
    pub(super) fn has_room(&self, signer: &Account, fuel: u64) -> bool {
        let used_by_signer = self.used_by.get(signer).copied().unwrap_or(0);
        match self.shared_limit {
            _ if fuel == 0 => true,
            None => self.used + fuel.min(LARGE_FUEL) <= TRANSACTION_FUEL,
            Some(limit) => {
                let counted = fuel.min(limit / 2);
                used_by_signer + counted <= limit / 2 && self.used + counted <= limit
            }
        }
    }

    pub(super) fn charge(&mut self, signer: Account, demand: Demand) {
        self.modules.extend(demand.modules);
        match self.shared_limit {
            None => self.used += demand.fuel,
            Some(limit) => {
                self.used += demand.fuel.min(limit / 2);
                *self.used_by.entry(signer).or_default() += demand.fuel;
            }
        }
    }
}
