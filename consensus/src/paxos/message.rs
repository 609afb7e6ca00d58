//! The messages of Paxos, and their stateless verification.

use super::rules::Ballot;
use crate::chain::MAX_BLOCKS;
use crate::engine::{Instance, Rejected};
use crate::replication::message::{MAX_MESSAGE_BYTES, check_chain};
use crate::replication::{self, Point};
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::codec::bounded;
use witan_types::{Block, Height, ValidatorIndex, Wire};

/// The highest round number that a ballot may have. The limit keeps later increments from overflowing.
const MAX_ROUND: u64 = 1 << 62;

/// A message between members.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// A message of phase two, in which the leader replicates blocks.
    Replication(replication::Message<Ballot>),
    /// A pre-vote: asks whether the receiver also lacks a leader. Carries the height of the sender's last chosen block.
    /// Neither side promises anything.
    Probe(Height),
    /// Grants the pre-vote that a `Probe` asked for. Carries the highest ballot that the sender knows.
    Support(Ballot),
    /// Phase 1a: asks for a promise, and for the blocks accepted above this height.
    Prepare(Ballot, Height),
    /// Phase 1b.
    Promise(Promise),
    /// The leader of this ballot is about to stop, and asks the receiver to succeed it.
    HandOver(Ballot),
}

/// A promise, with one page of the accepted blocks. The candidate asks for each further page by another `Prepare`.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Promise {
    /// The promised ballot.
    pub ballot: Ballot,
    /// The height in the `Prepare` that this promise answers.
    pub above: Height,
    /// The accepted blocks from height `above + 1` on, each with the highest ballot under which it was accepted.
    #[borsh(deserialize_with = "bounded::<MAX_BLOCKS, _, _>")]
    pub accepted: Vec<(Ballot, Arc<Block>)>,
    /// Whether more blocks follow.
    pub has_more: bool,
    /// The highest block that the sender knows to be chosen.
    pub chosen: Point,
}

impl Wire for Message {
    const MAX_BYTES: usize = MAX_MESSAGE_BYTES;
}

impl From<replication::Message<Ballot>> for Message {
    fn from(message: replication::Message<Ballot>) -> Message {
        Message::Replication(message)
    }
}

impl Message {
    pub(super) fn verify(&self, instance: &Instance, from: ValidatorIndex) -> Result<(), Rejected> {
        use replication::Message::{Accept, Chosen, Preempted};
        let ensure = |holds: bool| holds.then_some(()).ok_or(Rejected::Inconsistent("an invalid ballot"));
        match self {
            Message::Prepare(ballot, _)
            | Message::HandOver(ballot)
            | Message::Replication(Accept(replication::Accept { ballot, .. }) | Chosen(ballot, _)) => {
                ensure(ballot.leader == from && (1..=MAX_ROUND).contains(&ballot.round))?;
            }
            Message::Support(ballot) | Message::Replication(Preempted(ballot)) => {
                ensure(ballot.round <= MAX_ROUND)?
            }
            Message::Promise(Promise { ballot, above, accepted, .. }) => {
                ensure(accepted.iter().all(|(earlier, _)| earlier <= ballot))?;
                if let Some((_, first)) = accepted.first() {
                    let parent = Point { height: *above, id: first.header.parent };
                    check_chain(instance, parent, accepted.iter().map(|(_, block)| block))?;
                }
            }
            Message::Probe(_) | Message::Replication(_) => {}
        }
        if let Message::Replication(message) = self { message.verify(instance) } else { Ok(()) }
    }

    pub(super) fn blocks(&self) -> Vec<&Arc<Block>> {
        match self {
            Message::Replication(message) => message.blocks(),
            Message::Promise(promise) => promise.accepted.iter().map(|(_, block)| block).collect(),
            _ => Vec::new(),
        }
    }
}
