//! Message checks that the engines share, and the construction of equivocation evidence.

use crate::engine::{Evidence, Instance, Rejected};
use std::collections::BTreeSet;
use witan_types::{Block, Committee, QuorumSignatures, Signature, Signed, ValidatorIndex};

/// Checks that a block has the chain, group and epoch of `instance`, and that its payload matches its header.
///
/// # Errors
/// The first check that the block fails.
pub fn check_block(instance: &Instance, block: &Block) -> Result<(), Rejected> {
    let header = &block.header;
    if (header.chain, header.group, header.epoch) != (instance.chain, instance.group, instance.epoch) {
        return Err(Rejected::Inconsistent("a block from a different chain, group or epoch"));
    }
    if header.height == 0 {
        return Err(Rejected::Inconsistent("a block at height 0"));
    }
    if block.is_consistent() {
        Ok(())
    } else {
        Err(Rejected::Inconsistent("a payload that does not match its header"))
    }
}

/// The context for verifying a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Verifier<'a, J> {
    /// The chain, group and epoch for which messages must be signed.
    pub(crate) instance: &'a Instance,
    pub(crate) committee: &'a Committee,
    /// The engine's rules.
    pub(crate) rules: J,
}

impl<J> Verifier<'_, J> {
    /// Checks that `author` is a member and has signed `message`.
    pub(crate) fn check_signature(
        &self,
        author: ValidatorIndex,
        message: &[u8],
        signature: &Signature,
    ) -> Result<(), Rejected> {
        if self.committee.key(author).is_none() {
            return Err(Rejected::NotAMember(author));
        }
        if self.committee.is_signed(author, message, signature) {
            Ok(())
        } else {
            Err(Rejected::BadSignature("the sender's signature"))
        }
    }

    /// Checks that a quorum has signed `message`. `what` names the certificate in the error.
    pub(crate) fn check_quorum(
        &self,
        signatures: &QuorumSignatures,
        message: &[u8],
        what: &'static str,
    ) -> Result<(), Rejected> {
        let verdict = signatures.verify(self.committee, |_| message.to_vec());
        verdict.map_err(|_| Rejected::BadSignature(what))
    }
}

/// The equivocations already reported, by validator and kind of conflict.
#[derive(Clone, Debug, Default)]
pub(crate) struct Accused(BTreeSet<(ValidatorIndex, &'static str)>);

impl Accused {
    /// Builds evidence of an equivocation, at most once per validator and kind of conflict.
    pub(crate) fn evidence(
        &mut self,
        committee: &Committee,
        validator: ValidatorIndex,
        conflict: &'static str,
        first: (Vec<u8>, Signature),
        second: (Vec<u8>, Signature),
    ) -> Option<Evidence> {
        let key = committee.key(validator).copied()?;
        let signed = |(message, signature)| Signed { key, message, signature };
        let (first, second) = (signed(first), signed(second));
        self.0.insert((validator, conflict)).then_some(Evidence { validator, key, conflict, first, second })
    }
}
