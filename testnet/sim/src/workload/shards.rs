//! The shards that the operators of a run add and drain.

use crate::scenario::Scenario;
use crate::world::World;
use std::sync::Arc;
use witan_ledger::Directory;
use witan_ledger::SLOTS;
use witan_ledger::moves::planner::rebalance;
use witan_ledger::shards::ShardStage;
use witan_types::{Action, ChangeKind, EngineKind, GroupId};

/// The maximum number of shards that a run adds. It drains no more than it has added.
pub(crate) const MAX_ADDED: u32 = 2;

impl Scenario {
    pub(crate) fn added_shards(&self, directory: &Directory) -> u32 {
        directory.next_group().0 - self.shards - 1
    }

    /// Whether operators hold back other moves, whose slots a drain could not take.
    pub(crate) fn awaits_retirement(&self, directory: &Directory) -> bool {
        self.reshards() && self.added_shards(directory) > 0 && directory.retired().next().is_none()
    }

    /// Whether the root group would refuse a planned action because a retirement or a recovery has changed the roster.
    pub(crate) fn is_outdated(&self, directory: &Directory, action: &Action) -> bool {
        (self.reshards() || self.recovers()) && directory.roster().after(action).is_err()
    }
}

impl World {
    /// Draws an addition or a drain. A drain whose move was cancelled is resumed.
    pub(crate) fn draw_resharding(&mut self) -> Option<Action> {
        let directory = Arc::clone(&self.directory);
        let in_stage =
            |stage| directory.shards().filter(|it| directory.stage(*it) == Some(stage)).collect::<Vec<_>>();
        let (mut active, draining) = (in_stage(&ShardStage::Active), in_stage(&ShardStage::Draining));
        let drained = directory
            .shard_records()
            .filter(|it| !matches!(it.stage, ShardStage::Starting | ShardStage::Active));
        let action = if self.scenario.added_shards(&self.directory) < MAX_ADDED && self.random.chance(30) {
            let mut places: Vec<_> =
                directory.roster().validators.iter().map(|member| member.place).collect();
            places.retain(|_| self.random.chance(90));
            let engine = self.random.pick(&EngineKind::ALL)?;
            Some(Action::AddShard { group: directory.next_group(), engine, places }).filter(|it| {
                if self.scenario.recovers() { self.passes_guard(it) } else { self.is_acceptable(it) }
            })?
        } else {
            let may_start = drained.count() < self.scenario.added_shards(&self.directory) as usize
                && self.random.chance(70);
            let group: GroupId = self.random.pick(if may_start { &active } else { &draining })?;
            active.retain(|other| *other != group);
            let plan = active
                .first()
                .map(|_| rebalance(directory.slots(), &[1; SLOTS as usize], &active, u32::MAX))?;
            Action::DrainShard { group, ranges: plan.ranges }
        };
        directory.check_moves(&action).is_ok().then_some(action)
    }

    /// Whether a shard was added and one has retired, and no such change is under way. The liveness check needs a fixed
    /// set of shards.
    pub(crate) fn has_resharded(&self) -> bool {
        let is_planned = self.load.operators.planned.as_ref().is_some_and(|change| {
            matches!(change.kind, ChangeKind::Action(Action::AddShard { .. } | Action::DrainShard { .. }))
        });
        let mut stages = self.directory.shard_records().map(|shard| &shard.stage);
        self.scenario.added_shards(&self.directory) > 0
            && self.directory.retired().next().is_some()
            && !is_planned
            && stages.all(|stage| matches!(stage, ShardStage::Active | ShardStage::Retired))
    }
}
