//! Specifies which records must be durable before each Raft message is sent.

use super::{Message, Raft, Record, Term};
use crate::engine::WriteAheadRules;
use std::collections::BTreeMap;
use witan_types::ValidatorIndex;

/// Every vote that one member has ever made durable, as a map from the term to the candidate.
#[derive(Debug, Default)]
pub struct Held(BTreeMap<Term, ValidatorIndex>);

impl WriteAheadRules for Raft {
    type Durable = Held;

    fn apply(held: &mut Held, record: Record) {
        match record {
            Record::Ballot(ballot) => held.0.extend(ballot.vote.map(|vote| (ballot.term, vote))),
            Record::Entry(_) => {}
        }
    }

    /// Whether the vote on which `message` relies is durable. An append relies on the leader's own vote in that term,
    /// but its entries may be sent before they are durable.
    ///
    /// Replies to appends are not checked. A follower may acknowledge blocks that it fetched directly into its ledger
    /// while catching up, and those blocks have no log record.
    fn is_durable(held: &Held, message: &Message) -> bool {
        match message {
            Message::RequestVote(request) => held.0.contains_key(&request.term),
            Message::VoteReply(reply) => !reply.granted || held.0.contains_key(&reply.term),
            Message::Append(append) => held.0.contains_key(&append.term),
            Message::PreVote(_)
            | Message::PreVoteReply(_)
            | Message::Appended(_)
            | Message::HandOver(_)
            | Message::Gone(_) => true,
        }
    }
}
