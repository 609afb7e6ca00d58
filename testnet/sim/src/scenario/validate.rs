//! The combinations that cannot run.

use super::plan::Plan;
use super::{Attacks, Scenario};
use witan_types::genesis::MAX_GROUPS;
use witan_types::{EngineKind, GroupId};

/// The reason that a scenario is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CannotRun {
    /// Attacks were requested for an engine that tolerates only crash faults.
    #[error("{0} does not tolerate Byzantine validators: use hotstuff or pbft, or omit --byzantine")]
    Trusting(EngineKind),
    /// There are too few validators to tolerate a Byzantine one.
    #[error("{0} validators cannot tolerate a Byzantine one: use at least 4")]
    TooFew(usize),
    /// The shard count is zero or above the maximum.
    #[error("{0} shards is out of range: use 1 to {most}", most = MAX_GROUPS - 1)]
    Shards(u32),
    /// An engine or membership is configured for a group that does not exist.
    #[error("there is no group {0}: the groups are 0 (root) to {1}")]
    NoGroup(GroupId, u32),
    /// A group's member list is empty, is not ascending or names an unknown validator, or the group is the root group.
    #[error("the members of group {0} must be a subset of n0 to n{1}")]
    Members(GroupId, usize),
    /// Attacks were requested with more than one group.
    #[error("Byzantine validators are supported with one group only, but this run has {0}")]
    AttackedShards(u32),
    /// Epoch changes were requested without the root group.
    #[error("epoch changes need the root group")]
    NoRoot,
    /// The root group was given an engine that needs a view service.
    #[error("the root group cannot run {0}, because it is that engine's view service: use paxos")]
    RootEngine(EngineKind),
    /// Recoveries were requested with attackers, without a spare node, or with another plan than random faults.
    #[error("recoveries need random faults, a spare node and honest validators: omit --byzantine")]
    Recoveries,
    /// Reads were requested together with recoveries, or with another plan than random faults.
    #[error("reads need random faults, and are not checked across recoveries: omit --recover")]
    Reads,
    /// Contracts were requested with one shard, without epoch changes, or with another plan than random faults.
    #[error("contracts need random faults, epoch changes and at least two shards")]
    Contracts,
}

impl Scenario {
    /// Validates the scenario.
    ///
    /// # Errors
    /// The first reason that it cannot run.
    pub fn check(&self) -> Result<(), CannotRun> {
        if !usize::try_from(self.shards).is_ok_and(|shards| (1..MAX_GROUPS).contains(&shards)) {
            return Err(CannotRun::Shards(self.shards));
        }
        let beyond = GroupId(self.shards.saturating_add(1));
        let is_mixed = self.engines.range(GroupId(1)..).count() == MAX_GROUPS;
        let engine = self.engines.range(beyond..).next().filter(|_| !is_mixed).map(|(group, _)| group);
        if let Some(group) = engine.or(self.members.range(beyond..).next().map(|(group, _)| group)) {
            return Err(CannotRun::NoGroup(*group, self.shards));
        }
        if let Some(group) = self.members.keys().find(|group| !self.has_members(**group)) {
            return Err(CannotRun::Members(*group, self.nodes.saturating_sub(1)));
        }
        if self.has_epochs() && !self.root {
            return Err(CannotRun::NoRoot);
        }
        if self.engine_of(GroupId::ROOT).has_views() {
            return Err(CannotRun::RootEngine(self.engine_of(GroupId::ROOT)));
        }
        let is_random = matches!(self.inner_plan(), Plan::Drawn | Plan::Pruning(_));
        if self.recovers() && (self.attacks != Attacks::None || self.followers == 0 || !is_random) {
            return Err(CannotRun::Recoveries);
        }
        if self.has_contracts() && (self.shards < 2 || !self.has_epochs() || !is_random) {
            return Err(CannotRun::Contracts);
        }
        if self.reads() && (self.recovers() || !is_random) {
            return Err(CannotRun::Reads);
        }
        if self.attacks == Attacks::None {
            return Ok(());
        }
        if (self.shards > 1 || self.root) && !self.has_epochs() {
            return Err(CannotRun::AttackedShards(self.shards.saturating_add(u32::from(self.root))));
        }
        match self.running().map(|group| self.engine_of(group)).find(|it| it.faults().trusts_members()) {
            Some(engine) => Err(CannotRun::Trusting(engine)),
            _ if self.max_attackers() == 0 => Err(CannotRun::TooFew(self.nodes)),
            _ => Ok(()),
        }
    }

    fn has_members(&self, group: GroupId) -> bool {
        let places = self.members.get(&group).map(Vec::as_slice).unwrap_or_default();
        let ascending = places.iter().zip(places.iter().skip(1)).all(|(one, next)| one < next);
        group != GroupId(0) && ascending && places.last().is_some_and(|last| usize::from(*last) < self.nodes)
    }
}
