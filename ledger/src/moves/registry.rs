//! The root group's side of moves: validates plans, tracks each move, and announces new owners.

use super::{Move, MoveMessage, Report};
use crate::configuration::{SlotMapRecord, runs};
use crate::directory::Directory;
use crate::group_state::GroupState;
use crate::records::Record;
use crate::shards::ShardStage;
use crate::slots::SLOTS;
use crate::two_phase::Message;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::action::{GENERATIONS_PROTOCOL, MOVES_PROTOCOL};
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
        let needed = if self.newest_generation() > 0 { GENERATIONS_PROTOCOL } else { MOVES_PROTOCOL };
        let is_ready =
            |group: &GroupId| self.record(*group).is_some_and(|it| it.is_open && it.terms.protocol >= needed);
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

impl GroupState {
    pub(crate) fn start_moves(&mut self, ranges: &[SlotAssignment]) {
        for plan in self.directory.plan_moves(ranges).unwrap_or_default() {
            self.set_shard_stage(plan.target, ShardStage::Active);
            self.send_move(plan.target, MoveMessage::Expect(plan.clone()));
            self.set_stage(plan, MoveStage::Planned);
        }
    }

    pub(crate) fn cancel_move(&mut self, id: u32) {
        let Some(plan) = self.directory.find_move(id).map(|record| record.plan.clone()) else { return };
        [plan.source, plan.target]
            .into_iter()
            .for_each(|group| self.send_move(group, MoveMessage::Cancel(id)));
        self.set_stage(plan, MoveStage::Cancelling);
    }

    /// Cancels the unfinished moves from and to a shard.
    pub(crate) fn cancel_moves_of(&mut self, shard: GroupId) {
        let own = self.directory.active_moves().filter(|it| it.plan.involves(shard));
        let unfinished = own.filter(|it| matches!(it.stage, MoveStage::Planned | MoveStage::Copying));
        for id in unfinished.map(|it| it.plan.id).collect::<Vec<u32>>() {
            self.cancel_move(id);
        }
    }

    pub(super) fn on_report(&mut self, from: GroupId, id: u32, report: Report) {
        let Some(MoveRecord { plan, stage, .. }) = self.directory.find_move(id).cloned() else { return };
        let reporter =
            if matches!(report, Report::Ready | Report::Discarded) { plan.target } else { plan.source };
        match (report, stage) {
            _ if from != reporter => {}
            (Report::Ready, MoveStage::Planned) => {
                self.send_move(plan.source, MoveMessage::Start(plan.clone()));
                self.set_stage(plan, MoveStage::Copying);
            }
            (Report::HandedOver, MoveStage::Copying | MoveStage::Cancelling) => {
                self.tell_shards(&Message::Move(MoveMessage::Moved(plan.clone())));
                self.set_stage(plan, MoveStage::Cleaning);
                let (version, owners) = (self.directory.map_version(), runs(self.directory.slots()));
                self.records.put(Record::SlotMap, &SlotMapRecord { version, owners });
            }
            (Report::Cleaned, MoveStage::Cleaning) => self.set_stage(plan, MoveStage::Done),
            (Report::Abandoned, MoveStage::Copying) => self.cancel_move(id),
            (Report::Discarded, MoveStage::Planned | MoveStage::Copying | MoveStage::Cancelling) => {
                self.send_move(plan.source, MoveMessage::Thaw(id));
                self.set_stage(plan, MoveStage::Cancelled);
            }
            _ => {}
        }
    }

    fn set_stage(&mut self, plan: Move, stage: MoveStage) {
        let known = self.directory.find_move(plan.id).and_then(|record| record.map_version);
        let map_version = known.or_else(|| stage.has_moved().then(|| self.directory.map_version() + 1));
        let record = MoveRecord { plan, stage, map_version };
        self.records.put(Record::Move(record.plan.id), &record);
        Arc::make_mut(&mut self.directory).set_move(record);
    }
}
