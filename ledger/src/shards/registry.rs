//! The root group's side of adding and retiring shards.

use super::{SIGNERS_PER_PAGE, ShardList, ShardMessage};
use crate::configuration::{EpochRecord, ParametersRecord};
use crate::directory::Directory;
use crate::group_state::GroupState;
use crate::moves::Owners;
use crate::records::Record;
use crate::two_phase::Message;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::codec::bounded;
use witan_types::genesis::{MAX_GROUP_IDS, MAX_GROUPS};
use witan_types::{Account, Action, Epoch, GroupId, PublicKey, SlotAssignment, Wire};

/// An upper bound on the encoded size of a page of signers.
const PAGE_BYTES: usize = 64 + 37 * SIGNERS_PER_PAGE;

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
pub(crate) struct Founding {
    pub(crate) protocol: u32,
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
    fn staying(&self) -> ShardList {
        ShardList(
            self.shards().filter(|it| !matches!(self.stage(*it), Some(ShardStage::Leaving(_)))).collect(),
        )
    }

    fn is_emptied(&self, group: GroupId) -> bool {
        !self.active_moves().any(|it| it.plan.involves(group))
            && self.slots().ranges_of(group).next().is_none()
    }
}

impl GroupState {
    /// Starts a shard that the roster already lists.
    pub(crate) fn add_shard(&mut self, group: GroupId, parameters: ParametersRecord) {
        let Some(engine) = self.directory.roster().plan(group).map(|plan| plan.engine) else { return };
        let members = self.directory.roster().members(group).cloned().collect();
        let shards = self.directory.groups().skip(1).map(|(shard, entry)| (shard, entry.epoch));
        let fences = std::iter::once((GroupId::ROOT, self.epoch.terms.epoch())).chain(shards).collect();
        let first = EpochRecord { group, epoch: Epoch(1), engine, members, closed: None };
        Arc::make_mut(&mut self.directory).found_group(first, self.epoch.terms.protocol, &mut self.records);
        self.put_shard(ShardRecord { group, stage: ShardStage::Starting, fences });
        let shards = self.directory.staying();
        self.set_shards(shards.clone());
        self.tell_shards(&Message::Shard(ShardMessage::Shards(shards)));
        let restriction = Action::RestrictSigners { restricted: self.access.is_restricted };
        let owners = ShardMessage::Owners(Owners::of(self.directory.slots()));
        for message in [Message::Configure(parameters), Message::Access(restriction), Message::Shard(owners)]
        {
            self.channels.send(group, message.encode(), false);
        }
        self.send_budget(group);
        if !self.access.write_rules.0.is_empty() {
            self.send_shard_message(group, ShardMessage::WriteRules(self.access.write_rules.clone()));
        }
        self.on_more_signers(group, Some(Account(PublicKey([0; 32]))));
    }

    /// Changes of the signers reach the new shard in the same channel, so the pages need no snapshot.
    pub(super) fn on_more_signers(&mut self, group: GroupId, first: Option<Account>) {
        if self.directory.stage(group) != Some(&ShardStage::Starting) {
            return;
        }
        let Some(first) = first else { return self.set_shard_stage(group, ShardStage::Active) };
        // Only a faulty shard asks for so many pages at once that they do not fit.
        if self.channels.has_room_for_bytes(group, PAGE_BYTES) {
            let (page, next) = self.access.page(first, SIGNERS_PER_PAGE);
            self.send_shard_message(group, ShardMessage::Signers { page, next });
        }
    }

    /// Ends a block of the root group: tells each drained shard to leave.
    pub(crate) fn dismiss_drained(&mut self) {
        let draining = self.directory.shard_records().filter(|shard| shard.stage == ShardStage::Draining);
        let drained: Vec<GroupId> =
            draining.map(|shard| shard.group).filter(|group| self.directory.is_emptied(*group)).collect();
        for group in drained {
            let mut others = self.directory.staying();
            others.0.retain(|other| *other != group);
            self.set_shards(others.clone());
            // It holds no lock, so it needs no message of another leaving shard.
            self.directory.shards().collect::<Vec<_>>().into_iter().for_each(|it| self.on_closed(group, it));
            self.send_shard_message(group, ShardMessage::Leave(others.clone()));
            self.set_shard_stage(group, ShardStage::Leaving(others));
        }
    }

    pub(super) fn on_closed(&mut self, from: GroupId, group: GroupId) {
        let Some(ShardStage::Leaving(mut awaited)) = self.directory.stage(group).cloned() else { return };
        awaited.0.retain(|shard| *shard != from);
        if !awaited.0.is_empty() {
            return self.set_shard_stage(group, ShardStage::Leaving(awaited));
        }
        self.close_channels(group);
        self.set_shard_stage(group, ShardStage::Retired);
        let mut roster = self.directory.roster().clone();
        roster.groups.retain(|plan| plan.group != group);
        Arc::make_mut(&mut self.directory).put_roster(roster, &mut self.records);
    }

    pub(crate) fn set_shard_stage(&mut self, group: GroupId, stage: ShardStage) {
        if self.directory.stage(group) != Some(&stage) {
            let fences = self.directory.shard(group).map(|shard| shard.fences.clone()).unwrap_or_default();
            self.put_shard(ShardRecord { group, stage, fences });
        }
    }

    fn put_shard(&mut self, record: ShardRecord) {
        self.records.put(Record::Shard(record.group), &record);
        Arc::make_mut(&mut self.directory).set_shard(record);
    }
}
