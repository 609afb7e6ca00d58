//! The heights at which a shard held each slot. Readers need it, because the stored state and its history also contain
//! staged copies and the deletions after a move.

use super::Move;
use crate::slots::SlotSet;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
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

/// The slots that a shard had at genesis, and every change since.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tenure {
    group: GroupId,
    first: SlotSet,
    handoffs: BTreeMap<u32, Handoff>,
}

impl Tenure {
    pub(crate) fn new(group: GroupId, first: SlotSet) -> Tenure {
        Tenure { group, first, handoffs: BTreeMap::new() }
    }

    pub(crate) fn insert(&mut self, handoff: Handoff) {
        self.handoffs.insert(handoff.plan.id, handoff);
    }

    /// The handoffs, by ascending move.
    pub fn handoffs(&self) -> impl DoubleEndedIterator<Item = &Handoff> {
        self.handoffs.values()
    }

    /// This shard's handoff in a move, once it has happened.
    pub fn handoff(&self, id: u32) -> Option<&Handoff> {
        self.handoffs.get(&id)
    }

    /// Whether the state after the block at `height` has the slot's complete entries.
    pub fn holds(&self, slot: u16, height: Height) -> bool {
        self.latest(slot, height).map_or_else(|| self.first.contains(slot), |it| it.plan.target == self.group)
    }

    /// The slot's latest handoff up to `height`.
    pub fn latest(&self, slot: u16, height: Height) -> Option<&Handoff> {
        self.handoffs().rev().find(|it| it.height <= height && it.plan.slots.contains(slot))
    }

    /// The slots for which [`Tenure::holds`] is true.
    pub fn held_at(&self, height: Height) -> SlotSet {
        let past = self.handoffs().filter(|it| it.height <= height);
        past.fold(self.first.clone(), |held, it| held.with(&it.plan.slots, it.plan.target == self.group))
    }
}
