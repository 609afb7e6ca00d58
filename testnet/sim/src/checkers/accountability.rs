//! The accountability checker: no honest node's message is rejected, and no honest validator is accused of equivocation.
//!
//! Evidence against an attacker must be verifiable by anyone: two different messages, both signed by the accused.

use super::{CheckResult, Promise, ensure};
use std::collections::BTreeSet;
use witan_consensus::engine::Evidence;
use witan_replica::Rejection;
use witan_types::{PublicKey, Scheme};

/// The Byzantine validators, and a count of valid accusations against them.
#[derive(Debug)]
pub(crate) struct Accountability {
    keys: Vec<PublicKey>,
    scheme: Scheme,
    attackers: BTreeSet<usize>,
    accusations: u64,
}

impl Accountability {
    /// Creates a checker from the validators' keys, in index order, and the indexes of the Byzantine ones.
    pub(crate) fn new(keys: Vec<PublicKey>, scheme: Scheme, attackers: BTreeSet<usize>) -> Accountability {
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

    /// Checks that the evidence is valid and names a Byzantine validator.
    pub(crate) fn accused(&mut self, node: usize, evidence: &Evidence) -> CheckResult {
        let (validator, conflict) = (evidence.validator, evidence.conflict);
        ensure(Promise::Innocence, self.verifies(evidence), || {
            format!("node {node} reported validator {validator} with invalid evidence: {conflict}")
        })?;
        ensure(Promise::Innocence, self.attackers.contains(&validator.at()), || {
            format!("node {node} reported honest validator {validator}: {conflict}")
        })?;
        self.accusations += 1;
        Ok(())
    }

    /// Verifies evidence as a third party would, using only the committee's keys.
    fn verifies(&self, evidence: &Evidence) -> bool {
        let Evidence { validator, key, first, second, .. } = evidence;
        let signed = [first, second]
            .into_iter()
            .all(|signed| signed.key == *key && self.scheme.verify(key, &signed.message, &signed.signature));
        self.keys.get(validator.at()) == Some(key) && first.message != second.message && signed
    }
}
