//! The scenario: a description that fully determines a run.

mod attackers;
mod builder;
mod command;
pub(crate) mod delays;
pub(crate) mod genesis;
mod modes;
pub(crate) mod plan;
pub(crate) mod shape;
mod validate;

pub use modes::{Attacks, Disks, Epochs, Relays, Signatures};
pub use validate::CannotRun;

use crate::checkers::Promise;
#[cfg(feature = "planted-faults")]
use crate::engines::RuleFault;
use crate::engines::{EngineAdapter, adapter};
use plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use witan_replica::MIN_BATCH_BYTES;
use witan_types::{EngineKind, GroupId, Scheme};

/// The first shard, and the only one unless the scenario has several.
pub(crate) const GROUP: GroupId = GroupId(1);
/// The genesis block's time, in Unix milliseconds.
pub(crate) const GENESIS_MS: u64 = 1_700_000_000_000;
/// Maximum transaction lifetime during the fault phase, in milliseconds. It is below the genesis limit by more than the
/// clock skew.
pub(crate) const LIFETIME_MS: u64 = 14_000;
/// Lifetime of a transaction that must commit after the heal, in milliseconds. Earlier transactions on the same keys
/// finish or expire first. It can be closer to the genesis limit because injected clock skew has ended.
pub(crate) const LONG_LIFETIME_MS: u64 = LIFETIME_MS + 4_500;
/// With recoveries and several shards, one seed in this many also adds and drains shards.
const RESHARDS_IN_RECOVERY: u64 = 13;

/// The complete configuration of a simulated run.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// The seed of all randomness.
    pub seed: u64,
    /// Number of validators; at least one.
    pub nodes: usize,
    /// Number of non-voting followers.
    pub followers: usize,
    /// Number of shards.
    pub shards: u32,
    /// Whether the root group runs too, with operators that change the parameters of all groups.
    pub root: bool,
    /// Per-group membership, as ascending validator indexes; an unlisted group includes all validators. A validator
    /// hosts the groups that it is a member of, and a follower hosts all groups.
    pub members: BTreeMap<GroupId, Vec<u16>>,
    /// The consensus engine of every group that `engines` does not name.
    pub engine: EngineKind,
    /// Per-group engine overrides. The entries that [`Scenario::mixed`] makes beyond the last shard have no effect.
    pub engines: BTreeMap<GroupId, EngineKind>,
    /// The signature scheme.
    pub scheme: Scheme,
    /// The Byzantine behaviour.
    pub attacks: Attacks,
    /// The durability behaviour of the disks.
    pub disks: Disks,
    /// The retransmission behaviour for cross-group messages.
    pub relays: Relays,
    /// The faults and workload.
    pub plan: Plan,
    /// A mutant of an engine's rules, applied on every validator in every group that runs that engine.
    #[cfg(feature = "planted-faults")]
    pub rule_fault: Option<RuleFault>,
    /// A mutant of two-phase commit, applied in every group on every node.
    #[cfg(feature = "planted-faults")]
    pub ledger_fault: Option<witan_ledger::two_phase::PlantedFault>,
    /// A mutant of the replica's logic, applied to every replica.
    #[cfg(feature = "planted-faults")]
    pub replica_fault: Option<witan_replica::PlantedFault>,
    /// Invariants whose violations are ignored, to find out which others a mutant violates.
    pub unchecked: BTreeSet<Promise>,
}

impl Scenario {
    /// Returns the IDs of the shards.
    pub fn groups(&self) -> impl Iterator<Item = GroupId> + use<> {
        (1..=self.shards).map(GroupId)
    }

    /// Returns all running groups, including the root group if it is enabled.
    pub(crate) fn running(&self) -> impl Iterator<Item = GroupId> + use<> {
        self.root.then_some(GroupId::ROOT).into_iter().chain(self.groups())
    }

    /// Returns the running groups, followed by the shards that operators may add.
    pub(crate) fn possible(&self) -> impl Iterator<Item = GroupId> + use<> {
        let added = if self.reshards() { crate::workload::shards::MAX_ADDED } else { 0 };
        let last = self.shape().map_or(self.shards + added, |shape| shape.last_group().0);
        self.running().chain((self.shards + 1..=last).map(GroupId))
    }

    /// Whether nodes prune and run state sync.
    pub(crate) fn prunes(&self) -> bool {
        matches!(*self.inner_plan(), Plan::Pruning(_))
    }

    /// Whether groups leave their first epoch.
    pub(crate) fn has_epochs(&self) -> bool {
        self.epochs().is_some()
    }

    pub(crate) fn has_moves(&self) -> bool {
        matches!(self.epochs(), Some(Epochs::Moving | Epochs::Resharding)) || self.recovers()
    }

    pub(crate) fn reshards(&self) -> bool {
        self.epochs() == Some(Epochs::Resharding)
            || self.shape().is_some()
            || (self.recovers() && self.shards > 1 && self.seed.is_multiple_of(RESHARDS_IN_RECOVERY))
    }

    pub(crate) fn recovers(&self) -> bool {
        matches!(
            self.epochs(),
            Some(Epochs::Recovering | Epochs::RecoveringAnyCut | Epochs::RecoveringUnwitnessed)
        )
    }

