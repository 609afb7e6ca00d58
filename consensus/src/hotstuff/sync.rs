//! Catching up: fetching missing blocks, sending certificates to lagging members, and retransmission.

use super::HotStuff;
use super::certificate::{QuorumCertificate, Round};
use super::message::{Certificates, Hello, Message};
use super::pacemaker::Timer;
use super::rules::follows;
use crate::engine::To;
use crate::fetch::{Answer, Fetch, Fetching, Goal};
use crate::pacing::RateLimit;
use crate::tree::Kept;
use std::sync::Arc;
use witan_types::{Height, QuorumSignatures, ValidatorIndex};

/// The state of block fetching, and the rate limits on catch-up messages.
#[derive(Clone, Debug, Default)]
pub(super) struct Sync {
    pub(super) fetching: Fetching,
    /// Limits how often each member is sent certificates.
    catch_up_limit: RateLimit,
    /// Limits how often each member is asked for certificates.
    hello_limit: RateLimit,
}

impl HotStuff {
    /// The blocks that this member needs: the block of its highest QC, the block of its newest order certificate, and
    /// the parent of each buffered proposal.
    fn goals(&self) -> Vec<Goal> {
        let state = &self.state;
        let goal = |round: Round, block, signatures: &QuorumSignatures, builder| {
            let holders = signatures.signers;
            (round > self.tree.root().tag).then_some(Goal { block, holders, builder })
        };
        let QuorumCertificate { round, block, signatures } = &state.high_qc;
        let certified = goal(*round, *block, signatures, None);
        let ordered =
            state.order.as_ref().and_then(|order| goal(order.round, order.block, &order.signatures, None));
        let parents = self.held.iter().map(|held| {
            let justify = &held.proposal.justify;
            goal(justify.round, justify.block, &justify.signatures, Some(held.from))
        });
        // If two goals name the same block, the first goal decides which peer is asked. List the parents first, because
        // their goals name the child's proposer, which must hold the parent.
        parents.chain([certified, ordered]).flatten().collect()
    }

    /// Takes missing certified blocks from the buffered proposals, which saves fetching them.
    pub(super) fn adopt_buffered_blocks(&mut self) {
        if self.held.is_empty() {
            return;
        }
        for goal in self.goals() {
            let missing = self.sync.fetching.missing_below(&self.tree, goal.block);
            if let Some(held) = self.held.iter().find(|held| Some(held.id) == missing) {
                let kept = Kept { block: Arc::clone(&held.proposal.block), seq: None };
                self.sync.fetching.adopt(held.id, kept);
            }
        }
    }

    /// Moves detached blocks into the tree once their parents are in it.
    pub(super) fn attach(&mut self) {
        self.adopt_buffered_blocks();
        let behind = self.sync.fetching.attach(&mut self.tree);
        self.out.behind = self.out.behind.max(behind);
    }

    /// Requests the missing blocks that have not been requested yet.
    ///
    /// The block certified in the previous round is an exception. Votes are small and often overtake their block, so
    /// that block may still be in transit, and its request waits for the fetch timer. The request does not wait if the
    /// block is needed now, because a proposal extends it or this member leads the current round.
    pub(super) fn fetch_missing(&mut self) {
        let QuorumCertificate { round: certified_in, block: certified, .. } = self.state.high_qc;
        let round = self.state.round();
        let is_needed = self.leader(round) == self.setup.me
            || self.held.iter().any(|held| held.proposal.justify.block == certified);
        let may_be_coming = |block| block == certified && follows(round, certified_in) && !is_needed;
        let goals = self.goals();
        let requests = self.sync.fetching.ask(&self.tree, self.setup.me, &goals, may_be_coming);
        self.send_fetches(requests);
        if self.sync.fetching.is_waiting() && !self.running.fetch {
            self.running.fetch = true;
            self.out.timers.push((Timer::Fetch, self.setup.base_timeout / 4));
        }
    }

    /// Retries the request for each missing block, with the next peer that should hold it.
    pub(super) fn retry_fetches(&mut self) {
        self.running.fetch = false;
        let goals = self.goals();
        let requests = self.sync.fetching.ask_again(&self.tree, self.setup.me, &goals);
        self.send_fetches(requests);
    }

    fn send_fetches(&mut self, requests: Vec<(ValidatorIndex, Fetch)>) {
        let messages = requests.into_iter().map(|(holder, fetch)| (To::One(holder), Message::Fetch(fetch)));
        self.out.send.extend(messages);
    }

