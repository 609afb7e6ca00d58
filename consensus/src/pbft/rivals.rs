//! Detection of an equivocating leader under vote collection, where only the leader itself sees all prepares.
//!
//! If a member decides a leader's block after receiving a different (*rival*) proposal from that leader for the same
//! height, it forwards the leader's signed prepare for the rival to the other members.

use super::certificate::Kind;
use super::message::{Message, Vote};
use super::rules::{Point, View};
use super::tally::Votes;
use super::{Pbft, leader_of};
use std::collections::BTreeMap;
use witan_types::{Height, ValidatorIndex};

/// The number of decided heights whose proposals are kept. A rival can be forwarded many heights late, because the
/// member that received it lags until its resend timer fires.
const KEPT_HEIGHTS: Height = 256;

/// The leaders' signed prepares for their own proposals, kept to detect equivocation. Used only in large groups.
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

    /// Returns the proposer's prepare for a different block at the height of `decided`. Skips views up to the last view
    /// for which such a prepare was returned.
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

    /// Keeps a counted prepare if it is the leader's.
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

    /// Reports evidence if a leader's prepare conflicts with that leader's stored proposal. Proposals are kept longer
    /// than tallied votes.
    pub(super) fn check_proposal(&mut self, prepare: &Vote) {
        let leader = self.proposer(prepare);
        let conflicts = |known: &&Vote| known.view == prepare.view && known.block != prepare.block;
        let first = self.proposals.prepares.at(prepare.block.height, leader).find(conflicts).cloned();
        if let Some(first) = first {
            self.accuse_votes(Kind::Prepare, leader, &first, prepare);
        }
    }
}
