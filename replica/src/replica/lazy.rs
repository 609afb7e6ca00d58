//! The release of [lazy](crate::commit::Lazy) commit notices, which the engine's driver holds, and of lazy shares.

use super::Replica;
use crate::context::Step;
use witan_consensus::engine::Engine;
use witan_ledger::Store;

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether the engine holds a block that is not executed yet.
    pub(super) fn has_undecided(&self) -> bool {
        let executed = self.pipeline.context().ledger.tip().height;
        self.engine.as_ref().is_some_and(|engine| engine.get().status().certified > executed)
    }

    /// Sends what is due. Notices go first, so that their recipients have executed the blocks of the shares.
    pub(super) fn flush_lazy(&mut self, step: &mut Step) {
        if let Some(engine) = &mut self.engine {
            let (lazy, now) = (self.pipeline.lazy(), step.now.tick);
            let due =
                engine.get_mut().take_notices(&|member| lazy.is_none_or(|it| it.is_notice_due(now, member)));
            step.effects.send.extend(due);
        }
        self.pipeline.flush_shares(step);
    }
}