    /// Shortens a transaction lifetime in runs with recoveries, so that moves and pruning fit between two disasters.
    pub(crate) fn lifetime_ms(&self, usual_ms: u64) -> u64 {
        let lifetime_ms = if self.recovers() { usual_ms / 3 } else { usual_ms };
        self.shape().map_or(lifetime_ms, |shape| shape.lifetime_ms(lifetime_ms))
    }

    pub(crate) fn epochs(&self) -> Option<Epochs> {
        if let Plan::Epochs(epochs, _) = self.plan { Some(epochs) } else { None }
    }

    pub(crate) fn reads(&self) -> bool {
        matches!(self.workload_plan(), Plan::Reads(_)) || (self.has_contracts() && !self.recovers())
    }

    pub(crate) fn has_contracts(&self) -> bool {
        matches!(self.workload_plan(), Plan::Contracts(_))
    }

    pub(crate) fn has_three_phase(&self) -> bool {
        self.plan.layers().any(|plan| matches!(plan, Plan::ThreePhase(_)))
    }

    pub(crate) fn has_signers(&self) -> bool {
        self.plan.layers().any(|plan| matches!(plan, Plan::Signers(_)))
    }

    /// Returns the plan without its epoch changes.
    fn workload_plan(&self) -> &Plan {
        if let Plan::Epochs(_, inner) = &self.plan { inner } else { &self.plan }
    }

    /// The delay of the first fault, in microseconds.
    pub(crate) fn calm_us(&self) -> u64 {
        if self.reads() { crate::workload::reads::CALM_US } else { 0 }
    }

    /// Returns the plan without its epoch changes, reads, contracts, commit protocols and signers.
    pub(crate) fn inner_plan(&self) -> &Plan {
        self.plan.layers().last().unwrap_or(&self.plan)
    }

    /// Returns a node's validator index within a group, if it is a member.
    pub(crate) fn validator_index(&self, group: GroupId, at: usize) -> Option<u16> {
        let at = u16::try_from(at).ok().filter(|_| at < self.nodes)?;
        match self.members.get(&group) {
            None => Some(at),
            Some(places) => places.iter().position(|index| *index == at)?.try_into().ok(),
        }
    }

    /// Whether a node hosts a group, as a member or as a follower.
    pub(crate) fn is_hosted(&self, group: GroupId, at: usize) -> bool {
        self.has_epochs() || at >= self.nodes || self.validator_index(group, at).is_some()
    }

    pub(crate) fn engine_of(&self, group: GroupId) -> EngineKind {
        let named = self.engines.get(&group).filter(|_| group.0 <= self.shards);
        named.copied().unwrap_or(self.default_engine(group))
    }

    fn default_engine(&self, group: GroupId) -> EngineKind {
        if group == GroupId::ROOT { self.engine.for_root() } else { self.engine }
    }

    /// Whether operators change the configuration.
    pub(crate) fn has_operators(&self) -> bool {
        self.root && self.epochs() != Some(Epochs::Failover)
    }

    /// Returns the groups whose engine differs from the default.
    pub(crate) fn other_engines(&self) -> BTreeMap<GroupId, EngineKind> {
        let named = self.engines.range(..=GroupId(self.shards));
        let named = named.filter(|(group, engine)| **engine != self.default_engine(**group));
        named.map(|(group, engine)| (*group, *engine)).collect()
    }

    /// Returns the type-erased support for a group's engine.
    pub(crate) fn adapter(&self, group: GroupId) -> &'static dyn EngineAdapter {
        adapter(self.engine_of(group))
    }

    /// Returns the mutant that applies to a group's engine, if any.
    #[cfg(feature = "planted-faults")]
    pub(crate) fn rule_fault_of(&self, group: GroupId) -> Option<RuleFault> {
        self.rule_fault.filter(|fault| fault.engine() == self.engine_of(group))
    }

    /// Returns the size threshold for disseminating transactions in a batch.
    ///
    /// Pipeline crash enumeration batches every transaction, and so do half of the seeds without mutants. Runs with
    /// mutants keep the default, because their seeds were chosen for their behaviour at a low transaction rate.
    pub(crate) fn min_batch_bytes(&self) -> usize {
        #[cfg(feature = "planted-faults")]
        let is_planted =
            self.rule_fault.is_some() || self.ledger_fault.is_some() || self.replica_fault.is_some();
        #[cfg(not(feature = "planted-faults"))]
        let is_planted = false;
        let is_plain = !is_planted && self.disks == Disks::Honest && self.relays == Relays::Patient;
        match *self.inner_plan() {
            Plan::CrashInPipeline(_) => 1,
            Plan::Prospect(_) | Plan::Overload(_) | Plan::Surge(_) => MIN_BATCH_BYTES,
            _ if is_plain && self.seed.is_multiple_of(2) => 1,
            _ => MIN_BATCH_BYTES,
        }
    }

    /// Returns the number of nodes, validators and followers together.
    pub fn all_nodes(&self) -> usize {
        self.nodes.saturating_add(self.followers)
    }
}
