//! PBFT's messages and their stateless verification.

use super::certificate::{FinalCertificate, Kind, PreparedCertificate, point};
use super::faults::Verifier;
use super::leader_of;
use super::reports::{MAX_NEW_VIEW_BYTES, MAX_VIEW_CHANGE_BYTES, NewView, ViewChange};
use super::rules::{Point, View};
use crate::engine::{Instance, Rejected};
use crate::fetch::{Blocks, Fetch};
use crate::verify::check_block;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::{Block, Committee, Height, SecretKey, Signature, ValidatorIndex, Wire};

/// A message between members.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// The leader's block for a height, with its own prepare.
    PrePrepare(PrePrepare),
    /// The sender accepts this block, and no other, at this height in this view.
    Prepare(Prepare),
    /// The sender holds the block's prepared certificate, and reports it in view changes until the height is decided.
    Commit(Vote),
    /// The sender has left its view, and reports its decided and prepared blocks.
    ViewChange(ViewChange),
    /// Starts a view from a quorum's view-change reports.
    NewView(NewView),
    /// Proof of the newest final block, sent to a lagging member or broadcast by a collector.
    Final(FinalCertificate),
    /// The sender's progress, sent at startup and when it may be lagging. Peers that are ahead reply with certificates.
    Hello(Hello),
    /// Asks for a block and its ancestors.
    Fetch(Fetch),
    /// The reply to a fetch: the requested block and its ancestors.
    Blocks(Blocks),
    /// The sender does not hold the requested block. Carries the height up to which the sender has pruned its blocks.
    Gone(Height),
    /// A prepared certificate, which the leader of a large group forms from the members' prepares. It is never sent to
    /// peers that run release 0.1.1 or older, because they cannot decode this variant.
    Prepared(PreparedCertificate),
    /// A leader's prepare that conflicts with the decided block, forwarded so that peers can detect equivocation. A
    /// member forwards it only in large groups, and only to peers that take part in vote collection.
    Rival(Vote),
}

/// A prepare or a commit, depending on the enclosing [`Message`] variant.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Vote {
    /// The view.
    pub view: View,
    /// The block.
    pub block: Point,
    /// The author's signature on `(view, block)`.
    pub signature: Signature,
}

impl Vote {
    /// Makes and signs a prepare ([`Kind::Prepare`]) or a commit ([`Kind::Commit`]).
    pub fn sign(instance: &Instance, key: &SecretKey, kind: Kind, view: View, block: Point) -> Vote {
        Vote { view, block, signature: key.sign_bytes(&kind.signing_bytes(instance, &(view, block))) }
    }

    pub(super) fn signing_bytes(&self, instance: &Instance, kind: Kind) -> Vec<u8> {
        kind.signing_bytes(instance, &(self.view, self.block))
    }

    fn verify(&self, verifier: &Verifier<'_>, author: ValidatorIndex, kind: Kind) -> Result<(), Rejected> {
        verifier.check_signature(author, &self.signing_bytes(verifier.instance, kind), &self.signature)
    }
}

/// A leader's proposal. The leader's prepare also serves as its signature on the proposal.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct PrePrepare {
    /// The block. Its id does not depend on the view, so that a later view can re-propose it.
    pub block: Arc<Block>,
    /// The leader's prepare for the block.
    pub prepare: Vote,
}

impl PrePrepare {
    /// Makes and signs a proposal.
    pub fn sign(instance: &Instance, key: &SecretKey, view: View, block: Arc<Block>) -> PrePrepare {
        let prepare = Vote::sign(instance, key, Kind::Prepare, view, point(&block.header));
        PrePrepare { block, prepare }
    }

    fn verify(&self, verifier: &Verifier<'_>, from: ValidatorIndex) -> Result<(), Rejected> {
        let (header, prepare) = (&self.block.header, &self.prepare);
        verify_block(verifier.instance, &self.block)?;
        if header.proposer != from
            || leader_of(prepare.view, header.height, verifier.committee.size()) != from
        {
            return Err(Rejected::Inconsistent(
                "a block from a member that is not the leader for its height",
            ));
        }
        if prepare.block != point(header) {
            return Err(Rejected::Inconsistent("a leader's prepare for a different block"));
        }
        prepare.verify(verifier, from, Kind::Prepare)
    }
}

