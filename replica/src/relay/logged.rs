//! Incoming envelopes in blocks that the consensus log holds and the ledger has not executed.
//!
//! The engine can decide such a block at any time, even after a recovery has dropped the block that sent the envelope.
//! A vote cannot be withdrawn, so the member suspends consensus instead. Either the others go on without that block, or
//! the group loses its quorum and is recovered too.

use super::inbox::is_useful;
use crate::context::Context;
use crate::faults::PlantedFault;
use std::sync::Arc;
use witan_ledger::Store;
use witan_types::{Block, Envelope};

#[derive(Debug, Default)]
pub(crate) struct LoggedBlocks {
    blocks: Vec<Logged>,
    depends_on_dropped: bool,
}

#[derive(Debug)]
struct Logged {
    block: Arc<Block>,
    /// Whether its dropped acknowledgements are harmless: they may concern messages that a kept block consumed. Only
    /// the planner can tell, and it checks the groups that have a quorum.
    are_acks_checked: bool,
}

impl LoggedBlocks {
    /// Adds blocks that a running group has just proposed (`is_live`), or that were read from disk.
    pub(crate) fn extend<S: Store>(&mut self, cx: &Context<S>, blocks: Vec<Arc<Block>>, is_live: bool) {
        let before = self.blocks.len();
        for block in blocks.into_iter().filter(|block| !block.payload.envelopes.is_empty()) {
            if self.blocks.iter().all(|it| it.block.header != block.header) {
                let are_acks_checked = is_live && dropped(cx, &block).next().is_some();
                self.blocks.push(Logged { block, are_acks_checked });
            }
        }
        if self.blocks.len() > before {
            self.refresh(cx);
        }
    }

    pub(crate) fn on_directory<S: Store>(&mut self, cx: &Context<S>, has_quorum: bool) {
        if has_quorum && !self.depends_on_dropped {
            for logged in &mut self.blocks {
                logged.are_acks_checked = dropped(cx, &logged.block).next().is_some();
            }
        }
        self.refresh(cx);
    }

    /// Forgets the executed heights, and checks the other blocks again.
    pub(crate) fn refresh<S: Store>(&mut self, cx: &Context<S>) {
        self.blocks.retain(|it| it.block.header.height > cx.ledger.tip().height);
        self.depends_on_dropped = self.blocks.iter().any(|logged| {
            dropped(cx, &logged.block).any(|it| !logged.are_acks_checked || !it.contents.messages.is_empty())
        });
    }

    /// Whether one of the blocks would act on a block that a recovery has dropped.
    pub(crate) fn depends_on_dropped(&self) -> bool {
        self.depends_on_dropped
    }

    pub(crate) fn envelopes(&self) -> impl Iterator<Item = &Envelope> {
        self.blocks.iter().flat_map(|it| &it.block.payload.envelopes)
    }
}

/// Whether a block would consume messages of a block that a recovery has dropped.
pub(crate) fn has_dropped_messages<S: Store>(cx: &Context<S>, block: &Block) -> bool {
    dropped(cx, block).any(|envelope| !envelope.contents.messages.is_empty())
}

fn dropped<'a, S: Store>(cx: &'a Context<S>, block: &'a Block) -> impl Iterator<Item = &'a Envelope> {
    block.payload.envelopes.iter().filter(|envelope| {
        cx.directory.is_dropped(&envelope.seal.outcome)
            && is_useful(envelope, &cx.ledger)
            && !cx.mutant.is(PlantedFault::DecidesDroppedEnvelopes)
    })
}
