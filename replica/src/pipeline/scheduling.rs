//! The pipeline's inputs from the other shards on this node, through the host.

use super::Pipeline;
use crate::context::Step;
use crate::event::{Now, Round, Schedule, Timer};
use crate::pool::Contenders;
use crate::verify::SharedSignatures;
use std::sync::Arc;
use witan_ledger::{Store, Workers};

impl<S: Store> Pipeline<S> {
    pub(crate) fn set_signatures(&mut self, cache: SharedSignatures) {
        self.cx.signatures = Some(cache);
    }

    pub(crate) fn set_workers(&mut self, workers: Arc<dyn Workers>) {
        self.cx.ledger.set_workers(workers);
    }

    pub(crate) fn set_round(&mut self, round: Round) {
        self.cx.round = round;
    }

    /// Whether the engine should expect a block. A BFT leader's wait for its round counts as idle time, or it would
    /// enter the averages by which slow leaders are detected.
    pub(crate) fn is_block_overdue(&self, step: &mut Step) -> bool {
        if !self.has_work(step.now) {
            return false;
        }
        let pacing = self.proposer.pacing(&self.cx, step.now, (&self.pool, &self.batches, &self.inbox));
        let wait = pacing.leader_wait(self.sealed()).filter(|_| self.cx.members.is_bft());
        step.effects.timers.extend(wait.map(|left| (Timer::Propose, left)));
        wait.is_none()
    }

    pub(crate) fn contenders(&self) -> &Contenders {
        self.pool.contenders()
    }

    /// Whether the host must schedule the contended transactions before any is proposed.
    pub(crate) fn needs_schedule(&mut self, now: Now) -> bool {
        self.pool.list_contenders(&self.cx, now);
        self.contenders().needs_review()
    }

    pub(crate) fn on_schedule(&mut self, schedule: Schedule) {
        if self.pool.on_schedule(schedule) {
            self.proposer.on_unparked();
        }
    }
}
