//! Vote collection: a block's proposer collects its votes and order votes, and broadcasts the certificates.

use super::HotStuff;
use super::certificate::{OrderCertificate, Round};
use super::message::{Certificates, Message, Vote};
use super::state::SafetyState;
use crate::engine::To;
use crate::statement::{Settled, Statement};
use witan_types::{BlockId, ValidatorIndex, Wire};

/// The Borsh tags of [`Message::Vote`], [`Message::OrderVote`] and [`Message::Timeout`].
const STATEMENT_TAGS: [u8; 3] = [1, 2, 3];

impl HotStuff {
    /// Sends a vote, an order vote or a timeout for the first time.
    pub(super) fn send_signed(&mut self, message: &Message) {
        let recipients = match message {
            _ if !self.fanout.collects() => None,
            // The next leader also collects votes, so the proposer cannot stall the next round by withholding the QC.
            Message::Vote(vote) => {
                self.recipients(vote, self.leader_above(vote.block, vote.round.saturating_add(1)))
            }
            Message::OrderVote(vote) => self.recipients(vote, None),
            _ => None,
        };
        if self.fanout.collects() {
            // Restart the resend timer, so that the collector has a full period before the vote is broadcast.
            self.running.resend = None;
        }
        let recipients = recipients.unwrap_or_else(|| vec![To::All]);
        self.out.send.extend(recipients.into_iter().map(|to| (to, message.clone())));
    }

    fn recipients(&self, vote: &Vote, second: Option<ValidatorIndex>) -> Option<Vec<To>> {
        Some(self.fanout.of_vote(self.tree.place(vote.block)?.proposer, second))
    }

    /// Bypasses the vote collector, which may be faulty: retransmits this member's pending messages to all members, and
    /// asks a few peers for any certificates that the collector has withheld.
    pub(super) fn fall_back(&mut self) {
        let sent = self.out.send.len();
        self.resend(To::All);
        if self.out.send.len() > sent {
            self.backoff.on_retransmission();
        }
        for member in self.fanout.neighbours() {
            self.request_catch_up(To::One(member));
        }
    }

    /// Broadcasts a newly formed certificate for `block`, if this member collects that block's votes. The message need
    /// not wait for an fsync: if the certificate contains this member's own vote, that vote was durable before it was
    /// counted.
    pub(super) fn announce(&mut self, block: BlockId, order: Option<&OrderCertificate>) {
        let Some(place) = self.tree.place(block) else { return };
        for to in self.fanout.of_certificate(place.proposer) {
            let certificates =
                Certificates { high_qc: self.state.high_qc.clone(), tc: None, order: order.cloned() };
            self.out.at_once.push((to, Message::Certificates(certificates)));
        }
    }
}

fn vote(is_final: bool, round: Round, block: BlockId) -> Statement {
    Statement::Vote { is_final, view: round, number: round, block }
}

pub(super) fn statement(bytes: &[u8]) -> Option<Statement> {
    bytes.first().filter(|tag| STATEMENT_TAGS.contains(tag))?;
    match Message::decode(bytes).ok()? {
        Message::Vote(it) => Some(vote(false, it.round, it.block)),
        Message::OrderVote(it) => Some(vote(true, it.round, it.block)),
        Message::Timeout(it) => Some(Statement::Report { view: it.round, covers: it.high_qc.round }),
        _ => None,
    }
}

pub(super) fn settled(state: &SafetyState) -> Settled {
    let certified = vote(false, state.high_qc.round, state.high_qc.block);
    let ordered = state.order.as_ref().map(|order| vote(true, order.round, order.block));
    Settled { view: state.round(), number: state.round(), votes: [Some(certified), ordered] }
}