    pub(super) fn on_fetch(&mut self, from: ValidatorIndex, fetch: Fetch) {
        let limit = (self.now, self.setup.base_timeout / 16);
        // Blocks not yet served to the requester bypass the rate limit: the requester may be the next leader, so
        // throttling it could delay the whole group.
        let newest = self.tree.place(fetch.block).map_or(0, |place| place.height);
        let answer = self.sync.fetching.answer(&self.tree, from, fetch, limit, newest);
        let answer = answer.map(|answer| match answer {
            Answer::Blocks(blocks) => Message::Blocks(blocks),
            Answer::Gone(stable) => Message::Gone(stable),
        });
        self.out.send.extend(answer.map(|answer| (To::One(from), answer)));
    }

    /// Handles a peer's reply that its engine has dropped all blocks up to height `stable`. Asks the host to fetch
    /// those blocks from peers' ledgers instead. The height is unverified, so it is only a hint.
    pub(super) fn on_gone(&mut self, stable: Height) {
        if self.sync.fetching.is_waiting() && stable > self.decided.height {
            self.out.behind = self.out.behind.max(Some(stable));
        }
    }

    pub(super) fn on_hello(&mut self, from: ValidatorIndex, hello: Hello) {
        let round = self.state.round();
        if hello.round > round {
            self.request_catch_up(To::One(from));
        } else if hello.round < round || hello.decided < self.decided.height {
            self.send_certificates(from, round);
        }
    }

    /// Sends a [`Hello`], which peers that are ahead answer with certificates. Rate-limited unless it is a broadcast.
    pub(super) fn request_catch_up(&mut self, to: To) {
        if let To::One(member) = to {
            let (now, gap) = (self.now, self.setup.base_timeout / 2);
            if member == self.setup.me || !self.sync.hello_limit.is_due(member, now, gap) {
                return;
            }
        }
        self.send_hello(to);
    }

    /// Sends a [`Hello`] without a rate limit. Callers must limit their own rate.
    pub(super) fn send_hello(&mut self, to: To) {
        let hello = Hello { round: self.state.round(), decided: self.decided.height };
        self.out.send.push((to, Message::Hello(hello)));
    }

    /// Sends the highest certificates to a lagging member, at most once per half base timeout.
    pub(super) fn send_catch_up(&mut self, member: ValidatorIndex) {
        self.send_certificates(member, 0);
    }

    /// Sends this member's highest certificates to `member`, subject to a rate limit. A call bypasses the limit if its
    /// `round` is higher than in earlier calls for `member`, because the group may be waiting for `member` to catch up.
    /// Pass round 0 to always apply the limit.
    fn send_certificates(&mut self, member: ValidatorIndex, round: Round) {
        let limit = (self.now, self.setup.base_timeout / 2);
        if member == self.setup.me || self.sync.catch_up_limit.new_above(member, limit, round).is_none() {
            return;
        }
        let certificates = Certificates {
            high_qc: self.state.high_qc.clone(),
            tc: self.state.opening_tc().cloned(),
            order: self.state.order.clone(),
        };
        self.out.send.push((To::One(member), Message::Certificates(certificates)));
    }

    /// Retransmits this member's messages of the current round. Also retransmits its last order vote if that vote's
    /// block is still undecided. The host holds each message back until its log record is durable.
    pub(super) fn resend(&mut self, to: To) {
        let (state, round) = (&self.state, self.state.round());
        let timeout =
            state.last_timeout.clone().filter(|timeout| timeout.round == round).map(Message::Timeout);
        let vote = state.last_vote.clone().filter(|vote| vote.round == round).map(Message::Vote);
        let order_vote = state.last_order_vote.clone().filter(|vote| vote.round > self.decided.tag);
        // A retransmitted order vote also serves as a catch-up request: peers that have decided the block reply with
        // certificates. If this member has no order vote to retransmit (for example, because it timed out), it must ask
        // for the certificates explicitly.
        let must_ask = order_vote.is_none() && state.high_qc.round > self.decided.tag;
        let proposal = state.last_proposed.as_ref().filter(|last| last.round == round).and_then(|last| {
            let kept = self.tree.get(last.block)?;
            Some(Message::Proposal(last.with(Arc::clone(&kept.block))))
        });
        let again = [proposal, vote, order_vote.map(Message::OrderVote), timeout];
        self.out.send.extend(again.into_iter().flatten().map(|message| (to, message)));
        if must_ask {
            self.send_hello(to);
        }
    }
}
