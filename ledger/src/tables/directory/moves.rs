//! The root group's records of slot moves, and the checks of a new plan.

use super::Directory;
use crate::model::messages::moves::Move;
use crate::model::rules::Rule;
use crate::model::slots::SLOTS;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use witan_types::{Action, GroupId, SlotAssignment, Wire};

/// The maximum number of unfinished moves. It keeps the root group's messages in one block within a channel's limit.
pub const MAX_ACTIVE_MOVES: usize = 128;

/// The stage of a move, as the root group knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum MoveStage {
    /// The target has not answered yet.
    Planned,
    /// The source sends the slots.
    Copying,
    /// The target owns the slots, and the source deletes its copy.
    Cleaning,
    /// The move is complete.
    Done,
    /// Both sides are told to stop. If the target already serves the slots, the move still completes.
    Cancelling,
    /// The source keeps the slots.
    Cancelled,
}

impl MoveStage {
    /// Whether the target has taken over the slots.
    pub fn has_moved(self) -> bool {
        matches!(self, MoveStage::Cleaning | MoveStage::Done)
    }

    /// Whether the move still keeps its slots from another one.
    pub fn is_active(self) -> bool {
        !matches!(self, MoveStage::Done | MoveStage::Cancelled)
    }
}

/// The root group's record of a move. It stays for good, because a key's history is with its former owners.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct MoveRecord {
    /// The move.
    pub plan: Move,
    /// Its stage.
    pub stage: MoveStage,
    /// The first version of the slot map in which the target owns the slots.
    pub map_version: Option<u64>,
}

impl Wire for MoveRecord {
    const MAX_BYTES: usize = Move::BYTES + 10;
}

impl Directory {
    /// Returns the moves that an assignment needs: one for each pair of source and target.
    ///
    /// # Errors
    /// The rule that it breaks, as a sentence for users.
    pub fn plan_moves(&self, ranges: &[SlotAssignment]) -> Result<Vec<Move>, String> {
        let (mut pairs, mut next) = (BTreeMap::<(GroupId, GroupId), Vec<u16>>::new(), 0);
        for &SlotAssignment { first, last, to } in ranges {
            if first > last || last >= SLOTS {
                return Err(format!("{first}..{last} is not a range of slots, which are 0..{}", SLOTS - 1));
            } else if first < next {
                return Err("the ranges must be in ascending order, without overlap".into());
            }
            self.require_serving(to)?;
            next = last + 1;
            for slot in first..=last {
                pairs.entry((self.slots().owner_of_slot(slot), to)).or_default().push(slot);
            }
        }
        pairs.retain(|(source, target), _| source != target);
        let used = self.moves().next_back().map_or(0, |last| last.plan.id).max(self.newest_generation());
        let ids = used.saturating_add(1)..u32::MAX;
        let plan = |(id, ((source, target), slots)): (u32, (_, Vec<u16>))| Move {
            id,
            source,
            target,
            slots: slots.into_iter().collect(),
        };
        let plans: Vec<Move> = ids.zip(pairs).map(plan).collect();
        let active: Vec<&Move> = self.active_moves().map(|it| &it.plan).collect();
        if let Some(busy) = active.iter().find(|it| plans.iter().any(|plan| plan.slots.overlaps(&it.slots))) {
            Err(format!("some of these slots are in move {}, which has not finished", busy.id))
        } else if plans.is_empty() {
            Err("the slots already have these owners".into())
        } else if active.len() + plans.len() > MAX_ACTIVE_MOVES {
            Err(format!("at most {MAX_ACTIVE_MOVES} pairs of shards may exchange slots at a time"))
        } else {
            Ok(plans)
        }
    }

    /// A shard ignores moves until it has a block under the version that has them.
    pub(crate) fn require_moves(&self) -> Result<(), String> {
        let needed = if self.newest_generation() > 0 { Rule::Generations } else { Rule::Moves };
        let is_ready = |group: &GroupId| {
            self.record(*group).is_some_and(|it| it.is_open && needed.applies_in(it.terms.protocol))
        };
        match self.shards().find(|group| !is_ready(group)) {
            Some(group) => Err(format!("shard {group} has not completed its epoch change")),
            None => Ok(()),
        }
    }

    /// Checks an operators' action on slots or shards. Any other action passes.
    ///
    /// # Errors
    /// The rule that it breaks, as a sentence for users.
    pub fn check_moves(&self, action: &Action) -> Result<(), String> {
        match action {
            Action::MoveSlots { ranges } => self.require_moves().and(self.plan_moves(ranges).map(drop)),
            Action::AddShard { group, .. } => self.require_moves().and(self.check_new_shard(*group)),
            Action::DrainShard { group, ranges } => {
                self.require_moves().and(self.check_drain(*group, ranges))
            }
            Action::CancelMove { id } => match self.find_move(*id).map(|record| record.stage) {
                Some(MoveStage::Planned | MoveStage::Copying) => Ok(()),
                Some(MoveStage::Cleaning | MoveStage::Done) => {
                    Err(format!("the slots of move {id} have moved"))
                }
                Some(MoveStage::Cancelling | MoveStage::Cancelled) => {
                    Err(format!("move {id} is already cancelled"))
                }
                None => Err(format!("there is no move {id}")),
            },
            _ => Ok(()),
        }
    }
}
