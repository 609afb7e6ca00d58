//! The seal checker: each seal is verified against its epoch's committee, and compared with the executed result.

use super::{Agreement, CheckResult, Promise, ensure};
use std::collections::BTreeMap;
use witan_ledger::Directory;
use witan_light::Verifier;
use witan_types::{Committee, Epoch, Genesis, GroupId, Scheme, Seal};

/// Seal verifiers for one group.
#[derive(Debug)]
pub(crate) struct Seals {
    group: GroupId,
    scheme: Scheme,
    /// The committee of each epoch, under the run's signature scheme.
    committees: BTreeMap<Epoch, Committee>,
    /// The light client's verifier. `None` with stand-in signatures, which it does not support.
    light: Option<Verifier>,
}

impl Seals {
    pub(crate) fn new(genesis: &Genesis, group: GroupId, scheme: Scheme) -> Seals {
        let light = if scheme == Scheme::Ed25519 { Verifier::new(genesis).ok() } else { None };
        let first = genesis.committee(group).map(|committee| (Epoch(1), committee.under(scheme)));
        Seals { group, scheme, committees: first.into_iter().collect(), light }
    }

    /// Learns the epochs that the root group has ordered.
    pub(crate) fn adopt(&mut self, directory: &Directory) {
        for record in directory.epochs(self.group) {
            self.committees.entry(record.epoch).or_insert_with(|| record.committee().under(self.scheme));
        }
        if let Some(light) = &mut self.light {
            *light = Verifier::of_directory(directory).expect("the root group's epochs are consistent");
        }
    }

    /// Checks a seal that a node writes to its ledger.
    pub(crate) fn sealed(&self, node: usize, seal: &Seal, agreement: &Agreement) -> CheckResult {
        let by_quorum =
            self.committees.get(&seal.outcome.epoch).is_some_and(|committee| seal.verify(committee).is_ok());
        let by_light = self.light.as_ref().is_none_or(|light| light.verify_seal(seal).is_ok());
        let outcome = &seal.outcome;
        ensure(Promise::ValidSeals, by_quorum && by_light, || {
            format!("node {node} holds a seal that does not verify: {outcome:?}")
        })?;
        ensure(Promise::ValidSeals, agreement.outcome(outcome.height) == Some(outcome), || {
            format!("node {node} holds a seal for a result that no node executed: {outcome:?}")
        })
    }
}
