//! Fair queueing over queues that may themselves be rotations.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

/// Accepts the transaction of an arrival number and returns its weight, or refuses it.
pub(super) type Offer<'a> = dyn FnMut(u64) -> Option<usize> + 'a;

/// A source of transactions for one block.
pub(super) trait Queue {
    /// Gets one transaction accepted and returns its weight; `None` once the queue has no more for this block.
    fn serve(&mut self, offer: &mut Offer<'_>) -> Option<usize>;
}

/// One signer's transactions. None overtakes an earlier one, so the first refusal ends the queue.
impl Queue for VecDeque<u64> {
    fn serve(&mut self, offer: &mut Offer<'_>) -> Option<usize> {
        self.pop_front().and_then(offer)
    }
}

/// Serves the queue that has had the least weight in this block; among equals, the one with the lowest turn.
pub(super) struct Rotation<Q> {
    queues: Vec<Q>,
    /// Weight served, turn, and index of each queue that may have more.
    order: BinaryHeap<Reverse<(usize, u64, usize)>>,
}

impl<Q> FromIterator<(u64, Q)> for Rotation<Q> {
    fn from_iter<I: IntoIterator<Item = (u64, Q)>>(turns: I) -> Rotation<Q> {
        let indexed = turns.into_iter().enumerate();
        let (order, queues): (Vec<_>, Vec<Q>) =
            indexed.map(|(index, (turn, queue))| (Reverse((0, turn, index)), queue)).unzip();
        Rotation { queues, order: order.into() }
    }
}

impl<Q: Queue> Queue for Rotation<Q> {
    fn serve(&mut self, offer: &mut Offer<'_>) -> Option<usize> {
        loop {
            let Reverse((served, turn, index)) = self.order.pop()?;
            if let Some(weight) = self.queues.get_mut(index)?.serve(offer) {
                self.order.push(Reverse((served.saturating_add(weight), turn, index)));
                return Some(weight);
            }
        }
    }
}
