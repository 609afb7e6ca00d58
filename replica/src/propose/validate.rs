//! Validation of a proposed block before this validator votes for it.

use crate::event::{Effects, Now, Timer};
use crate::replica::Replica;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Engine, Input, Verdict};
use witan_ledger::{Store, Validity};
use witan_types::{Block, BlockId, Header, Height};

/// Maximum number of blocks waiting for revalidation.
const MAX_TOO_EARLY: usize = 64;

/// The state of block validation.
#[derive(Debug, Default)]
pub(crate) struct Validating {
    /// Blocks in the current step's message, whose payloads the verifier has already checked.
    pub(crate) arrived: Vec<BlockId>,
    /// Blocks whose timestamp is still too far in the future.
    too_early: Vec<Arc<Block>>,
}

impl Validating {
    /// Drops the waiting blocks at or below an executed height.
    pub(crate) fn executed(&mut self, height: Height) {
        self.too_early.retain(|block| block.header.height > height);
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Validates a block before voting. Returns `None` if its timestamp is too far in the future.
    pub(crate) fn judge(
        &mut self,
        now: Now,
        id: BlockId,
        block: Arc<Block>,
        effects: &mut Effects,
    ) -> Option<Verdict> {
        let parent_time = self.parent_time(&block.header);
        let validity = match self.validating.arrived.contains(&id) {
            true => self.ledger.validate_judged(&block, parent_time, now.wall_ms),
            false => self.ledger.validate(&block, parent_time, now.wall_ms),
        };
        let answer = verdict(match validity {
            Validity::Valid if !self.are_held(&block) => Validity::Never,
            other => other,
        });
        match answer {
            Some(Verdict::Valid) => self.proposing.remember(now, id, &block),
            Some(Verdict::Never) => {}
            None if self.validating.too_early.len() < MAX_TOO_EARLY => {
                let horizon = now.wall_ms.saturating_add(self.ledger.parameters().max_drift_ms);
                let wait = block.header.time_ms.saturating_sub(horizon).clamp(1, 1_000);
                effects.timers.push((Timer::Revalidate, Duration::from_millis(wait)));
                self.validating.too_early.push(block);
            }
            None => {}
        }
        answer
    }

    /// The parent's timestamp, or a lower bound if the parent is unknown here. The engine has the parent and
    /// makes the definitive check.
    fn parent_time(&self, header: &Header) -> u64 {
        let tip = self.ledger.tip();
        let undecided = self.proposing.time_of(&header.parent);
        undecided.unwrap_or(if tip.height < header.height { tip.time_ms } else { 0 })
    }

    /// Revalidates the blocks whose timestamp was too far in the future.
    pub(crate) fn revalidate(&mut self, now: Now, effects: &mut Effects) {
        for block in std::mem::take(&mut self.validating.too_early) {
            let id = block.id();
            if let Some(verdict) = self.judge(now, id, block, effects) {
                self.tell(now, Input::Validated(id, verdict), effects);
            }
        }
    }
}

/// Converts the ledger's validation result to the engine's.
fn verdict(validity: Validity) -> Option<Verdict> {
    match validity {
        Validity::Valid => Some(Verdict::Valid),
        Validity::Never => Some(Verdict::Never),
        Validity::NotYet => None,
    }
}
