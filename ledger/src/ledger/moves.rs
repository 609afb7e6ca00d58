//! What a ledger reports about its slots and their moves.

use super::Ledger;
use crate::model::slots::SlotMap;
use crate::store::Store;
use crate::tables::moves::Transfer;
use witan_types::Transaction;

impl<S: Store> Ledger<S> {
    /// The slot map by which this shard routes. It is exact for the shard's own slots, and may lag for the others.
    pub fn slots(&self) -> &SlotMap {
        self.state.ownership().map()
    }

    /// This shard's side of each unfinished move.
    pub fn transfers(&self) -> impl Iterator<Item = &Transfer> {
        self.state.moves().transfers()
    }

    /// Whether the latest block handed slots to another shard.
    pub fn has_just_lost_slots(&self) -> bool {
        self.state
            .ownership()
            .tenure()
            .since(self.tip.height)
            .any(|it| it.plan.source == self.state.group().id)
    }

    /// The IDs of the moves that pause new transactions on their slots.
    pub fn pausing_moves(&self) -> Vec<u32> {
        self.state.moves().pausing(None).map(|plan| plan.id).collect()
    }

    /// Whether a new transaction would be deferred, because a move has paused one of its slots.
    pub fn is_paused(&self, transaction: &Transaction) -> bool {
        self.state.moves().pauses(transaction, None)
    }
}
