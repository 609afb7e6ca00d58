//! Leader election: probing (pre-vote), prepare and promise, and leadership transfer.

use super::faults::PlantedFault;
use super::message::{Message, Promise};
use super::rules::{self, Ballot};
use super::scout::Scout;
use super::{Paxos, Role};
use crate::engine::To;
use crate::replication::Message::{Gone, Preempted};
use std::collections::BTreeSet;
use std::sync::Arc;
use witan_types::{Block, Height, ValidatorIndex};

impl Paxos {
    /// Asks whether a majority lacks a leader, as in Raft's pre-vote. Without this step, a member that can send but not
    /// receive would keep starting higher ballots and preempt every leader.
    pub(super) fn probe(&mut self) {
        self.role = Role::Probing(BTreeSet::new());
        self.log.out.send.push((To::All, Message::Probe(self.log.acceptor.chosen())));
        self.on_support(self.log.setup.me, self.highest);
    }

    pub(super) fn on_probe(&mut self, from: ValidatorIndex, chosen: Height) {
        if self.can_report(from, chosen) && !self.hears_leader() {
            self.log.send(from, Message::Support(self.highest.max(self.log.acceptor.promised())));
        }
        self.log.heartbeat_to(from);
    }

    pub(super) fn on_support(&mut self, from: ValidatorIndex, highest: Ballot) {
        self.highest = self.highest.max(highest);
        if let Role::Probing(supporters) = &mut self.role
            && supporters.insert(from)
            && supporters.len() >= self.log.setup.committee.quorum()
        {
            self.prepare();
        }
    }

    /// Starts phase one under a new ballot. The `Prepare` message is sent only after this member's own promise is
    /// durable.
    fn prepare(&mut self) {
        let ballot = self.highest.max(self.log.acceptor.promised()).next(self.log.setup.me);
        let chosen = self.log.acceptor.chosen();
        self.log.promise(ballot);
        self.role = Role::Preparing(Scout::new(chosen, self.planted));
        self.log.out.send.push((To::All, Message::Prepare(ballot, chosen)));
        self.pacemaker.restart_wait();
        self.lead_if_promised();
    }

    /// Retransmits `Prepare` to each member that has not yet reported all its accepted blocks.
    pub(super) fn repeat_prepare(&mut self) {
        for member in self.others() {
            self.request_page(member);
        }
    }

    fn request_page(&mut self, member: ValidatorIndex) {
        if let Role::Preparing(scout) = &self.role
            && let Some(above) = scout.next_page(member)
        {
            self.log.send(member, Message::Prepare(self.log.acceptor.promised(), above));
        }
    }

    pub(super) fn on_prepare(&mut self, from: ValidatorIndex, ballot: Ballot, above: Height) {
        let promised = self.log.acceptor.promised();
        if !rules::may_promise(promised, ballot) {
            return self.log.send(from, Preempted(promised));
        }
        if !self.can_report(from, above) {
            return;
        }
        self.log.promise(ballot);
        // Restart the election timer, to give the candidate time to finish phase one. This member treats the candidate
        // as its leader only once the candidate proposes.
        if ballot > promised {
            self.role = Role::Following(None);
            self.pacemaker.restart_wait();
        }
        let (acceptor, first) = (&self.log.acceptor, above.saturating_add(1));
        let (ballots, page) = (acceptor.ballots(first), acceptor.chain().page(first));
        let page = if acceptor.root() > above { Vec::new() } else { page };
        let has_more = !page.is_empty() && page.len() < ballots.len();
        let (accepted, chosen) = (ballots.into_iter().zip(page).collect(), acceptor.chosen_point());
        self.log.send(from, Message::Promise(Promise { ballot, above, accepted, has_more, chosen }));
    }

    /// Whether this acceptor still holds all blocks that it accepted above `height`. If log truncation has removed some
    /// of them, this also sends `Gone` to the candidate, which must then catch up from its peers' ledgers.
    fn can_report(&mut self, candidate: ValidatorIndex, height: Height) -> bool {
        let root = self.log.acceptor.root();
        let can_report =
            rules::can_report(root, height) || self.planted.is(PlantedFault::ReportsPastTruncation);
        if !can_report {
            self.log.send(candidate, Gone(root));
        }
        can_report
    }

    pub(super) fn on_promise(&mut self, from: ValidatorIndex, promise: Promise) {
        if let Role::Preparing(scout) = &mut self.role
            && promise.ballot == self.log.acceptor.promised()
            && scout.add(from, promise)
        {
            self.pacemaker.restart_wait();
            self.request_page(from);
            self.lead_if_promised();
        }
    }

    /// Ends phase one. All later blocks need only phase two, until another ballot preempts this one.
    fn lead_if_promised(&mut self) {
        let (quorum, others) = (self.log.setup.committee.quorum(), self.others());
        let Role::Preparing(scout) = &self.role else { return };
        if !scout.has_quorum(quorum) {
            return;
        }
        let acceptor = &mut self.log.acceptor;
        let (chosen, first) = (acceptor.chosen_point(), acceptor.chosen().saturating_add(1));
        let blocks = acceptor.chain().from(first).map(|entry| Arc::clone(&entry.block));
        let own: Vec<(Ballot, Arc<Block>)> = acceptor.ballots(first).into_iter().zip(blocks).collect();
        acceptor.accept_all(scout.recover(chosen, &own));
        scout.chosen().for_each(|point| acceptor.learn(point));
        self.role = Role::Leading;
        self.pacemaker.on_leadership(others.iter().copied());
        self.log.lead(others.into_iter(), quorum);
    }

    /// Asks the most advanced follower to take over, so that a planned stop costs no timeout.
    pub(super) fn hand_over(&mut self) {
        let Some(leader) = self.log.leader() else { return };
        if let Some(successor) =
            leader.followers().max_by_key(|it| (self.pacemaker.hears(*it), leader.accepted(*it)))
        {
            self.log.send(successor, Message::HandOver(self.log.acceptor.promised()));
        }
    }

    pub(super) fn on_hand_over(&mut self, ballot: Ballot) {
        if ballot == self.log.acceptor.promised() {
            self.prepare();
        }
    }

    fn others(&self) -> Vec<ValidatorIndex> {
        self.log.setup.committee.validators().filter(|member| *member != self.log.setup.me).collect()
    }
}
