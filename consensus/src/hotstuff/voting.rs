//! Signing and handling of proposals, votes, order votes and timeouts.

use super::certificate::{Kind, OrderCertificate, QuorumCertificate};
use super::message::{Message, Proposal, Timeout, Vote};
use super::state::Proposed;
use super::tally::{Counted, SignedTimeout, in_window};
use super::{BufferedProposal, HotStuff, rules};
use crate::engine::{Draft, Instance, To, Turn, Verdict};
use crate::tree::Kept;
use std::sync::Arc;
use witan_types::{BlockId, Signed, ValidatorIndex};

impl HotStuff {
    fn instance(&self) -> Instance {
        self.setup.instance
    }

    /// Requests a payload from the host if this member may propose and has not already made the same request.
    pub(super) fn want_payload(&mut self) {
        let turn = self.turn();
        if turn.is_some() && turn != self.wanted {
            self.out.want.clone_from(&turn);
        }
        self.wanted = turn;
    }

    /// Describes the block that this member should propose next. Returns `None` unless this member leads the round, has
    /// not yet proposed in it, and holds the parent block. A leader proposes even after timing out, because its
    /// proposal may be all that the other members are waiting for.
    fn turn(&self) -> Option<Turn> {
        let (state, round) = (&self.state, self.state.round());
        let has_proposed = state.last_proposed.as_ref().is_some_and(|last| last.round >= round);
        if self.leader(round) != self.setup.me || has_proposed || state.high_qc.round < self.decided.tag {
            return None;
        }
        let parent = self.tree.place(state.high_qc.block)?;
        let ancestors = self.tree.path_down(parent.id, self.decided.height);
        // A block normally becomes final through a quorum of order votes (the second voting phase). After a timeout,
        // that quorum may never form. The undecided ancestors must then become final by the two-chain rule, which
        // requires a new block on top of them.
        let needed =
            state.opening_tc().is_some() || state.high_qc.round <= state.promises.highest_timeout_round;
        Some(Turn {
            height: parent.height.checked_add(1)?,
            tag: round,
            parent: parent.id,
            parent_time_ms: parent.time_ms,
            at_once: needed && !ancestors.is_empty(),
            ancestors: ancestors
                .iter()
                .filter_map(|place| self.tree.get(place.id))
                .map(|kept| Arc::clone(&kept.block))
                .collect(),
        })
    }

    /// Proposes a block, at most once per round. The proposal is durable before it is sent.
    pub(super) fn propose(&mut self, turn: &Turn, draft: Draft) {
        if self.wanted.take_if(|wanted| wanted.is_place_of(turn)).is_none() {
            return;
        }
        let block = turn.block(&self.instance(), self.setup.me, draft);
        let id = block.id();
        let (justify, tc) = (self.state.high_qc.clone(), self.state.opening_tc().cloned());
        let proposal = Proposal::sign(&self.instance(), &self.setup.key, Arc::clone(&block), justify, tc);
        self.tree.insert(id, Kept { block, seq: None });
        self.persist_block(id);
        self.state.last_proposed = Some(Proposed::of(&proposal, id));
        self.unsaved = true;
        self.queue_for_signer(Kind::Proposal);
        self.out.send.push((To::All, Message::Proposal(proposal.clone())));
        let (from, verdict) = (self.setup.me, Some(Verdict::Valid));
        self.held.push(BufferedProposal { from, id, proposal, validation_requested: true, verdict });
    }

