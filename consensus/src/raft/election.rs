//! Pre-vote, voting and leadership transfer.

use super::leading::Leading;
use super::message::{Message, Reply, Request};
use super::rules::{Ballot, Term};
use super::{Raft, Role};
use crate::engine::To;
use std::collections::BTreeSet;
use witan_types::ValidatorIndex;

/// The members that have granted a vote or pre-vote.
pub(super) type Votes = BTreeSet<ValidatorIndex>;

impl Raft {
    /// Whether this member has heard from a leader within the base timeout (thesis, sections 6.2 and 9.6). On the
    /// leader itself, this is true if the leader is idle or has heard from a quorum within that time.
    fn hears_leader(&self) -> bool {
        let recent =
            |heard: crate::engine::Tick| self.now.0.saturating_sub(heard.0) < self.setup.base_timeout;
        match &self.role {
            Role::Leader(leading) => {
                self.is_idle() || leading.hears_quorum(&self.setup, self.now, self.setup.base_timeout)
            }
            _ => self.leader.is_some() && self.heard.is_some_and(recent),
        }
    }

    /// Starts a pre-vote for the next term, which changes no persistent state (thesis, section 9.6).
    pub(super) fn start_pre_vote(&mut self) {
        if !self.rules.uses_pre_vote() {
            return self.campaign(false);
        }
        let own = Votes::from([self.setup.me]);
        let request = self.request(self.term().saturating_add(1), false);
        self.leader = None;
        self.role = Role::PreCandidate(own);
        self.incoming.reset();
        self.out.send.push((To::All, Message::PreVote(request)));
        self.try_campaign();
    }

    /// Sends `member` a pre-vote request without starting an election. If `member` is the leader, it responds with a
    /// heartbeat, which tells this node who leads.
    pub(super) fn look_for_leader(&mut self, member: ValidatorIndex) {
        let request = self.request(self.term().saturating_add(1), false);
        self.send_to(member, Message::PreVote(request));
    }

    fn request(&self, term: Term, handed_over: bool) -> Request {
        Request { term, end: self.log.end(), handed_over }
    }

    fn is_quorum(&self, votes: &Votes) -> bool {
        votes.len() >= self.setup.committee.quorum()
    }

    fn try_campaign(&mut self) {
        if matches!(&self.role, Role::PreCandidate(votes) if self.is_quorum(votes)) {
            self.campaign(false);
        }
    }

    /// Becomes a candidate in the next term. The candidate counts its own vote only once the vote is durable (section
    /// 5.2).
    fn campaign(&mut self, handed_over: bool) {
        let term = self.term().saturating_add(1);
        self.role = Role::Candidate(Votes::new());
        self.leader = None;
        if self.rules.candidate_resets_incoming() {
            self.incoming.reset(); // Queued entries must not overwrite a new leader's log (figure 3).
        }
        self.record_ballot(Ballot { term, vote: Some(self.setup.me) });
        let request = self.request(term, handed_over);
        self.out.send.push((To::All, Message::RequestVote(request)));
        self.count_own_vote();
    }

    /// Counts the candidate's own vote, if that is durable.
    pub(super) fn count_own_vote(&mut self) {
        let is_durable = self.recorded.seq.is_none_or(|seq| seq <= self.durable);
        let me = self.setup.me;
        if let Role::Candidate(votes) = &mut self.role
            && is_durable
            && votes.insert(me)
        {
            self.try_lead();
        }
    }

    /// Becomes leader once a quorum has voted for this candidate. The quorum must include the candidate's own durable
    /// vote. Otherwise the candidate could forget the election in a crash, and lead the same term again.
    fn try_lead(&mut self) {
        let me = &self.setup.me;
        if matches!(&self.role, Role::Candidate(votes) if self.is_quorum(votes) && votes.contains(me)) {
            self.role = Role::Leader(Leading::new(&self.setup, self.log.last().height, self.now));
            self.leader = Some(self.setup.me);
            self.failures = 0;
            self.send_heartbeats();
        }
    }

    pub(super) fn on_pre_vote(&mut self, from: ValidatorIndex, request: Request) {
        let hears = self.hears_leader();
        let granted =
            self.rules.would_vote(self.recorded.ballot, self.log.end(), hears, request.term, request.end);
        let term = if granted { request.term } else { self.term() };
        self.send_to(from, Message::PreVoteReply(Reply { term, granted }));
        // The sender has lost contact with the leader. If this member leads, it sends a heartbeat.
        self.probe_follower(from);
    }

    pub(super) fn on_pre_vote_reply(&mut self, from: ValidatorIndex, reply: Reply) {
        let asked = self.term().saturating_add(1);
        if !reply.granted {
            return self.enter_term(reply.term);
        }
        if let Role::PreCandidate(votes) = &mut self.role
            && reply.term == asked
        {
            votes.insert(from);
            self.try_campaign();
        }
    }

    pub(super) fn on_request_vote(&mut self, from: ValidatorIndex, request: Request) {
        let disturbs = request.term > self.term() && self.hears_leader() && !request.handed_over;
        if disturbs && self.rules.keeps_leader() {
            return; // A member that is cut off from a live leader must not depose it (thesis, section 6.2).
        }
        self.enter_term(request.term);
        let Request { term, end, .. } = request;
        let granted = self.rules.may_vote(self.recorded.ballot, self.log.end(), term, from, end);
        if granted && self.recorded.ballot.vote != Some(from) {
            self.record_ballot(Ballot { term, vote: Some(from) });
        }
        if granted {
            self.heard = Some(self.now);
        }
        self.send_to(from, Message::VoteReply(Reply { term: self.term(), granted }));
    }

    pub(super) fn on_vote_reply(&mut self, from: ValidatorIndex, reply: Reply) {
        self.enter_term(reply.term);
        let counts = self.rules.is_vote(reply.granted) && self.rules.is_current(reply.term, self.term());
        if let Role::Candidate(votes) = &mut self.role
            && counts
        {
            votes.insert(from);
            self.try_lead();
        }
    }

    /// Transfers leadership to the most up-to-date follower before a shutdown (thesis, section 3.10).
    pub(super) fn hand_over(&mut self) {
        if let Role::Leader(leading) = &self.role
            && let Some(successor) = leading.most_up_to_date()
        {
            self.send_to(successor, Message::HandOver(self.term()));
        }
    }

    pub(super) fn on_hand_over(&mut self, from: ValidatorIndex, term: Term) {
        if term == self.term() && self.leader == Some(from) {
            self.campaign(true);
        }
    }
}
