//! Quorum certificates (QCs), order certificates and timeout certificates (TCs).

use super::HotStuff;
use super::faults::Verifier;
use crate::engine::{Instance, Rejected};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use witan_types::codec::bounded;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{BlockId, QuorumSignatures, ValidatorIndex};

/// A HotStuff round; the first is 1. The epoch's base block counts as certified in round 0.
pub type Round = u64;

/// The kind of a signed statement. It is part of the signing domain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A leader's proposal. The signature covers the round, the block id, and a digest of the certificates that justify
    /// the proposal.
    Proposal = 0,
    /// A vote. The signature covers the round and the block id.
    Vote = 1,
    /// An order vote, which is a second-phase vote for a certified block. The signature covers the round and the block
    /// id.
    OrderVote = 2,
    /// A timeout. The signature covers the round that timed out and the round of the signer's highest QC.
    Timeout = 3,
}

impl Kind {
    /// The bytes signed for `statement` of this kind.
    pub fn signing_bytes<T: BorshSerialize>(self, instance: &Instance, statement: &T) -> Vec<u8> {
        instance.domain::<HotStuff>(self as u8).signing_bytes(statement)
    }
}

/// Maximum encoded size of a [`QuorumCertificate`], in bytes.
pub(super) const MAX_CERTIFICATE_BYTES: usize = 128 + 64 * MAX_VALIDATORS;
/// Maximum encoded size of a [`TimeoutCertificate`], in bytes.
pub(super) const MAX_TIMEOUT_CERTIFICATE_BYTES: usize = 2 * MAX_CERTIFICATE_BYTES + 8 * MAX_VALIDATORS;

/// Votes of a quorum for one block in one round: proof that no other block can be certified in that round.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct QuorumCertificate {
    /// The round in which the block was proposed. It is 0 for the base block, from which the epoch starts.
    pub round: Round,
    /// The block.
    pub block: BlockId,
    /// The voters and their signatures. Empty in round 0.
    pub signatures: QuorumSignatures,
}

impl QuorumCertificate {
    /// The initial certificate of an epoch: round 0 with no signatures. It is valid only for the epoch's base block.
    pub fn of_base(block: BlockId) -> QuorumCertificate {
        QuorumCertificate { round: 0, block, signatures: QuorumSignatures::default() }
    }

    /// Checks the signatures. `step` checks separately that a round-0 certificate names the base block.
    pub(super) fn verify(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        if self.round == 0 {
            let empty = self.signatures == QuorumSignatures::default();
            return if empty {
                Ok(())
            } else {
                Err(Rejected::Inconsistent("the certificate of round 0 carries signatures"))
            };
        }
        let of = |round: Round| {
            let message = Kind::Vote.signing_bytes(verifier.instance, &(round, self.block));
            verifier.check_quorum(&self.signatures, &message, "a quorum certificate")
        };
        verifier.rules.verify_signed_round(self.round, of)
    }

    /// Verifies this QC when a timeout carries it as the highest QC. Mutation tests can disable this check.
    pub(super) fn verify_as_highest(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        if verifier.rules.checks_highest() { self.verify(verifier) } else { Ok(()) }
    }
}

/// A quorum of order votes for one block, which proves that the block and its ancestors are final. An order vote is a
/// second-phase vote, cast once the block has a QC (Aptos AIP-89).
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct OrderCertificate {
    /// The block's round, at least 1.
    pub round: Round,
    /// The block.
    pub block: BlockId,
    /// The voters and their signatures.
    pub signatures: QuorumSignatures,
}

impl OrderCertificate {
    pub(super) fn verify(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        if self.round == 0 {
            return Err(Rejected::Inconsistent("a vote or certificate for round 0"));
        }
        let message = Kind::OrderVote.signing_bytes(verifier.instance, &(self.round, self.block));
        verifier.check_quorum(&self.signatures, &message, "an order certificate")
    }
}

/// A quorum's timeouts for one round, which allow members to enter the next round without a QC. The certificate carries
/// the highest QC of its signers, so that the next leader knows which block to extend (Jolteon, figure 2).
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct TimeoutCertificate {
    /// The round that timed out.
    pub round: Round,
    /// The highest quorum certificate that any signer reported.
    pub high_qc: QuorumCertificate,
    /// The round of each signer's highest quorum certificate, in the order of the signers.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub high_rounds: Vec<Round>,
    /// Each signer's signature on `round` and its own entry in `high_rounds`.
    pub signatures: QuorumSignatures,
}

impl TimeoutCertificate {
    pub(super) fn verify(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        if self.high_rounds.len() != self.signatures.signers.count() {
            return Err(Rejected::Inconsistent("a timeout certificate without a round for each signer"));
        }
        if self.high_rounds.iter().max() != Some(&self.high_qc.round) || self.high_qc.round >= self.round {
            return Err(Rejected::Inconsistent(
                "a timeout certificate without its highest quorum certificate",
            ));
        }
        self.high_qc.verify_as_highest(verifier)?;
        let signers = self.signatures.signers.iter().zip(self.high_rounds.iter().copied());
        let high_rounds: BTreeMap<ValidatorIndex, Round> = signers.collect();
        let message = |signer| {
            let high = high_rounds.get(&signer).copied().unwrap_or_default();
            Kind::Timeout.signing_bytes(verifier.instance, &(self.round, high))
        };
        let verdict = self.signatures.verify(verifier.committee, message);
        verdict.map_err(|_| Rejected::BadSignature("a timeout certificate"))
    }
}
