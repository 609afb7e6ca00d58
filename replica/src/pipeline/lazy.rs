//! The pipeline's inputs that end the delay of [lazy](crate::commit::Lazy) shares and commit notices.

use super::Pipeline;
use crate::commit::Lazy;
use crate::context::Step;
use crate::event::{Source, Timer};
use crate::faults::PlantedFault;
use witan_ledger::Store;
use witan_types::{Height, NodeId};

impl<S: Store> Pipeline<S> {
    /// The delayed shares, if this group delays any.
    pub(crate) fn lazy(&self) -> Option<&Lazy> {
        Lazy::applies(&self.cx).then_some(&self.epoch.lazy)
    }

    /// Notes that a node waits for the next blocks. `None` stands for an unknown non-member.
    pub(crate) fn on_awaited(&mut self, step: &Step, node: Option<NodeId>) {
        if Lazy::applies(&self.cx) {
            self.epoch.lazy.on_awaited(&self.cx, step.now.tick, node);
        }
    }

    /// The sender of transactions waits for them. Gossip comes from a non-member, whoever has relayed it.
    pub(super) fn on_forwarded(&mut self, step: &Step, source: Source) {
        self.on_awaited(step, Some(source.node()).filter(|_| !matches!(source, Source::Gossip(_))));
    }

    pub(crate) fn on_seal_awaited(&mut self, height: Height) {
        if !self.cx.mutant.is(PlantedFault::ClientsWaitForTimer) {
            self.epoch.lazy.want(height.min(self.cx.ledger.tip().height));
        }
    }

    pub(crate) fn on_lazy_timer(&mut self, timer: &Timer, has_undecided: bool) {
        let keeps_tail = self.cx.mutant.is(PlantedFault::IdleTailStaysUnsealed);
        match timer {
            Timer::Pause => self.epoch.lazy.on_pause(has_undecided || keeps_tail),
            _ if keeps_tail => {}
            _ => self.epoch.lazy.want_all(),
        }
    }

    pub(crate) fn flush_shares(&mut self, step: &mut Step) {
        self.epoch.lazy.flush(step);
    }
}
