//! Queues the blocks received from the current leader until the host has validated them.

use super::message::Point;
use crate::engine::Verdict;
use std::collections::VecDeque;
use std::sync::Arc;
use witan_types::{Block, BlockId, Height};

/// The maximum number of waiting blocks. The leader retransmits any further ones.
const MAX_WAITING: usize = 256;

#[derive(Clone, Debug)]
struct Waiting {
    point: Point,
    block: Arc<Block>,
    is_asked: bool,
    verdict: Option<Verdict>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Inbox {
    /// Received blocks that are not yet accepted, in height order. They form a chain that extends the acceptor's
    /// highest block known to match the leader's chain (`Acceptor::agreed`).
    waiting: VecDeque<Waiting>,
    /// The height up to which the leader has reported blocks as chosen.
    chosen: Height,
}

impl Inbox {
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn chosen(&self) -> Height {
        self.chosen
    }

    pub(super) fn raise_chosen(&mut self, height: Height) {
        self.chosen = self.chosen.max(height);
    }

    /// Queues those of `blocks` that extend the chain of waiting blocks. Returns the height of the last waiting block.
    /// If no block is waiting, returns the height of `agreed`, the acceptor's highest block known to match the leader's
    /// chain.
    pub(super) fn extend(&mut self, agreed: Point, blocks: Vec<Arc<Block>>) -> Height {
        self.rebase(agreed);
        let mut top = self.waiting.back().map_or(agreed, |waiting| waiting.point);
        for block in blocks {
            if top.is_parent_of(&block) && self.waiting.len() < MAX_WAITING {
                top = Point::of(&block);
                self.waiting.push_back(Waiting { point: top, block, is_asked: false, verdict: None });
            }
        }
        top.height
    }

    pub(super) fn on_verdict(&mut self, id: BlockId, verdict: Verdict) {
        if let Some(waiting) = self.waiting.iter_mut().find(|waiting| waiting.point.id == id) {
            waiting.verdict = Some(verdict);
        }
    }

    /// Removes and returns the blocks that are ready to accept. Also returns the blocks to submit for validation. A
    /// block that is chosen or already in the log needs no validation.
    pub(super) fn take(
        &mut self,
        agreed: Point,
        is_held: impl Fn(Point) -> bool,
    ) -> (Vec<Arc<Block>>, Vec<Arc<Block>>) {
        self.rebase(agreed);
        let chosen = self.chosen;
        let is_ready = |waiting: &mut Waiting| {
            waiting.verdict == Some(Verdict::Valid)
                || waiting.point.height <= chosen
                || is_held(waiting.point)
        };
        let ready = std::iter::from_fn(|| self.waiting.pop_front_if(is_ready)).map(|it| it.block).collect();
        if self.waiting.front().is_some_and(|front| front.verdict == Some(Verdict::Never)) {
            self.waiting.clear();
        }
        let unasked = self.waiting.iter_mut().filter_map(|waiting| {
            (!std::mem::replace(&mut waiting.is_asked, true)).then(|| Arc::clone(&waiting.block))
        });
        (ready, unasked.collect())
    }

    /// Drops the waiting blocks that do not extend `agreed`, the highest accepted or chosen block. `agreed` can jump
    /// ahead when the host catches up from its peers' ledgers.
    fn rebase(&mut self, agreed: Point) {
        while self.waiting.pop_front_if(|front| !agreed.is_parent_of(&front.block)).is_some() {}
    }
}
