//! With a remote signer, each *statement* (a proposal, vote, order vote or timeout) is first persisted with a
//! placeholder, or *blank*, signature. The statement is sent and counted only after the signer returns the real
//! signature.

use super::message::proposal_bytes;
use super::{HotStuff, Kind, Message, PlantedFault, Round, Vote};
use crate::engine::{Seq, Unsigned};
use std::sync::Arc;
use witan_types::Signature;

fn is_blank(message: &Message) -> bool {
    match message {
        Message::Proposal(proposal) => proposal.signature.is_blank(),
        Message::Vote(vote) | Message::OrderVote(vote) => vote.signature.is_blank(),
        Message::Timeout(timeout) => timeout.signature.is_blank(),
        Message::Certificates(_)
        | Message::Hello(_)
        | Message::Fetch(_)
        | Message::Blocks(_)
        | Message::Gone(_) => false,
    }
}

impl HotStuff {
    /// If this member's latest message of `kind` is still unsigned, returns the message's round and what the remote
    /// signer must sign.
    fn blank(&self, kind: Kind) -> Option<(Round, Unsigned)> {
        let (state, instance) = (&self.state, &self.setup.instance);
        match kind {
            Kind::Proposal => {
                let last = state.last_proposed.as_ref().filter(|last| last.signature.is_blank())?;
                let bytes =
                    proposal_bytes(instance, (last.round, last.block), &last.justify, last.tc.as_ref());
                Some((last.round, bytes.into()))
            }
            Kind::Vote => {
                let last = state.last_vote.as_ref().filter(|last| last.signature.is_blank())?;
                Some((
                    last.round,
                    Unsigned { bytes: last.signing_bytes(instance, kind), lock: self.lock_of(last) },
                ))
            }
            Kind::OrderVote => {
                let last = state.last_order_vote.as_ref().filter(|last| last.signature.is_blank())?;
                Some((last.round, last.signing_bytes(instance, kind).into()))
            }
            Kind::Timeout => {
                let last = state.last_timeout.as_ref().filter(|last| last.signature.is_blank())?;
                Some((last.round, kind.signing_bytes(instance, &(last.round, last.high_qc.round)).into()))
            }
        }
    }

    /// The locked round to declare to the remote signer along with `vote`.
    ///
    /// A vote locks on the round of its block's parent. That round is not logged, so this returns an upper bound on it.
    /// The bound must not exceed the QC round in any later timeout, or the signer would refuse that timeout. If this
    /// member has timed out since voting, the bound is therefore capped at the QC round that the timeout reports.
    fn lock_of(&self, vote: &Vote) -> Round {
        let later = self.state.last_timeout.as_ref().filter(|timeout| timeout.round >= vote.round);
        let reported = later.map_or(Round::MAX, |timeout| timeout.high_qc.round);
        self.state.promises.one_chain_round.min(vote.round.saturating_sub(1)).min(reported)
    }

    /// Queues this member's latest message of `kind` for the remote signer, if the message is still unsigned.
    pub(super) fn queue_for_signer(&mut self, kind: Kind) {
        if let Some((_, statement)) = self.blank(kind) {
            self.blanks.push(kind, statement);
        }
    }

    /// After a restart, queues the statements that are still unsigned. They are sorted by round and then by kind,
    /// because the signer's safety rules accept them in that order.
    pub(super) fn restore_blanks(&mut self) {
        let kinds = [Kind::Proposal, Kind::Vote, Kind::OrderVote, Kind::Timeout];
        let mut blanks: Vec<_> =
            kinds.into_iter().filter_map(|kind| Some((kind, self.blank(kind)?))).collect();
        blanks.sort_by_key(|(_, (round, _))| *round);
        blanks.into_iter().for_each(|(kind, (_, statement))| self.blanks.push_durable(kind, statement));
    }

    /// Counts this member's own message, unless the message still awaits the remote signer. The caller ensures that the
    /// message's log record is durable.
    pub(super) fn count_own(&mut self, message: Message) {
        if !is_blank(&message) || self.rules.0.is(PlantedFault::CountsBlank) {
            self.on_message(self.setup.me, message);
        }
    }

    /// Removes from the step's output the messages that the remote signer has not signed yet.
    pub(super) fn withhold_blanks(&mut self) {
        self.out.send.retain(|(_, message)| !is_blank(message) || self.rules.0.is(PlantedFault::SendsBlank));
        if self.rules.0.is(PlantedFault::SignsBeforeDurable) {
            self.blanks.on_durable(Seq::MAX);
        }
    }

    /// Handles the remote signer's reply by sending the signed message and counting it locally. If the signer refused,
    /// nothing is sent, but this member still must not contradict the unsigned message.
    pub(super) fn on_signed(&mut self, statement: &Unsigned, signature: Option<Signature>) {
        let is_last =
            |engine: &HotStuff, kind| engine.blank(kind).is_some_and(|(_, it)| it.bytes == statement.bytes);
        let kind = self.blanks.take(statement).filter(|kind| is_last(self, *kind));
        let Some(message) = kind.zip(signature).and_then(|(kind, signature)| self.fill(kind, signature))
        else {
            return;
        };
        // The statement's record is already durable, so the message need not wait for later records.
        let queued = self.out.send.len();
        self.send_signed(&message);
        self.out.at_once.extend(self.out.send.drain(queued..));
        if !matches!(message, Message::Proposal(_)) {
            self.count_own(message);
        }
    }

    fn fill(&mut self, kind: Kind, signature: Signature) -> Option<Message> {
        let state = &mut self.state;
        let fill_vote = |last: &mut Vote| {
            last.signature = signature;
            last.clone()
        };
        match kind {
            Kind::Proposal => {
                let last = state.last_proposed.as_mut()?;
                last.signature = signature;
                Some(Message::Proposal(last.with(Arc::clone(&self.tree.get(last.block)?.block))))
            }
            Kind::Vote => state.last_vote.as_mut().map(fill_vote).map(Message::Vote),
            Kind::OrderVote => state.last_order_vote.as_mut().map(fill_vote).map(Message::OrderVote),
            Kind::Timeout => {
                let last = state.last_timeout.as_mut()?;
                last.signature = signature;
                Some(Message::Timeout(last.clone()))
            }
        }
    }
}
