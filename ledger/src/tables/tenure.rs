//! The heights at which a shard held each slot. Readers need it, because the stored state and its history also contain
//! staged copies and the deletions after a move.

#[cfg(test)]
mod tests;

use super::directory::Directory;
use super::directory::moves::MAX_ACTIVE_MOVES;
use crate::model::messages::moves::Move;
use crate::model::shared_map::SharedMap;
use crate::model::slots::SlotSet;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::{GroupId, Height, Wire};

/// A shard's record of a move in which it gained or lost slots.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Handoff {
    /// The move.
    pub plan: Move,
    /// The block after which the shard holds the slots, or no longer does.
    pub height: Height,
    /// At the source, the block that froze the slots. Unlike `height`, it precedes the target's handoff.
    pub frozen_at: Option<Height>,
}

impl Wire for Handoff {
    const MAX_BYTES: usize = Move::BYTES + 8 + 9;
}

/// The slots that a shard holds, and every change since genesis. Queries go back from the present, so that those about
/// recent blocks do not slow down with age.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tenure {
    group: GroupId,
    held: SlotSet,
    handoffs: SharedMap<u32, Arc<Handoff>>,
    timeline: Timeline,
    /// The gains, by source.
    gains: BTreeMap<GroupId, Timeline>,
}

/// Handoffs by height and move.
type Timeline = SharedMap<(Height, u32), Arc<Handoff>>;

impl Tenure {
    pub(crate) fn new(group: GroupId, first: SlotSet) -> Tenure {
        let (handoffs, timeline, gains) = Default::default();
        Tenure { group, held: first, handoffs, timeline, gains }
    }

    /// Rebuilds a tenure from a shard's slots at genesis and its handoffs, by ascending move.
    #[doc(hidden)]
    pub fn restore(group: GroupId, first: SlotSet, handoffs: impl IntoIterator<Item = Handoff>) -> Tenure {
        let mut tenure = Tenure::new(group, first);
        handoffs.into_iter().for_each(|handoff| tenure.insert(handoff));
        tenure
    }

    /// Adds a handoff. Those of one slot must come in order, which is that of both their heights and their moves.
    pub(crate) fn insert(&mut self, handoff: Handoff) {
        let handoff = Arc::new(handoff);
        let (plan, key) = (&handoff.plan, (handoff.height, handoff.plan.id));
        self.held = self.held.clone().with(&plan.slots, plan.target == self.group);
        if plan.target == self.group {
            self.gains.entry(plan.source).or_default().insert(key, Arc::clone(&handoff));
        }
        self.handoffs.insert(plan.id, Arc::clone(&handoff));
        self.timeline.insert(key, handoff);
    }

    /// The handoffs, by ascending move.
    pub fn handoffs(&self) -> impl DoubleEndedIterator<Item = &Handoff> {
        self.handoffs.values().map(Arc::as_ref)
    }

    /// The handoffs from the block at `height` on, by ascending height.
    pub fn since(&self, height: Height) -> impl DoubleEndedIterator<Item = &Handoff> {
        self.timeline.range((height, 0)..).map(|(_, it)| it.as_ref())
    }

    /// The latest gains below `height`. They include the one that each source froze last, because only a concurrent
    /// move can overtake another.
    pub fn recent_gains(&self, height: Height) -> impl Iterator<Item = &Handoff> {
        let sources = self.gains.values();
        sources
            .flat_map(move |gains| gains.range(..(height, 0)).rev().take(MAX_ACTIVE_MOVES))
            .map(|(_, it)| it.as_ref())
    }

    /// This shard's handoff in a move, once it has happened.
    pub fn handoff(&self, id: u32) -> Option<&Handoff> {
        self.handoffs.get(&id).map(Arc::as_ref)
    }

    /// Whether the state after the block at `height` has the slot's complete entries.
    pub fn holds(&self, slot: u16, height: Height) -> bool {
        let next = self.since(height.saturating_add(1)).find(|it| it.plan.slots.contains(slot));
        next.map_or_else(|| self.held.contains(slot), |it| it.plan.source == self.group)
    }

    /// The slot's latest handoff up to `height`.
    pub fn latest(&self, slot: u16, height: Height) -> Option<&Handoff> {
        self.timeline
            .range(..=(height, u32::MAX))
            .map(|(_, it)| it.as_ref())
            .rfind(|it| it.plan.slots.contains(slot))
    }

    /// The slots for which [`Tenure::holds`] is true.
    pub fn held_at(&self, height: Height) -> SlotSet {
        let later = self.since(height.saturating_add(1));
        later.rfold(self.held.clone(), |held, it| held.with(&it.plan.slots, it.plan.source == self.group))
    }

    /// Whether the shard serves no slot in the block at `height`. It holds frozen slots until their handoff, but never
    /// changes them.
    #[doc(hidden)]
    pub fn is_vacant(&self, height: Height) -> bool {
        let frozen: Vec<&Handoff> =
            self.since(height).filter(|it| it.frozen_at.is_some_and(|at| at <= height)).collect();
        let held = self.held_at(height.saturating_sub(1));
        held.iter().all(|slot| frozen.iter().any(|it| it.plan.slots.contains(slot)))
    }
}

/// The finished moves out of each shard, by ascending move. `describe` gets a move's target, and the heights of its arrival
/// and of its freeze as far as `tenures` have them.
#[doc(hidden)]
pub fn departures<D>(
    directory: &Directory,
    tenures: &BTreeMap<GroupId, Arc<Tenure>>,
    describe: impl Fn(GroupId, Option<Height>, Option<Height>) -> D,
) -> BTreeMap<GroupId, Vec<D>> {
    let mut by_source = BTreeMap::<_, Vec<_>>::new();
    for plan in directory.moves().filter(|it| it.stage.has_moved()).map(|it| &it.plan) {
        let handoff = |group: GroupId| tenures.get(&group)?.handoff(plan.id);
        let arrived_at = handoff(plan.target).map(|it| it.height);
        let frozen_at = handoff(plan.source).and_then(|it| it.frozen_at);
        by_source.entry(plan.source).or_default().push(describe(plan.target, arrived_at, frozen_at));
    }
    by_source
}
