//! Validation of a proposed block before this validator votes for it.

use super::Proposer;
use crate::batches::BatchStore;
use crate::context::{Context, Step};
use crate::event::Timer;
use crate::peers::HEARTBEAT;
use crate::relay::has_dropped_messages;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Verdict;
use witan_ledger::{Store, Validity};
use witan_types::{Block, BlockId, Height, HeldBatch};

/// Maximum number of blocks waiting for revalidation.
const MAX_TOO_EARLY: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct BlockValidator {
    /// Blocks in the current step's message, whose payloads the verifier has already checked.
    verified: Vec<BlockId>,
    /// Blocks whose timestamp is still too far in the future, or whose messages a recovery has dropped.
    too_early: Vec<Arc<Block>>,
}

impl BlockValidator {
    pub(crate) fn set_verified(&mut self, blocks: Vec<BlockId>) {
        self.verified = blocks;
    }

    /// Drops the waiting blocks at or below an executed height.
    pub(crate) fn on_executed(&mut self, height: Height) {
        self.too_early.retain(|block| block.header.height > height);
    }

    /// Removes the blocks that were too early, for revalidation.
    pub(crate) fn take_too_early(&mut self) -> Vec<Arc<Block>> {
        std::mem::take(&mut self.too_early)
    }

    /// Validates a block before voting. Returns `None` if it has to wait for revalidation.
    pub(crate) fn validate<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        batches: &BatchStore,
        proposer: &mut Proposer,
        block: Arc<Block>,
    ) -> Option<(BlockId, Verdict)> {
        let (id, tip, wall_ms) = (block.id(), cx.ledger.tip(), step.now.wall_ms);
        // Use a lower bound if the parent is unknown here. The engine has it and makes the definitive check.
        let lower_bound = if tip.height < block.header.height { tip.time_ms } else { 0 };
        let parent_ms = proposer.undecided.timestamp_ms(&block.header.parent).unwrap_or(lower_bound);
        let validity = match self.verified.contains(&id) {
            true => cx.ledger.validate_judged(&block, parent_ms, wall_ms),
            false => cx.ledger.validate(&block, parent_ms, wall_ms),
        };
        let is_available = |held: &HeldBatch| {
            batches.is_durable(&held.name)
                || held.verify(&cx.members.holders(), cx.members.committee()).is_ok()
        };
        match validity {
            // No final verdict, because another recovery may replace this one and keep the messages.
            Validity::Valid if has_dropped_messages(cx, &block) => self.postpone(step, block, HEARTBEAT),
            Validity::Valid if block.payload.named().all(is_available) => {
                proposer.undecided.insert(step.now.tick, id, &block);
                return Some((id, Verdict::Valid));
            }
            Validity::Valid | Validity::Never => return Some((id, Verdict::Never)),
            Validity::NotYet => {
                let horizon = wall_ms.saturating_add(cx.ledger.parameters().max_drift_ms);
                let wait = block.header.time_ms.saturating_sub(horizon).clamp(1, 1_000);
                self.postpone(step, block, Duration::from_millis(wait));
            }
        }
        None
    }

    fn postpone(&mut self, step: &mut Step, block: Arc<Block>, wait: Duration) {
        if self.too_early.len() < MAX_TOO_EARLY {
            step.effects.timers.push((Timer::Revalidate, wait));
            self.too_early.push(block);
        }
    }
}
