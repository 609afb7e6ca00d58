//! The accountability checker: no honest node's message is rejected, and no honest validator is accused of equivocation.
//!
//! Evidence against an attacker must be verifiable by anyone: two different messages, both signed by the accused.

use super::{CheckResult, Promise, ensure};
use std::collections::BTreeSet;
use witan_consensus::engine::Evidence;
use witan_ledger::EpochRecord;
use witan_replica::Rejection;
use witan_types::{PublicKey, Scheme};

/// The Byzantine validators, and a count of valid accusations against them.
#[derive(Debug)]
pub(crate) struct Accountability {
    /// The keys of each node.
    keys: Vec<Vec<PublicKey>>,
    scheme: Scheme,
    attackers: BTreeSet<usize>,
    accusations: u64,
}

impl Accountability {
    /// Creates a checker from the nodes' keys, in index order, and the indexes of the Byzantine ones.
    pub(crate) fn new(
        keys: Vec<Vec<PublicKey>>,
        scheme: Scheme,
        attackers: BTreeSet<usize>,
    ) -> Accountability {
        Accountability { keys, scheme, attackers, accusations: 0 }
    }

    /// Returns the number of valid accusations so far.
    pub(crate) fn accusations(&self) -> u64 {
        self.accusations
    }

    /// Checks that a rejected message came from a Byzantine node.
    pub(crate) fn rejected(&self, node: usize, from: usize, why: &Rejection) -> CheckResult {
        ensure(Promise::Innocence, self.attackers.contains(&from), || {
            format!("node {node} rejected a message from honest node {from}: {why}")
        })
    }

    /// Checks that the evidence is valid and names a Byzantine validator of one of the group's `epochs`.
    pub(crate) fn accused<'a>(
        &mut self,
        node: usize,
        evidence: &Evidence,
        mut epochs: impl Iterator<Item = &'a EpochRecord>,
    ) -> CheckResult {
        let (validator, conflict) = (evidence.validator, evidence.conflict);
        let is_seated = epochs.any(|epoch| {
            epoch.members.get(validator.at()).is_some_and(|it| it.validator.key == evidence.key)
        });
        let owner = self.keys.iter().position(|keys| keys.contains(&evidence.key));
        ensure(Promise::Innocence, is_seated && self.verifies(evidence), || {
            format!("node {node} reported validator {validator} with invalid evidence: {conflict}")
        })?;
        ensure(Promise::Innocence, owner.is_some_and(|at| self.attackers.contains(&at)), || {
            format!("node {node} reported honest validator {validator}: {conflict}")
        })?;
        self.accusations += 1;
        Ok(())
    }

    /// Verifies evidence as a third party would, using only the accused key.
    fn verifies(&self, evidence: &Evidence) -> bool {
        let Evidence { key, first, second, .. } = evidence;
        let signed = [first, second]
            .into_iter()
            .all(|signed| signed.key == *key && self.scheme.verify(key, &signed.message, &signed.signature));
        first.message != second.message && signed
    }
}
