//! Detects an equivocating leader in a large group. There, members send their prepares only to the leader, so they
//! cannot see whether they all received the same proposal.
//!
//! A member finds out when it decides a leader's block but holds a different (*rival*) proposal from that leader for
//! the same height. The member then forwards the leader's signed prepare for the rival to the other members.

use super::certificate::Kind;
use super::message::{Message, Vote};
use super::rules::{Point, View};
use super::tally::Votes;
use super::{Pbft, leader_of};
use std::collections::BTreeMap;
use witan_types::{Height, ValidatorIndex};

/// The number of decided heights whose proposals are kept to detect equivocation. A member that was sent a conflicting
/// proposal stalls until its resend timer fires, so it may forward that proposal many heights late.
const KEPT_HEIGHTS: Height = 256;

/// The signed prepare votes that came with the leaders' proposals. They are kept to detect an equivocating leader, and
/// only in large groups.
#[derive(Clone, Debug, Default)]
pub(super) struct Proposals {
    prepares: Votes,
    /// For each leader, the latest view for which this member forwarded a conflicting proposal. Forwarding only one per
    /// view bounds the traffic.
    exposed: BTreeMap<ValidatorIndex, View>,
}

impl Proposals {
    pub(super) fn forget(&mut self, decided: Height, oldest_view: View) {
        self.prepares.keep_from(decided.saturating_sub(KEPT_HEIGHTS), oldest_view);
    }

    /// Returns a prepare by `proposer` that conflicts with the `decided` block, for forwarding to the other members. To
    /// bound the traffic, it returns at most one prepare per proposer and view, and never goes back to an earlier view.
    fn take_rival(&mut self, decided: Point, proposer: ValidatorIndex) -> Option<Vote> {
        let is_new = |view: View| self.exposed.get(&proposer).is_none_or(|exposed| view > *exposed);
        let mut prepares = self.prepares.at(decided.height, proposer);
        let rival = prepares.find(|it| it.block != decided && is_new(it.view))?.clone();
        self.exposed.insert(proposer, rival.view);
        Some(rival)
    }
}

impl Pbft {
    fn proposer(&self, prepare: &Vote) -> ValidatorIndex {
        leader_of(prepare.view, prepare.block.height, self.setup.committee.size())
    }

    /// In a large group, stores `prepare` if its author is the leader, so that a conflicting proposal can be detected.
    pub(super) fn remember_proposal(&mut self, author: ValidatorIndex, prepare: &Vote) {
        if self.setup.committee.is_large() && author == self.proposer(prepare) {
            self.proposals.prepares.add(author, prepare);
        }
    }

    pub(super) fn expose_rival(&mut self, decided: Point, proposer: ValidatorIndex) {
        if let Some(rival) = self.proposals.take_rival(decided, proposer) {
            self.out.send.extend(self.fanout.collectors().map(|to| (to, Message::Rival(rival.clone()))));
        }
    }

    /// Reports equivocation if a leader's prepare conflicts with that leader's stored proposal. Proposals are kept
    /// longer than tallied votes, so this check also catches a prepare that arrives too late for the tally.
    pub(super) fn check_proposal(&mut self, prepare: &Vote) {
        let leader = self.proposer(prepare);
        let conflicts = |known: &&Vote| known.view == prepare.view && known.block != prepare.block;
        let first = self.proposals.prepares.at(prepare.block.height, leader).find(conflicts).cloned();
        if let Some(first) = first {
            self.accuse_votes(Kind::Prepare, leader, &first, prepare);
        }
    }
}
