//! Vote collection: a height's leader collects the prepare and commit votes, and broadcasts the certificates.

use super::certificate::{Finality, Kind, PreparedCertificate, point};
use super::message::{Message, Prepare, Vote};
use super::rules::{Point, View};
use super::{Pbft, leader_of};
use crate::engine::To;
use crate::statement::{Settled, Statement};
use witan_types::{Height, QuorumSignatures, ValidatorIndex, Wire};

/// The Borsh tags of [`Message::Prepare`], [`Message::Commit`] and [`Message::ViewChange`].
const STATEMENT_TAGS: [u8; 3] = [1, 2, 3];

impl Pbft {
    fn collector(&self, view: View, height: Height) -> ValidatorIndex {
        leader_of(view, height, self.setup.committee.size())
    }

    /// Sends a proposal, a vote or a view change for the first time.
    pub(super) fn send_signed(&mut self, message: Message) {
        match &message {
            Message::Prepare(Prepare { vote, .. }) | Message::Commit(vote) if self.fanout.collects() => {
                if vote.block.height == self.decided.height.saturating_add(1) {
                    // The resend timer broadcasts the vote when it fires. Restart it, so that the leader first has a
                    // full period to collect the votes.
                    self.running.resend = None;
                }
                let recipients = self.fanout.of_vote(self.collector(vote.view, vote.block.height), None);
                self.out.send.extend(recipients.into_iter().map(|to| (to, message.clone())));
            }
            _ => self.out.send.push((To::All, message)),
        }
    }

    /// Retransmits pending messages to all members. Also asks a few peers for certificates, because the leader that
    /// collects the votes may have withheld a certificate from this member.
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

    /// Broadcasts a newly formed certificate, if this member collects the votes for `height`. The message need not wait
    /// for an fsync: if the certificate contains this member's vote, that vote was durable before it was counted.
    pub(super) fn announce(&mut self, view: View, height: Height, certificate: impl FnOnce() -> Message) {
        let recipients = self.fanout.of_certificate(self.collector(view, height));
        if !recipients.is_empty() {
            let certificate = certificate();
            self.out.at_once.extend(recipients.into_iter().map(|to| (to, certificate.clone())));
        }
    }

    pub(super) fn on_prepared(&mut self, certificate: PreparedCertificate) {
        let (view, block) = (certificate.view, point(&certificate.header));
        // Tally each signature, to detect a signer that has also prepared a different block.
        for (signer, signature) in certificate.signatures.iter() {
            self.count(Kind::Prepare, signer, &Vote { view, block, signature });
        }
        // Store the certificate too, because the tally may be unable to rebuild it. If a signer's vote for a different
        // block arrived first, the tally ignores this signature and may fall short of a quorum.
        if view == self.promises.view && (self.decided.height + 1..=self.window_end()).contains(&block.height)
        {
            self.prepared.insert(block.height, certificate);
        }
    }

    /// The signatures of the prepared certificate for `block` in `view`, if this member was sent that certificate.
    pub(super) fn collected(&self, view: View, block: Point) -> Option<QuorumSignatures> {
        let certificate = self.prepared.get(&block.height)?;
        ((certificate.view, point(&certificate.header)) == (view, block))
            .then(|| certificate.signatures.clone())
    }

    pub(super) fn settled_votes(&self) -> Settled {
        let commit = self.promises.slots.values().rev().find_map(|slot| slot.commit.as_ref());
        let prepared = commit.map(|commit| vote(false, commit.value.vote.view, commit.value.vote.block));
        let committed = match self.last_final.finality {
            Finality::Commits(view, _) => {
                Some(vote(true, view, Point { height: self.decided.height, id: self.decided.id }))
            }
            Finality::Base | Finality::Seal(_) => None,
        };
        Settled { view: self.entered_view(), number: self.decided.height, votes: [prepared, committed] }
    }
}

fn vote(is_final: bool, view: View, block: Point) -> Statement {
    Statement::Vote { is_final, view, number: block.height, block: block.id }
}

pub(super) fn statement(bytes: &[u8]) -> Option<Statement> {
    bytes.first().filter(|tag| STATEMENT_TAGS.contains(tag))?;
    match Message::decode(bytes).ok()? {
        Message::Prepare(it) => Some(vote(false, it.vote.view, it.vote.block)),
        Message::Commit(it) => Some(vote(true, it.view, it.block)),
        Message::ViewChange(it) => {
            Some(Statement::Report { view: it.view.saturating_sub(1), covers: it.decided.header.height })
        }
        _ => None,
    }
}