    pub(super) fn on_proposal(&mut self, from: ValidatorIndex, proposal: Proposal) {
        let tc_matches_base = proposal.tc.as_ref().is_none_or(|tc| self.matches_base(&tc.high_qc));
        if !self.matches_base(&proposal.justify) || !tc_matches_base {
            return;
        }
        let id = proposal.block.id();
        self.note_proposal(from, id, &proposal);
        if let Some(tc) = proposal.tc.clone() {
            self.on_tc(tc);
        }
        self.on_qc(proposal.justify.clone());
        let (round, last_vote) = (self.state.round(), self.state.last_vote.as_ref());
        if proposal.round() < round {
            // It is too late to vote for this proposal. Offer its block to the fetcher, which may be waiting for it.
            self.sync.fetching.offer(id, &proposal.block);
            if !rules::follows(round, proposal.round()) {
                self.send_catch_up(from);
            }
        } else if let Some(vote) = last_vote.filter(|vote| (vote.round, vote.block) == (round, id)) {
            let again = Message::Vote(vote.clone());
            self.out.send.push((To::One(from), again));
        } else {
            self.adopt_buffered_blocks();
            self.held.retain(|held| held.proposal.round() == round);
            if self.held.iter().all(|held| held.from != from) {
                self.held.push(BufferedProposal {
                    from,
                    id,
                    proposal,
                    validation_requested: false,
                    verdict: None,
                });
            }
        }
    }

    fn note_proposal(&mut self, from: ValidatorIndex, id: BlockId, proposal: &Proposal) {
        let round = proposal.round();
        if !in_window(round, self.state.round()) {
            return;
        }
        let message = proposal.signing_bytes(&self.instance(), id);
        match self.proposals.get(&(round, from)) {
            Some((first, signed)) if *first != id => {
                let first = (signed.message.clone(), signed.signature);
                self.accuse(from, "two proposals in a round", first, (message, proposal.signature));
            }
            Some(_) => {}
            None => {
                let Some(key) = self.setup.committee.key(from).copied() else { return };
                self.proposals
                    .insert((round, from), (id, Signed { key, message, signature: proposal.signature }));
            }
        }
    }

    /// Requests validation of the buffered proposals whose parents have arrived, and votes if a proposal is valid.
    pub(super) fn consider_proposals(&mut self) {
        let mut held = std::mem::take(&mut self.held);
        held.retain_mut(|held| self.consider(held));
        self.held = held;
        self.try_vote();
    }

    /// Requests validation once the proposal's parent has arrived. Returns false if the author is not the leader.
    fn consider(&mut self, held: &mut BufferedProposal) -> bool {
        let (header, justify) = (&held.proposal.block.header, &held.proposal.justify);
        let Some(parent) = self.tree.place(header.parent) else { return true };
        if self.leader_above(parent.id, held.proposal.round()) != Some(held.from) {
            return false;
        }
        let extends = parent.height.checked_add(1) == Some(header.height)
            && header.time_ms > parent.time_ms
            && justify.round == parent.tag;
        if !extends {
            held.verdict = Some(Verdict::Never);
        } else if !std::mem::replace(&mut held.validation_requested, true) {
            self.out.validate.push(Arc::clone(&held.proposal.block));
        }
        true
    }

    /// Votes for a valid proposal if the safety rules allow it. The block and the safety state are persisted first.
    fn try_vote(&mut self) {
        let (round, promises) = (self.state.round(), self.state.promises);
        let may_vote = |held: &&BufferedProposal| {
            let (proposal, justify) = (&held.proposal, held.proposal.justify.round);
            held.verdict == Some(Verdict::Valid)
                && proposal.round() == round
                && self.rules.may_vote(&promises, round, justify, proposal.timeout_report())
        };
        let Some(held) = self.held.iter().find(may_vote) else { return };
        let (id, justify) = (held.id, held.proposal.justify.round);
        let block = Arc::clone(&held.proposal.block);
        self.tree.insert(id, Kept { block, seq: None });
        self.persist_block(id);
        self.state.promises = rules::after_vote(promises, round, justify);
        let vote = Vote::sign(&self.instance(), &self.setup.key, Kind::Vote, round, id);
        self.state.last_vote = Some(vote.clone());
        self.persist_and_send(Kind::Vote, Message::Vote(vote));
    }

