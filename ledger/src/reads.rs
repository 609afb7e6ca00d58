//! Reads across shards that take no locks.
//!
//! A reader notes a [`Draft`] at the latest blocks of its own ledgers. It holds the values stored there, plus the prepared
//! parts that their coordinators had committed or precommitted by then. The draft waits until the shards have applied or
//! dropped those parts, which gives them their versions, and then becomes a [`Cut`]. Freshness is the caller's task: see docs/protocol.md,
//! "Strict reads".

mod cut;
mod draft;
#[cfg(test)]
pub(crate) mod tests;

pub use cut::{Cut, CutPoint, Expired, Patches};
pub use draft::{Draft, Obstacle};

use crate::execute::{GroupState, StateView};
use crate::ledger::Ledger;
use crate::model::faults::PlantedFault;
use crate::model::slots::{SLOTS, slot_of};
use crate::model::value::Entry;
use crate::store::Store;
use crate::tables::locks::{HeldLock, Holder, Mode};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Bound, RangeBounds as _};
use witan_types::contract::descriptor_key_of;
use witan_types::{Epoch, GroupId, Height, Key, TxId};

/// The shards from which a node can read, and the root group, through whose verdicts one shard can depend on another.
pub type Shards<'a> = BTreeMap<GroupId, ShardState<'a>>;

/// A ledger after its latest block, whatever the type of its store.
#[derive(Clone, Copy)]
pub struct ShardState<'a> {
    point: CutPoint,
    epoch: Epoch,
    flushed: Option<Height>,
    state: &'a GroupState,
    entries: &'a dyn StateView,
}

impl fmt::Debug for ShardState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.point.fmt(f)
    }
}

impl<S: Store> StateView for Ledger<S> {
    fn entry(&self, key: &Key) -> Option<Entry> {
        Ledger::entry(self, key)
    }
}

impl<'a> ShardState<'a> {
    /// The present state of a ledger.
    pub fn of<S: Store>(ledger: &'a Ledger<S>) -> ShardState<'a> {
        let (tip, block_id) = (ledger.tip(), ledger.tip_outcome().block_id);
        let point = CutPoint { height: tip.height, block_id, time_ms: tip.time_ms };
        let flushed = ledger.flushed_height();
        ShardState { point, epoch: tip.epoch, flushed, state: ledger.state(), entries: ledger }
    }

    /// Whether the shard owns any slot.
    pub fn has_slots(&self) -> bool {
        (0..SLOTS).any(|slot| self.state.ownership().owns_slot(slot))
    }

    /// Whether the shard has frozen this slot, or any, for a move. The target may already take writes.
    fn has_frozen(&self, slot: Option<u16>) -> bool {
        let mut frozen = self.state.moves().senders().filter(|(_, sender)| sender.frozen_at().is_some());
        frozen.any(|(plan, _)| slot.is_none_or(|slot| plan.slots.contains(slot)))
    }

    fn serves(&self, key: &Key) -> bool {
        self.state.ownership().owns(key) && !self.has_frozen(Some(slot_of(key)))
    }

    /// Whether this state has consumed a message that `source` has yet to send. A source that has left the epoch of that
    /// message never will: a forced recovery has dropped it.
    fn is_ahead_of(&self, source: &ShardState<'_>) -> bool {
        let (own, other) = (self.state.group().id, source.state.group().id);
        let channels = self.state.channels();
        channels.consumed(other) > source.state.channels().sent(own) && channels.fence(other) >= source.epoch
    }

    fn locks_on(&self, key: &Key) -> Vec<HeldLock<'a>> {
        let only = |key| (Bound::Included(key), Bound::Included(key));
        let guard = key.0.starts_with(b"@/").then(|| descriptor_key_of(key).unwrap_or_else(|| key.clone()));
        let guards = guard.iter().flat_map(|descriptor| self.state.locks().locks_in(only(descriptor)));
        self.locks_with(only(key), guards.map(|lock| lock.holder.id))
    }

    fn locks_in(&self, range: (Bound<&Key>, Bound<&Key>)) -> Vec<HeldLock<'a>> {
        self.locks_with(range, self.state.effects().iter().map(|(id, _)| *id))
    }

    /// The locks in a range. Each key that the contract ops of these transactions write counts as write-locked, since
    /// the lock on its descriptor stands for that.
    fn locks_with(
        &self,
        range: (Bound<&Key>, Bound<&Key>),
        callers: impl Iterator<Item = TxId>,
    ) -> Vec<HeldLock<'a>> {
        let mut locks: Vec<HeldLock<'a>> = self.state.locks().locks_in(range).collect();
        for id in callers.filter(|_| !self.state.group().planted.is(PlantedFault::ReadsIgnoreEffects)) {
            let written = self.state.effects().get(&id).into_iter().flat_map(|effects| effects.keys());
            let lock =
                |key| HeldLock { key, mode: Mode::Write, holder: Holder { id, attempt: 0 }, taken_at_ms: 0 };
            locks.extend(written.filter(|key| range.contains(*key)).map(lock));
        }
        locks
    }

    /// Whether this coordinator has yet to reach the block at which a transaction takes effect if it commits. Under
    /// three-phase commit that is the precommit, since the root group may decide at any time afterwards.
    fn is_deciding(&self, id: &TxId) -> bool {
        let ignores = self.state.group().planted.is(PlantedFault::ReadsIgnorePrecommits);
        self.state.coordinator().get(id).is_some_and(|record| !record.is_precommitted() || ignores)
    }
}
