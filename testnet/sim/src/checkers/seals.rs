//! The seal checker: each seal is verified independently, from genesis alone, and compared with the executed result.

use super::{Agreement, CheckResult, Promise, ensure};
use witan_light::Verifier;
use witan_types::{Committee, Genesis, GroupId, Scheme, Seal};

/// Seal verifiers for one group.
#[derive(Debug)]
pub(crate) struct Seals {
    /// The group's committee, under the run's signature scheme.
    committee: Option<Committee>,
    /// The light client's verifier. `None` with stand-in signatures, which it does not support.
    light: Option<Verifier>,
}

impl Seals {
    pub(crate) fn new(genesis: &Genesis, group: GroupId, scheme: Scheme) -> Seals {
        let light = if scheme == Scheme::Ed25519 { Verifier::new(genesis).ok() } else { None };
        Seals { committee: genesis.committee(group).map(|committee| committee.under(scheme)), light }
    }

    /// Checks a seal that a node writes to its ledger.
    pub(crate) fn sealed(&self, node: usize, seal: &Seal, agreement: &Agreement) -> CheckResult {
        let by_quorum = self.committee.as_ref().is_some_and(|committee| seal.verify(committee).is_ok());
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
