//! The root group's records of added and drained shards, and the checks of those actions.

use super::Directory;
use crate::model::messages::shards::ShardList;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::genesis::{MAX_GROUP_IDS, MAX_GROUPS};
use witan_types::{Epoch, GroupId, SlotAssignment, Wire};

/// The stage of a shard.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ShardStage {
    /// It lacks part of the configuration, so it may get no slots.
    Starting,
    /// It may own slots.
    Active,
    /// It leaves once it has no slots.
    Draining,
    /// It has no slots, and these shards have yet to consume its last message.
    Leaving(ShardList),
    /// No node runs it.
    Retired,
}

/// The root group's record of a shard that was added or drained.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ShardRecord {
    /// The shard.
    pub group: GroupId,
    /// Its stage.
    pub stage: ShardStage,
    /// The other groups' epochs when it was added, so that it never trusts keys from before. Empty for a shard of genesis.
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    pub(super) fences: Vec<(GroupId, Epoch)>,
}

impl ShardRecord {
    /// The root group's epoch in which the shard was added, unless genesis lists it.
    pub(crate) fn added_in(&self) -> Option<Epoch> {
        self.fences.iter().find(|(group, _)| *group == GroupId::ROOT).map(|(_, epoch)| *epoch)
    }
}

impl Wire for ShardRecord {
    const MAX_BYTES: usize = 5 + ShardList::MAX_BYTES + 4 + 12 * MAX_GROUPS;
}

/// The root group's record of the protocol version at which it added a shard, if that is above version 3.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(super) struct Founding {
    pub(super) protocol: u32,
}

impl Wire for Founding {
    const MAX_BYTES: usize = 4;
}

impl Directory {
    /// A shard's stage, or `None` if there is no such shard.
    pub fn stage(&self, group: GroupId) -> Option<&ShardStage> {
        self.group(group).filter(|_| group != GroupId::ROOT)?;
        Some(self.shard(group).map_or(&ShardStage::Active, |shard| &shard.stage))
    }

    /// Fails unless a shard may own slots.
    pub(crate) fn require_serving(&self, group: GroupId) -> Result<(), String> {
        match self.stage(group) {
            Some(ShardStage::Active | ShardStage::Draining) => Ok(()),
            Some(ShardStage::Starting) => Err(format!("shard {group} has not started yet")),
            Some(ShardStage::Leaving(_) | ShardStage::Retired) => Err(format!("shard {group} was drained")),
            None => Err(format!("there is no shard {group}")),
        }
    }

    pub(crate) fn check_new_shard(&self, group: GroupId) -> Result<(), String> {
        if group != self.next_group() {
            Err(format!("the next shard has the number {}", self.next_group()))
        } else if group.0 as usize >= MAX_GROUP_IDS {
            Err(format!("a network has at most {} shards in its life", MAX_GROUP_IDS - 1))
        } else {
            Ok(())
        }
    }

    pub(crate) fn check_drain(&self, group: GroupId, ranges: &[SlotAssignment]) -> Result<(), String> {
        self.require_serving(group)?;
        if ranges.iter().any(|range| range.to == group)
            || self.active_moves().any(|it| it.plan.target == group)
        {
            return Err(format!("slots are moving to shard {group}"));
        }
        if ranges.is_empty() { Ok(()) } else { self.plan_moves(ranges).map(drop) }
    }

    /// The shards that take part in changes of the configuration.
    pub(crate) fn staying(&self) -> ShardList {
        ShardList(
            self.shards().filter(|it| !matches!(self.stage(*it), Some(ShardStage::Leaving(_)))).collect(),
        )
    }

    pub(crate) fn is_emptied(&self, group: GroupId) -> bool {
        !self.active_moves().any(|it| it.plan.involves(group))
            && self.slots().ranges_of(group).next().is_none()
    }
}
