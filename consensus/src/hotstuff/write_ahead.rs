//! The write-ahead rules of HotStuff.

use super::{HotStuff, Message, Record, SafetyState};
use crate::engine::WriteAheadRules;

impl WriteAheadRules for HotStuff {
    /// A single safety record covers everything signed so far.
    type Durable = Option<Box<SafetyState>>;

    fn apply(durable: &mut Self::Durable, record: Record) {
        if let Record::Safety(state) = record {
            *durable = Some(state);
        }
    }

    fn is_durable(durable: &Self::Durable, message: &Message) -> bool {
        let state = durable.as_deref();
        let at_least = |newest: Option<(u64, bool)>, round: u64| {
            newest.is_some_and(|(recorded, same)| recorded > round || (recorded == round && same))
        };
        match message {
            Message::Vote(vote) => {
                let last = state.and_then(|state| state.last_vote.as_ref());
                at_least(last.map(|last| (last.round, last.block == vote.block)), vote.round)
            }
            Message::OrderVote(vote) => {
                let last = state.and_then(|state| state.last_order_vote.as_ref());
                at_least(last.map(|last| (last.round, last.block == vote.block)), vote.round)
            }
            Message::Timeout(timeout) => {
                let last = state.and_then(|state| state.last_timeout.as_ref());
                at_least(last.map(|last| (last.round, true)), timeout.round)
            }
            Message::Proposal(proposal) => {
                let last = state.and_then(|state| state.last_proposed.as_ref());
                let same = last.is_some_and(|last| last.block == proposal.block.id());
                at_least(last.map(|last| (last.round, same)), proposal.round())
            }
            Message::Certificates(_)
            | Message::Hello(_)
            | Message::Fetch(_)
            | Message::Blocks(_)
            | Message::Gone(_) => true,
        }
    }
}
