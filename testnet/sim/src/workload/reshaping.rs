//! Operators add, empty, refill and drain the shards of a network of a drawn shape.
//!
//! First the network *ages*: without clients or faults, shards are added and drained until their numbers reach the drawn
//! one. Then shards are added, emptied, refilled and drained in any order.

use crate::checkers::{Promise, ensure};
use crate::random::Random;
use crate::scenario::Scenario;
use crate::scenario::shape::Shape;
use crate::world::World;
use witan_ledger::Directory;
use witan_ledger::shards::ShardStage;
use witan_types::{Action, EngineKind, GroupId, SlotAssignment};

/// The number of added shards that exist at a time while the network ages.
const AGEING_SHARDS: usize = 4;
/// The time allowed between two retirements while the network ages, in microseconds.
const AGEING_US: u64 = 15_000_000;
/// The longest that the first disaster waits for drains, in paced microseconds.
const DRAINS_US: u64 = 25_000_000;

impl Scenario {
    fn first_free(&self) -> GroupId {
        self.shape().map_or(GroupId::ROOT, |shape| shape.first_free)
    }

    fn ageing_shards(&self, directory: &Directory) -> impl Iterator<Item = GroupId> {
        directory.shards().filter(|it| it.0 > self.shards)
    }

    pub(super) fn draw_ageing(&self, directory: &Directory, random: &mut Random) -> Option<Action> {
        let (group, shards) = (directory.next_group(), self.ageing_shards(directory).collect::<Vec<_>>());
        if group < self.first_free() && shards.len() < AGEING_SHARDS {
            let places = vec![random.pick(&directory.roster().validators)?.place];
            return Some(Action::AddShard { group, engine: random.pick(&EngineKind::ALL)?, places });
        }
        let group = shards.into_iter().find(|it| directory.stage(*it) == Some(&ShardStage::Active))?;
        Some(Action::DrainShard { group, ranges: Vec::new() })
    }
}

impl World {
    pub(crate) fn is_ageing(&self) -> bool {
        !self.progress.has_begun()
            && (self.directory.next_group() < self.scenario.first_free()
                || self.scenario.ageing_shards(&self.directory).next().is_some())
    }

    /// Starts clients and faults once the network has aged.
    pub(super) fn follow_ageing(&mut self) {
        if self.is_ageing() {
            let retired = self.directory.retired().count();
            if retired > self.load.operators.aged.0 {
                self.load.operators.aged = (retired, self.paced_us());
            }
            let deadline_us = self.load.operators.aged.1 + AGEING_US;
            self.record_result(ensure(Promise::Liveness, self.paced_us() < deadline_us, || {
                let ageing = self.scenario.ageing_shards(&self.directory);
                let stages: Vec<_> = ageing.map(|it| (it, self.directory.stage(it))).collect();
                format!("added shards do not start and retire on a healthy network: {stages:?}")
            }));
        } else if !self.progress.has_begun() {
            self.begin_workload();
        }
    }

    /// Whether fewer shards have retired under load than the shape asks for.
    pub(crate) fn lacks_drains(&self) -> bool {
        let is_aged =
            |group: &GroupId| (self.scenario.shards + 1..self.scenario.first_free().0).contains(&group.0);
        let drained = self.directory.retired().filter(|it| !is_aged(it)).count();
        self.scenario.shape().is_some_and(|shape| drained < shape.drains) && self.paced_us() < DRAINS_US
    }

    /// Draws an addition, a drain, a move of some or all slots of a shard, or its cancellation.
    pub(super) fn draw_reshaping(&mut self) -> Option<Action> {
        let (directory, last) = (self.directory.clone(), self.scenario.shape()?.last_group());
        let source = self.random.pick(&directory.shards().collect::<Vec<_>>())?;
        let is_target = |it: &GroupId| *it != source && directory.stage(*it) == Some(&ShardStage::Active);
        let mut targets: Vec<GroupId> = directory.shards().filter(is_target).collect();
        // Shards without slots make the dullest drains.
        let empty: Vec<GroupId> =
            targets.iter().copied().filter(|it| directory.slots().ranges_of(*it).next().is_none()).collect();
        if !empty.is_empty() && self.random.chance(60) {
            targets = empty;
        }
        let to = self.random.pick(&targets).filter(|_| self.scenario.shape().is_some_and(Shape::moves_slots));
        let assign = |(first, last)| Some(SlotAssignment { first, last, to: to? });
        let ranges: Option<Vec<_>> = directory.slots().ranges_of(source).map(assign).collect();
        let action = match self.random.below(16) {
            0 if directory.next_group() <= last => {
                let mut places: Vec<_> = directory.roster().validators.iter().map(|it| it.place).collect();
                places.retain(|_| self.random.chance(50));
                let (group, engine) = (directory.next_group(), self.random.pick(&EngineKind::ALL)?);
                Some(Action::AddShard { group, engine, places }).filter(|it| self.passes_guard(it))?
            }
            1 if ranges.as_ref().is_some_and(|it| !it.is_empty() || self.random.chance(20)) => {
                Action::DrainShard { group: source, ranges: ranges? }
            }
            2 => Action::MoveSlots { ranges: ranges? },
            3 => {
                let whole = self.random.pick(&ranges?)?;
                let last = whole.first.midpoint(whole.last);
                Action::MoveSlots { ranges: vec![SlotAssignment { last, ..whole }] }
            }
            4 if self.random.chance(20) => {
                let active: Vec<u32> = directory.active_moves().map(|it| it.plan.id).collect();
                Action::CancelMove { id: self.random.pick(&active)? }
            }
            _ => return None,
        };
        directory.check_moves(&action).is_ok().then_some(action)
    }
}
