//! The pipeline's intake: client submissions, their backlog, and reminders to the leader.

use super::Pipeline;
use crate::context::Step;
use crate::event::{Admission, Ticket};
use crate::window::{Backlog, Presence};
use std::time::Duration;
use witan_ledger::{Origin, Store};
use witan_types::{IdentifiedTransaction, ValidatorIndex};

impl<S: Store> Pipeline<S> {
    pub(crate) fn on_submit(
        &mut self,
        step: &mut Step,
        ticket: Ticket,
        list: Vec<(Origin, IdentifiedTransaction)>,
    ) {
        if self.abandoned().is_some() {
            // Clients retry after this answer. Any other would rest on discarded blocks.
            return step.effects.admissions.push((ticket, vec![Admission::MempoolFull; list.len()]));
        }
        if let Some((Origin::Peer(node), _)) = list.first() {
            self.on_awaited(step, Some(*node));
        }
        let added = self.pool.on_submit(&self.cx, step, ticket, list);
        self.batches.disseminate(&self.cx, step, &mut self.pool, added);
    }

    pub(crate) fn presence(&self, tx: &IdentifiedTransaction) -> Presence {
        let (ledger, mempool) = (&self.cx.ledger, self.mempool());
        if tx.transaction.expires_at_ms <= ledger.tip().time_ms
            || mempool.contains(&tx.id())
            || ledger.is_seen(tx)
        {
            return Presence::Known;
        }
        Presence::New { pending_of_signer: mempool.count_of(&tx.transaction.signer) }
    }

    pub(crate) fn backlog(&self) -> Backlog {
        self.pool.backlog(&self.cx)
    }

    pub(crate) fn backlog_age(&self) -> Duration {
        self.pool.backlog_age()
    }

    pub(crate) fn set_reminder(&mut self, step: &mut Step) {
        self.proposer.set_reminder(&self.cx, step, &self.pool, &self.batches);
    }

    pub(crate) fn remind(&mut self, step: &mut Step, leader: Option<ValidatorIndex>) {
        let leader = leader.and_then(|leader| self.cx.members.node(leader));
        let leader =
            leader.filter(|node| self.cx.members.is_bft() && self.cx.peers.is_reachable(step.now, node));
        self.proposer.remind(&self.cx, step, leader, &self.pool, &self.batches);
    }
}