/// A member's prepare. Its author is the sender.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Prepare {
    /// The prepare.
    pub vote: Vote,
    /// The signature from the leader's pre-prepare, so that a member that received a different block can detect the
    /// equivocation. `None` for a block that a new view re-proposes.
    pub leader: Option<Signature>,
}

impl Prepare {
    /// The leader's index and prepare, if this message carries the leader's signature.
    pub(super) fn leader_vote(&self, committee: &Committee) -> Option<(ValidatorIndex, Vote)> {
        let leader = leader_of(self.vote.view, self.vote.block.height, committee.size());
        self.leader.map(|signature| (leader, Vote { signature, ..self.vote.clone() }))
    }

    fn verify(&self, verifier: &Verifier<'_>, from: ValidatorIndex) -> Result<(), Rejected> {
        self.vote.verify(verifier, from, Kind::Prepare)?;
        match self.leader_vote(verifier.committee) {
            Some((leader, vote)) => vote.verify(verifier, leader, Kind::Prepare),
            None => Ok(()),
        }
    }
}

/// A member's progress. It is only a hint for catching up, and safety does not depend on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Hello {
    /// The sender's current view, or during a view change, the view just below the requested one.
    pub view: View,
    /// The sender's decided height.
    pub decided: Height,
}

/// The size of the voting window, in heights (section 4.3). The window starts at the last checkpoint, called the
/// [stable block](crate::pbft). It has room for the decided blocks above that checkpoint and for the blocks in flight.
pub const WINDOW: usize = 32;
/// Maximum number of prepared certificates in a new view. A height needs several only if members report different
/// blocks for it, prepared in different views.
pub const MAX_PROOFS: usize = 4 * WINDOW;

/// Maximum encoded size of a message without a block, in bytes.
const MAX_CONTROL_BYTES: usize =
    if MAX_NEW_VIEW_BYTES > MAX_VIEW_CHANGE_BYTES { MAX_NEW_VIEW_BYTES } else { MAX_VIEW_CHANGE_BYTES };

impl Wire for Message {
    const MAX_BYTES: usize = {
        let with_block = Block::MAX_BYTES + 1024;
        if with_block > MAX_CONTROL_BYTES { with_block } else { MAX_CONTROL_BYTES }
    };
}

impl Message {
    /// Runs all checks that need no engine state.
    pub(super) fn verify(&self, verifier: &Verifier<'_>, from: ValidatorIndex) -> Result<(), Rejected> {
        if verifier.committee.key(from).is_none() {
            return Err(Rejected::NotAMember(from));
        }
        match self {
            Message::PrePrepare(proposal) => proposal.verify(verifier, from),
            Message::Prepare(prepare) => prepare.verify(verifier, from),
            Message::Commit(vote) => vote.verify(verifier, from, Kind::Commit),
            Message::ViewChange(view_change) => view_change.verify(verifier, from),
            Message::NewView(new_view) => new_view.verify(verifier),
            Message::Final(certificate) => certificate.verify(verifier),
            Message::Prepared(certificate) => certificate.verify(verifier),
            Message::Rival(vote) => {
                let leader = leader_of(vote.view, vote.block.height, verifier.committee.size());
                vote.verify(verifier, leader, Kind::Prepare)
            }
            Message::Blocks(blocks) => blocks.verify(verifier.instance, verify_block),
            Message::Hello(_) | Message::Fetch(_) | Message::Gone(_) => Ok(()),
        }
    }

    /// The blocks that the message carries.
    pub(super) fn blocks(&self) -> Vec<&Arc<Block>> {
        match self {
            Message::PrePrepare(proposal) => vec![&proposal.block],
            Message::Blocks(blocks) => blocks.0.iter().collect(),
            Message::Prepare(_)
            | Message::Commit(_)
            | Message::ViewChange(_)
            | Message::NewView(_)
            | Message::Final(_)
            | Message::Prepared(_)
            | Message::Rival(_)
            | Message::Hello(_)
            | Message::Fetch(_)
            | Message::Gone(_) => Vec::new(),
        }
    }
}

/// Checks that a block belongs to this instance and that its `tag` is 0. Other engines store the round or term there.
/// PBFT cannot store the view, because a block must keep its id when a later view re-proposes it.
fn verify_block(instance: &Instance, block: &Block) -> Result<(), Rejected> {
    if block.header.tag != 0 {
        return Err(Rejected::Inconsistent("a block with a non-zero tag"));
    }
    check_block(instance, block)
}
