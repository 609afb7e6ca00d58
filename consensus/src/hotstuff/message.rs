//! What members tell each other, and the stateless judgement of it.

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
    /// "This block is well made and extends what it must."
    Vote(Vote),
    /// "I hold the quorum certificate of this block and will never help to go on from below it."
    OrderVote(Vote),
    /// "I give this round up."
    Timeout(Timeout),
    /// What a member that fell behind needs to follow.
    Certificates(Certificates),
    /// "This is how far I am": said after a start, answered by whoever is further.
    Hello(Hello),
    /// Asks for a certified block and its ancestors.
    Fetch(Fetch),
    /// The answer.
    Blocks(Blocks),
    /// The other answer: not held. The sender's tree starts at this height.
    Gone(Height),
}

/// A block with what allows its leader to propose it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Proposal {
    /// The block; its tag is the round.
    pub block: Arc<Block>,
    /// The parent's certificate.
    pub justify: QuorumCertificate,
    /// The time-out certificate of the round before, unless `justify` is of that round.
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
        verify_grounds(verifier, round, &self.justify, self.tc.as_ref())?;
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

/// A vote or an order vote, by the kind of message it stands in. Its author is the sender.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Vote {
    /// The block's round.
    pub round: Round,
    /// The block.
    pub block: BlockId,
    /// The author's signature on both.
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

/// A time-out. Its author is the sender.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Timeout {
    /// The round given up.
    pub round: Round,
    /// The author's highest quorum certificate.
    pub high_qc: QuorumCertificate,
    /// The time-out certificate of the round before, unless `high_qc` is of that round.
    pub tc: Option<TimeoutCertificate>,
    /// The author's signature on `(round, high_qc.round)`.
    pub signature: Signature,
}

impl Timeout {
    /// Makes and signs a time-out.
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
        verify_grounds(verifier, self.round, &self.high_qc, self.tc.as_ref())?;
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
    /// The highest time-out certificate, if it is above `high_qc`.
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

/// How far a member is. A hint: nothing rests on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Hello {
    /// The round it is in.
    pub round: Round,
    /// The height it has decided.
    pub decided: Height,
}

impl Wire for Message {
    const MAX_BYTES: usize =
        Block::MAX_BYTES + MAX_CERTIFICATE_BYTES + MAX_TIMEOUT_CERTIFICATE_BYTES + MAX_CERTIFICATE_BYTES;
}

impl Message {
    /// Judges everything that can be judged without state.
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

    /// The blocks it carries.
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

/// A block of this chain, in a round that has a leader.
fn verify_block(instance: &Instance, block: &Block) -> Result<(), Rejected> {
    if block.header.tag == 0 {
        return Err(Rejected::Inconsistent("a block at height 0"));
    }
    check_block(instance, block)
}

/// Whether being in `round` is proven: by the quorum certificate of the round before, else by its time-out certificate.
fn verify_grounds(
    verifier: &Verifier<'_>,
    round: Round,
    high_qc: &QuorumCertificate,
    tc: Option<&TimeoutCertificate>,
) -> Result<(), Rejected> {
    let proven = match tc {
        None => follows(round, high_qc.round),
        Some(tc) => !follows(round, high_qc.round) && follows(round, tc.round),
    };
    if proven || !verifier.rules.checks_grounds() {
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
