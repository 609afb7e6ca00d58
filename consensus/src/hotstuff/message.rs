//! HotStuff's messages and their stateless verification.

use super::certificate::{
    Kind, MAX_CERTIFICATE_BYTES, MAX_TIMEOUT_CERTIFICATE_BYTES, OrderCertificate, QuorumCertificate, Round,
    TimeoutCertificate,
};
use super::faults::Verifier;
use super::reputation::candidates;
use super::rules::{TimeoutReport, follows};
use crate::engine::{Instance, Rejected};
use crate::fetch::{Blocks, Fetch};
use crate::verify::check_block;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::codec::encode;
use witan_types::{Block, BlockId, Hash, Height, SecretKey, Signature, ValidatorIndex, Wire, sha256};

/// A message between members.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// The leader's block for a round.
    Proposal(Proposal),
    /// A vote for a block that is valid and satisfies the voting rule.
    Vote(Vote),
    /// A vote to finalize a certified block. The sender locks on the block's QC, and never reports a lower QC again.
    OrderVote(Vote),
    /// The sender has timed out and no longer votes in the round.
    Timeout(Timeout),
    /// Certificates that help a lagging member catch up, or that the sender has just formed from the votes it
    /// collected.
    Certificates(Certificates),
    /// The sender's progress, sent at startup and when it may be lagging. Peers that are ahead reply with certificates.
    Hello(Hello),
    /// Asks for a certified block and its ancestors.
    Fetch(Fetch),
    /// The reply to a fetch: the requested block and its ancestors.
    Blocks(Blocks),
    /// The reply to a fetch when the replying member does not hold the requested block. That member's engine has
    /// dropped all blocks up to the given height.
    Gone(Height),
}

/// A leader's block, with the certificates that justify it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Proposal {
    /// The block; its tag is the round.
    pub block: Arc<Block>,
    /// The parent's certificate.
    pub justify: QuorumCertificate,
    /// The previous round's timeout certificate. `None` if `justify` is from the previous round.
    pub tc: Option<TimeoutCertificate>,
    /// The leader's signature on round, block, `justify` and `tc`.
    pub signature: Signature,
}

impl Proposal {
    /// Makes and signs a proposal.
    pub fn sign(
        instance: &Instance,
        key: &SecretKey,
        block: Arc<Block>,
        justify: QuorumCertificate,
        tc: Option<TimeoutCertificate>,
    ) -> Proposal {
        let mut proposal = Proposal { block, justify, tc, signature: Signature([0; 64]) };
        let id = proposal.block.id();
        proposal.signature = key.sign_bytes(&proposal.signing_bytes(instance, id));
        proposal
    }

    /// The proposal's round.
    pub fn round(&self) -> Round {
        self.block.header.tag
    }

    pub(super) fn timeout_report(&self) -> Option<TimeoutReport> {
        self.tc.as_ref().map(|tc| TimeoutReport { round: tc.round, high_qc_round: tc.high_qc.round })
    }

    pub(super) fn signing_bytes(&self, instance: &Instance, id: BlockId) -> Vec<u8> {
        proposal_bytes(instance, (self.round(), id), &self.justify, self.tc.as_ref())
    }

    fn verify(&self, verifier: &Verifier<'_>, from: ValidatorIndex) -> Result<(), Rejected> {
        let (header, round) = (&self.block.header, self.round());
        verify_block(verifier.instance, &self.block)?;
        if header.proposer != from || candidates(round, verifier.committee).all(|candidate| candidate != from)
        {
            return Err(Rejected::Inconsistent(
                "a proposal from a member that is not a leader candidate for its round",
            ));
        }
        if header.parent != self.justify.block || self.justify.round >= round {
            return Err(Rejected::Inconsistent("a proposal that its certificate does not justify"));
        }
        verify_round_entry(verifier, round, &self.justify, self.tc.as_ref())?;
        verifier.check_signature(
            from,
            &self.signing_bytes(verifier.instance, header.id()),
            &self.signature,
        )?;
        self.justify.verify(verifier)?;
        self.tc.as_ref().map_or(Ok(()), |tc| tc.verify(verifier))
    }
}

/// The bytes that a leader signs for a block.
pub(super) fn proposal_bytes(
    instance: &Instance,
    (round, id): (Round, BlockId),
    justify: &QuorumCertificate,
    tc: Option<&TimeoutCertificate>,
) -> Vec<u8> {
    let grounds: Hash = sha256(&[b"witan hotstuff grounds", &encode(justify), &encode(&tc)]);
    Kind::Proposal.signing_bytes(instance, &(round, id, grounds))
}

/// A vote or an order vote, depending on the enclosing [`Message`] variant. Its author is the sender.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Vote {
    /// The block's round.
    pub round: Round,
    /// The block.
    pub block: BlockId,
    /// The author's signature on `(round, block)`.
    pub signature: Signature,
}

impl Vote {
    /// Makes and signs a vote ([`Kind::Vote`]) or an order vote ([`Kind::OrderVote`]).
    pub fn sign(instance: &Instance, key: &SecretKey, kind: Kind, round: Round, block: BlockId) -> Vote {
        Vote { round, block, signature: key.sign_bytes(&kind.signing_bytes(instance, &(round, block))) }
    }

    pub(super) fn signing_bytes(&self, instance: &Instance, kind: Kind) -> Vec<u8> {
        kind.signing_bytes(instance, &(self.round, self.block))
    }
}

