//! A bounded cache of contracts' descriptors, and the estimates of fuel made from it.

use crate::execute::contracts::descriptor_in;
use crate::ledger::Ledger;
use crate::model::value::Entry;
use crate::store::Store;
use std::collections::BTreeSet;
use witan_types::contract::{Descriptor, descriptor_key};
use witan_types::{Hash, Key, Lookup, Transaction};
use witan_wasm::load_fuel;

/// The number of descriptors at which the cache starts afresh.
const MAX_DESCRIPTORS: usize = 16_384;
/// Estimates run on the event loop, so they read at most this many descriptors between two blocks. Beyond that, a contract
/// that is not cached counts as absent.
const MAX_READS: usize = 4_096;

#[derive(Debug, Default)]
pub(super) struct Modules {
    descriptors: Lookup<Key, Option<Descriptor>>,
    /// Store reads since the last block.
    reads: usize,
}

impl Modules {
    /// Forgets the descriptors that a block has changed.
    pub(super) fn observe(&mut self, changes: &[(Key, Option<Entry>)]) {
        self.reads = 0;
        for (key, _) in changes.iter().filter(|(key, _)| key.0.starts_with(b"@/")) {
            self.descriptors.remove(key);
        }
    }

    /// The fuel that a transaction takes in this shard from a block that has loaded these modules. Also returns the
    /// modules for which it pays.
    pub(super) fn fuel<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        transaction: &Transaction,
        loaded: Option<&BTreeSet<Hash>>,
    ) -> (u64, Vec<Hash>) {
        let (mut fuel, mut modules) = (0_u64, Vec::new());
        for op in &transaction.ops {
            let key = op.contract(&transaction.signer).map(|contract| descriptor_key(&contract));
            let Some(key) = key.filter(|key| ledger.state().ownership().owns(key)) else { continue };
            let load = match (op.code(), self.descriptor(ledger, key)) {
                (Some(code), _) => load_fuel(code.len()),
                (None, Some(Descriptor { code_hash, code_bytes, .. }))
                    if !modules.contains(&code_hash) && !loaded.is_some_and(|it| it.contains(&code_hash)) =>
                {
                    modules.push(code_hash);
                    load_fuel(code_bytes as usize)
                }
                (None, _) => 0,
            };
            fuel = fuel.saturating_add(op.fuel().unwrap_or(0)).saturating_add(load);
        }
        (fuel, modules)
    }

    fn descriptor<S: Store>(&mut self, ledger: &Ledger<S>, key: Key) -> Option<Descriptor> {
        if let Some(known) = self.descriptors.get(&key) {
            return *known;
        }
        if self.reads >= MAX_READS {
            return None;
        }
        self.reads += 1;
        if self.descriptors.len() >= MAX_DESCRIPTORS {
            self.descriptors = Lookup::default();
        }
        let descriptor = descriptor_in(ledger.entry(&key).as_ref());
        self.descriptors.insert(key, descriptor);
        descriptor
    }
}