    /// Casts an order vote (a second-phase vote) for the highest certified block, unless the block is decided or this
    /// member has timed out in the block's round or later. The vote locks this member on that round, and the lock is
    /// persisted before the vote is sent.
    pub(super) fn try_order_vote(&mut self) {
        let QuorumCertificate { round, block, .. } = self.state.high_qc;
        let promises = self.state.promises;
        let has_voted = self.state.last_order_vote.as_ref().is_some_and(|last| last.round >= round);
        let undecided = round > self.decided.tag && self.tree.get(block).is_some();
        if has_voted || !undecided || !self.rules.may_order_vote(&promises, round) {
            return;
        }
        self.persist_block(block);
        self.state.promises = rules::after_order_vote(promises, round);
        let vote = Vote::sign(&self.instance(), &self.setup.key, Kind::OrderVote, round, block);
        self.state.last_order_vote = Some(vote.clone());
        self.persist_and_send(Kind::OrderVote, Message::OrderVote(vote));
    }

    /// Signs a timeout for the current round, at most once and only if the safety rules allow it.
    pub(super) fn time_out(&mut self) {
        let (round, tc) = (self.state.round(), self.state.opening_tc().cloned());
        let (promises, high_qc) = (self.state.promises, self.rules.reported(&self.state, self.base));
        let tc_round = tc.as_ref().map(|tc| tc.round);
        if self.state.has_timed_out() || !self.rules.may_time_out(&promises, round, high_qc.round, tc_round) {
            return;
        }
        self.state.promises = rules::after_timeout(promises, round);
        let timeout = Timeout::sign(&self.instance(), &self.setup.key, round, high_qc, tc);
        self.state.last_timeout = Some(timeout.clone());
        self.persist_and_send(Kind::Timeout, Message::Timeout(timeout));
    }

    pub(super) fn on_vote(&mut self, from: ValidatorIndex, vote: &Vote) {
        let round = self.state.round();
        let counted = self.votes.add(round, from, vote);
        self.detect_lag(from, vote, &counted, vote.round < round);
        match counted {
            Counted::New if vote.round > self.state.high_qc.round => {
                let quorum = self.setup.committee.quorum();
                let Vote { round, block, .. } = *vote;
                if let Some(signatures) = self.votes.certify(round, block, quorum) {
                    self.on_qc(QuorumCertificate { round, block, signatures });
                    self.announce(block, None);
                }
            }
            Counted::Conflicts(first) => {
                self.accuse_votes(from, Kind::Vote, "two votes in a round", &first, vote)
            }
            Counted::New | Counted::Duplicate | Counted::OutOfWindow => {}
        }
    }

    pub(super) fn on_order_vote(&mut self, from: ValidatorIndex, vote: &Vote) {
        let counted = self.order_votes.add(self.state.round(), from, vote);
        self.detect_lag(from, vote, &counted, vote.round <= self.decided.tag);
        match counted {
            Counted::New => {
                self.check_order_vote(from, vote);
                self.ask_for_certificate(from, vote);
                let quorum = self.setup.committee.quorum();
                let Vote { round, block, .. } = *vote;
                let known = self.state.order.as_ref().map_or(0, |order| order.round);
                let certified =
                    (round > known).then(|| self.order_votes.certify(round, block, quorum)).flatten();
                let order = certified.map(|signatures| OrderCertificate { round, block, signatures });
                if let Some(order) = order {
                    self.announce(block, Some(&order));
                    self.on_order_certificate(order);
                }
            }
            Counted::Conflicts(first) => {
                self.accuse_votes(from, Kind::OrderVote, "two order votes in a round", &first, vote);
            }
            Counted::Duplicate | Counted::OutOfWindow => {}
        }
    }

