//! Specifies which records must be durable before each Raft message is sent.

use super::{Message, Raft, Record, Term};
use crate::engine::WriteAheadRules;
use std::collections::BTreeMap;
use witan_types::ValidatorIndex;

/// All votes that were ever durable on one disk, by term.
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

    /// Append acknowledgements are not checked, because they may cover blocks that the host fetched into the ledger,
    /// which have no log record. A leader may send entries before persisting them, but its vote in that term must be
    /// durable.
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
