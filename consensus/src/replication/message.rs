//! The messages and records of replication. Members trust each other and links are authenticated, so nothing is signed.

use crate::chain::MAX_BLOCKS;
use crate::engine::{CommitNews, Instance, Rejected};
use crate::verify::check_block;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::codec::bounded;
use witan_types::{Block, BlockId, Height, Wire};

/// An upper bound on the encoded size of a Paxos or primary-backup message.
pub(crate) const MAX_MESSAGE_BYTES: usize = Block::MAX_BYTES + 2048;

/// Identifies a block by height and ID. IDs form a hash chain, so a point also identifies all of the block's ancestors.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Point {
    /// The block's height.
    pub height: Height,
    /// The block's ID.
    pub id: BlockId,
}

/// A proposal (phase 2a), or a heartbeat if it has no blocks.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Accept<B> {
    /// The leader's ballot.
    pub ballot: B,
    /// The parent of the first block.
    pub parent: Point,
    /// A chain of blocks, ascending.
    #[borsh(deserialize_with = "bounded::<MAX_BLOCKS, _, _>")]
    pub blocks: Vec<Arc<Block>>,
    /// The leader's chosen height.
    pub chosen: Height,
}

/// A message between a leader and an acceptor.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message<B> {
    /// A proposal or a heartbeat.
    Accept(Accept<B>),
    /// Acknowledges the leader's chain up to this block (phase 2b). The sender has either durably accepted those blocks
    /// under this ballot, or learned that they are chosen.
    Accepted(B, Point),
    /// Like `Accepted`, but also asks the leader to retransmit the blocks after this one. An acceptor sends it when it
    /// receives an `Accept` and lacks some of the preceding blocks.
    Missing(B, Point),
    /// The chain of this ballot's leader is chosen up to the given height.
    Chosen(B, Height),
    /// The sender has promised this higher ballot.
    Preempted(B),
    /// The sender has discarded its log up to the given height, so the receiver must fetch the missing blocks from its
    /// peers' ledgers.
    Gone(Height),
}

/// A record of the consensus log.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Record<B> {
    /// The promised ballot.
    Promise(B),
    /// A block accepted under a ballot. It replaces the blocks at and above its height.
    Accepted(B, Arc<Block>),
    /// The block that the log already holds at this height was accepted again, under this higher ballot.
    Reaccepted(B, Height),
}

impl<B: BorshSerialize + BorshDeserialize> Wire for Record<B> {
    const MAX_BYTES: usize = Block::MAX_BYTES + 64;
}

/// A member's highest durable promise, for [`WriteAheadRules`](crate::engine::WriteAheadRules).
#[derive(Debug, Default)]
pub struct Promised<B>(pub(crate) B);

impl<B: Copy + Ord> Promised<B> {
    pub(crate) fn apply(&mut self, record: &Record<B>) {
        if let Record::Promise(ballot) = record {
            self.0 = self.0.max(*ballot);
        }
    }

    /// Whether `message` may be sent, which requires its ballot to be durable. The durability of blocks is not checked,
    /// because blocks fetched directly into the ledger during catch-up have no log record.
    pub(crate) fn allows(&self, message: &Message<B>) -> bool {
        match message {
            Message::Accept(Accept { ballot, .. })
            | Message::Accepted(ballot, _)
            | Message::Missing(ballot, _)
            | Message::Chosen(ballot, _) => *ballot <= self.0,
            Message::Preempted(_) | Message::Gone(_) => true,
        }
    }
}

impl<B> Message<B> {
    pub(crate) fn blocks(&self) -> Vec<&Arc<Block>> {
        if let Message::Accept(accept) = self { accept.blocks.iter().collect() } else { Vec::new() }
    }

    pub(crate) fn commit_news(&self) -> CommitNews {
        match self {
            Message::Chosen(..) => CommitNews::Notice,
            Message::Accept(_) => CommitNews::Included,
            _ => CommitNews::Absent,
        }
    }

    /// Checks that the message's blocks form a chain and belong to this instance.
    pub(crate) fn verify(&self, instance: &Instance) -> Result<(), Rejected> {
        let Message::Accept(accept) = self else { return Ok(()) };
        check_chain(instance, accept.parent, accept.blocks.iter())
    }
}

/// Checks that `blocks` belong to the consensus instance `instance`, and form a chain that extends `parent`.
pub(crate) fn check_chain<'a>(
    instance: &Instance,
    mut parent: Point,
    blocks: impl Iterator<Item = &'a Arc<Block>>,
) -> Result<(), Rejected> {
    for block in blocks {
        check_block(instance, block)?;
        if !parent.is_parent_of(block) || block.header.tag != 0 {
            return Err(Rejected::Inconsistent("blocks that do not form a chain with tag 0"));
        }
        parent = Point::of(block);
    }
    Ok(())
}

impl Point {
    /// The height and ID of a block.
    pub fn of(block: &Block) -> Point {
        Point { height: block.header.height, id: block.id() }
    }

    pub(crate) fn is_parent_of(&self, block: &Block) -> bool {
        self.height.checked_add(1) == Some(block.header.height) && block.header.parent == self.id
    }
}