    /// Starts catch-up if a vote shows that either side is lagging. If the voter repeats a stale vote or is more than
    /// one round behind, this member sends it certificates. If the voter is more than one round ahead, this member asks
    /// it for certificates.
    fn detect_lag(&mut self, from: ValidatorIndex, vote: &Vote, counted: &Counted, is_old: bool) {
        let round = self.state.round();
        if vote.round > round.saturating_add(1) {
            self.request_catch_up(To::One(from));
        } else if (is_old && *counted == Counted::Duplicate) || vote.round.saturating_add(1) < round {
            self.send_catch_up(from);
        }
    }

    /// Asks a peer for the round's QC, in case the votes that form it were lost on the way to this member.
    ///
    /// An order vote (a second-phase vote) shows that its author holds the QC. One order vote is weak evidence of loss,
    /// because it often just overtakes the first-phase votes. This member therefore waits for f + 1 order votes, of
    /// which at least one is honest. It asks only the last sender, so it makes at most one request per round.
    fn ask_for_certificate(&mut self, from: ValidatorIndex, vote: &Vote) {
        let voters = self.order_votes.count(vote.round, vote.block);
        if vote.round >= self.state.round() && voters == self.setup.committee.max_faulty().saturating_add(1) {
            self.send_hello(To::One(from));
        }
    }

    pub(super) fn on_timeout(&mut self, from: ValidatorIndex, timeout: &Timeout) {
        let tc_matches_base = timeout.tc.as_ref().is_none_or(|tc| self.matches_base(&tc.high_qc));
        if !self.matches_base(&timeout.high_qc) || !tc_matches_base {
            return;
        }
        self.on_qc(timeout.high_qc.clone());
        if let Some(tc) = timeout.tc.clone() {
            self.on_tc(tc);
        }
        let round = self.state.round();
        if self.timeouts.add(round, from, timeout) {
            self.check_timeout(from, timeout);
        }
        if timeout.round < round {
            self.send_catch_up(from);
            return;
        }
        let quorum = self.setup.committee.quorum();
        if let Some(tc) = self.timeouts.certify(round, quorum) {
            self.on_tc(tc);
        } else if self.timeouts.authors(round).len() > self.setup.committee.max_faulty() {
            // More than f members have timed out, so at least one honest member has. Join them without waiting longer.
            self.time_out();
        }
    }

    fn accuse_votes(
        &mut self,
        from: ValidatorIndex,
        kind: Kind,
        conflict: &'static str,
        first: &Vote,
        second: &Vote,
    ) {
        let instance = self.instance();
        let part = |vote: &Vote| (vote.signing_bytes(&instance, kind), vote.signature);
        self.accuse(from, conflict, part(first), part(second));
    }

    /// Checks an order vote (a second-phase vote) against its author's timeouts. An order vote in round r locks the
    /// author on that round's QC. An honest member therefore never signs, before or after, a timeout for round r or
    /// later that reports an older QC.
    fn check_order_vote(&mut self, from: ValidatorIndex, vote: &Vote) {
        let conflicting =
            self.timeouts.at_or_above(vote.round, from).find(|signed| signed.high_round < vote.round);
        if let Some(signed) = conflicting.copied() {
            self.accuse_broken_lock(from, vote, signed);
        }
    }

    fn check_timeout(&mut self, from: ValidatorIndex, timeout: &Timeout) {
        let conflicting =
            self.order_votes.up_to(timeout.round, from).find(|vote| timeout.high_qc.round < vote.round);
        if let Some(vote) = conflicting.cloned() {
            self.accuse_broken_lock(from, &vote, SignedTimeout::from(timeout));
        }
    }

    fn accuse_broken_lock(&mut self, from: ValidatorIndex, vote: &Vote, signed: SignedTimeout) {
        let instance = self.instance();
        let SignedTimeout { round, high_round, signature } = signed;
        let first = (vote.signing_bytes(&instance, Kind::OrderVote), vote.signature);
        let second = (Kind::Timeout.signing_bytes(&instance, &(round, high_round)), signature);
        self.accuse(from, "an order vote and a time-out below it", first, second);
    }
}