/// A member's statement that it has timed out in a round. Its author is the sender.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Timeout {
    /// The round that timed out.
    pub round: Round,
    /// The author's highest quorum certificate.
    pub high_qc: QuorumCertificate,
    /// The previous round's timeout certificate. `None` if `high_qc` is from the previous round.
    pub tc: Option<TimeoutCertificate>,
    /// The author's signature on `(round, high_qc.round)`.
    pub signature: Signature,
}

impl Timeout {
    /// Makes and signs a timeout.
    pub fn sign(
        instance: &Instance,
        key: &SecretKey,
        round: Round,
        high_qc: QuorumCertificate,
        tc: Option<TimeoutCertificate>,
    ) -> Timeout {
        let signature = key.sign_bytes(&Kind::Timeout.signing_bytes(instance, &(round, high_qc.round)));
        Timeout { round, high_qc, tc, signature }
    }

    fn verify(&self, verifier: &Verifier<'_>, from: ValidatorIndex) -> Result<(), Rejected> {
        if self.high_qc.round >= self.round {
            return Err(Rejected::Inconsistent("a timeout for a round that is already certified"));
        }
        verify_round_entry(verifier, self.round, &self.high_qc, self.tc.as_ref())?;
        let message = Kind::Timeout.signing_bytes(verifier.instance, &(self.round, self.high_qc.round));
        verifier.check_signature(from, &message, &self.signature)?;
        self.high_qc.verify_as_highest(verifier)?;
        self.tc.as_ref().map_or(Ok(()), |tc| tc.verify(verifier))
    }
}

/// The highest certificates a member holds.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Certificates {
    /// The highest quorum certificate.
    pub high_qc: QuorumCertificate,
    /// The highest timeout certificate, if it is above `high_qc`.
    pub tc: Option<TimeoutCertificate>,
    /// The newest order certificate.
    pub order: Option<OrderCertificate>,
}

impl Certificates {
    fn verify(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        self.high_qc.verify(verifier)?;
        self.tc.as_ref().map_or(Ok(()), |tc| tc.verify(verifier))?;
        self.order.as_ref().map_or(Ok(()), |order| order.verify(verifier))
    }
}

/// A member's progress. It is only a hint for catching up, and safety does not depend on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Hello {
    /// The sender's current round.
    pub round: Round,
    /// The sender's decided height.
    pub decided: Height,
}

impl Wire for Message {
    const MAX_BYTES: usize =
        Block::MAX_BYTES + MAX_CERTIFICATE_BYTES + MAX_TIMEOUT_CERTIFICATE_BYTES + MAX_CERTIFICATE_BYTES;
}

impl Message {
    /// Runs all checks that need no engine state.
    pub(super) fn verify(&self, verifier: &Verifier<'_>, from: ValidatorIndex) -> Result<(), Rejected> {
        if verifier.committee.key(from).is_none() {
            return Err(Rejected::NotAMember(from));
        }
        match self {
            Message::Proposal(proposal) => proposal.verify(verifier, from),
            Message::Vote(vote) => verify_vote(verifier, from, Kind::Vote, vote),
            Message::OrderVote(vote) => verify_vote(verifier, from, Kind::OrderVote, vote),
            Message::Timeout(timeout) => timeout.verify(verifier, from),
            Message::Certificates(certificates) => certificates.verify(verifier),
            Message::Blocks(blocks) => blocks.verify(verifier.instance, verify_block),
            Message::Hello(_) | Message::Fetch(_) | Message::Gone(_) => Ok(()),
        }
    }

    /// The blocks that the message carries.
    pub(super) fn blocks(&self) -> Vec<&Arc<Block>> {
        match self {
            Message::Proposal(proposal) => vec![&proposal.block],
            Message::Blocks(blocks) => blocks.0.iter().collect(),
            Message::Vote(_)
            | Message::OrderVote(_)
            | Message::Timeout(_)
            | Message::Certificates(_)
            | Message::Hello(_)
            | Message::Fetch(_)
            | Message::Gone(_) => Vec::new(),
        }
    }
}

/// Checks that a block belongs to this instance and is not from round 0, which has no leader.
fn verify_block(instance: &Instance, block: &Block) -> Result<(), Rejected> {
    if block.header.tag == 0 {
        return Err(Rejected::Inconsistent("a block of round 0"));
    }
    check_block(instance, block)
}

/// Checks that entering `round` is justified by the previous round's QC or, failing that, by its TC.
fn verify_round_entry(
    verifier: &Verifier<'_>,
    round: Round,
    high_qc: &QuorumCertificate,
    tc: Option<&TimeoutCertificate>,
) -> Result<(), Rejected> {
    let proven = match tc {
        None => follows(round, high_qc.round),
        Some(tc) => !follows(round, high_qc.round) && follows(round, tc.round),
    };
    if proven || !verifier.rules.checks_round_entry() {
        Ok(())
    } else {
        Err(Rejected::Inconsistent("a round that its certificates do not justify"))
    }
}

fn verify_vote(
    verifier: &Verifier<'_>,
    from: ValidatorIndex,
    kind: Kind,
    vote: &Vote,
) -> Result<(), Rejected> {
    if vote.round == 0 {
        return Err(Rejected::Inconsistent("a vote or certificate for round 0"));
    }
    verifier.check_signature(from, &vote.signing_bytes(verifier.instance, kind), &vote.signature)
}
