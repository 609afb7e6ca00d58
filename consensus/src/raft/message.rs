//! Raft's messages and their stateless verification. Members trust each other and links are authenticated, so nothing
//! is signed. Messages are still checked, so that a bad message can at worst disrupt consensus, and cannot harm the
//! rest of the node.

use super::rules::{End, Term};
use crate::engine::{Instance, Rejected};
use crate::verify::check_block;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::codec::bounded;
use witan_types::{Block, BlockId, Committee, Height, ValidatorIndex, Wire};

/// The maximum number of entries in one append.
pub const MAX_ENTRIES: usize = crate::chain::MAX_BLOCKS;

/// A message between members. See figure 2 of the Raft paper, and sections 3.10 and 9.6 of Ongaro's thesis.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// Asks whether the receiver would vote for the sender in the given term.
    PreVote(Request),
    /// The reply to `PreVote`.
    PreVoteReply(Reply),
    /// Requests the receiver's vote in the given term.
    RequestVote(Request),
    /// The reply to `RequestVote`.
    VoteReply(Reply),
    /// The leader's entries, or a heartbeat (`AppendEntries` in the paper).
    Append(Append),
    /// The reply to `Append`.
    Appended(Appended),
    /// The leader is about to stop, and asks the receiver to campaign at once (`TimeoutNow` in the thesis).
    HandOver(Term),
    /// The leader has discarded its log up to this height, so the receiver must catch up from its peers' ledgers.
    Gone(Height),
}

/// A request for a vote or pre-vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Request {
    /// The term in which the sender campaigns or, for a pre-vote, would campaign.
    pub term: Term,
    /// The term and height of the sender's last entry.
    pub end: End,
    /// Whether this is a leadership transfer, in which members may vote despite having a live leader.
    pub handed_over: bool,
}

/// The reply to a [`Request`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Reply {
    /// The requested term if granted, and otherwise the voter's current term.
    pub term: Term,
    /// Whether the vote or pre-vote is granted.
    pub granted: bool,
}

/// Identifies a log entry. Block ids form a hash chain, so logs that share an entry are identical up to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Point {
    /// The entry's height.
    pub height: Height,
    /// The entry's term.
    pub term: Term,
    /// The id of the entry's block.
    pub id: BlockId,
}

impl Point {
    /// Returns the [`End`] of a log that ends with this entry.
    pub fn end(&self) -> End {
        End { term: self.term, height: self.height }
    }
}

/// A leader's entries.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Append {
    /// The leader's term.
    pub term: Term,
    /// The entry right before the new ones.
    pub prev: Point,
    /// The new entries in height order. Empty in a heartbeat.
    #[borsh(deserialize_with = "bounded::<MAX_ENTRIES, _, _>")]
    pub entries: Vec<Arc<Block>>,
    /// The leader's commit height.
    pub commit: Height,
}

/// The answer to an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Appended {
    /// The follower's current term.
    pub term: Term,
    /// Whether the logs matched.
    pub result: AppendResult,
}

/// The outcome of an append.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum AppendResult {
    /// The follower's log is durable and matches the leader's up to this height.
    Matched(Height),
    /// The follower's entry at `prev` differs or is missing. The value is a hint for backtracking: the first entry of
    /// the conflicting term, or else the end of the follower's log (section 5.3).
    Conflict(End),
}

impl Wire for Message {
    const MAX_BYTES: usize = Block::MAX_BYTES + 1024;
}

impl Message {
    /// Runs all checks that need no engine state.
    pub(super) fn verify(
        &self,
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
    ) -> Result<(), Rejected> {
        if committee.key(from).is_none() {
            return Err(Rejected::NotAMember(from));
        }
        match self {
            Message::PreVote(request) | Message::RequestVote(request) => check_term(request.term),
            Message::Append(append) => append.verify(instance),
            Message::HandOver(term) => check_term(*term),
            Message::PreVoteReply(_) | Message::VoteReply(_) | Message::Appended(_) | Message::Gone(_) => {
                Ok(())
            }
        }
    }

    pub(super) fn blocks(&self) -> Vec<&Arc<Block>> {
        match self {
            Message::Append(append) => append.entries.iter().collect(),
            Message::PreVote(_)
            | Message::PreVoteReply(_)
            | Message::RequestVote(_)
            | Message::VoteReply(_)
            | Message::Appended(_)
            | Message::HandOver(_)
            | Message::Gone(_) => Vec::new(),
        }
    }
}

/// Rejects term 0, which has no leader, and terms too high for elections ever to reach.
fn check_term(term: Term) -> Result<(), Rejected> {
    const HIGHEST: Term = 1 << 62;
    if (1..=HIGHEST).contains(&term) { Ok(()) } else { Err(Rejected::Inconsistent("an invalid term")) }
}

impl Append {
    fn verify(&self, instance: &Instance) -> Result<(), Rejected> {
        check_term(self.term)?;
        let mut below = self.prev;
        for block in &self.entries {
            check_block(instance, block)?;
            let header = &block.header;
            let follows = below.height.checked_add(1) == Some(header.height) && header.parent == below.id;
            if !follows || header.tag < below.term {
                return Err(Rejected::Inconsistent("entries that do not form a contiguous log"));
            }
            below = Point { height: header.height, term: header.tag, id: block.id() };
        }
        if below.term > self.term || (!self.entries.is_empty() && below.term == 0) {
            return Err(Rejected::Inconsistent("an entry with term 0 or a future term"));
        }
        Ok(())
    }
}
