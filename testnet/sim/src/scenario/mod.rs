//! The scenario: a description that fully determines a run.

pub(crate) mod delays;
pub(crate) mod genesis;
pub(crate) mod plan;
pub(crate) mod shape;

use crate::checkers::Promise;
#[cfg(feature = "planted-faults")]
use crate::engines::RuleFault;
use crate::engines::{EngineAdapter, adapter};
use crate::random::Random;
use plan::Plan;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use witan_replica::MIN_BATCH_BYTES;
use witan_replica::attack::Attack;
use witan_types::genesis::MAX_GROUPS;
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
/// One seed in this many uses real signatures.
const REAL_SIGNATURES: u64 = 20;
/// With recoveries and several shards, one seed in this many also adds and drains shards.
const RESHARDS_IN_RECOVERY: u64 = 13;
/// Seed mask that gives attacker selection its own random stream.
const ATTACKERS: u64 = 0x6174_7461_636b;

/// The durability behaviour of the simulated disks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Disks {
    /// Writes that were reported durable survive crashes.
    #[default]
    Honest,
    /// Like `Honest`, but the first validator's ledger is removed after each crash, as an operator would remove a
    /// damaged one.
    LoseLedger,
    /// A mutant: a crash loses consensus records that were reported durable.
    ForgetRecords,
    /// A mutant: the host reports records as durable before they are synced.
    ReportEarly,
    /// Like `Honest`, but the first validator's consensus log is removed after each crash. It must stop voting.
    LoseLog,
}

impl Disks {
    /// Whether durable writes survive a crash, apart from deliberate removal.
    pub(crate) fn are_durable(self) -> bool {
        matches!(self, Disks::Honest | Disks::LoseLedger | Disks::LoseLog)
    }

    /// Returns the behaviour of one node's disk.
    pub(crate) fn of(self, node: usize) -> Disks {
        if matches!(self, Disks::LoseLedger | Disks::LoseLog) && node != 0 { Disks::Honest } else { self }
    }
}

/// The retransmission behaviour for cross-group messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Relays {
    /// A message is retransmitted until the target group has received it.
    #[default]
    Patient,
    /// A mutant: a message is sent once, so a loss is permanent.
    OfferOnce,
}

/// The epoch changes of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Epochs {
    /// Operators upgrade the network, and then change its validators, keys, shard members and engines. Validators lose
    /// their disks and rejoin. Under [`Plan::CrashInPipeline`], the only change is the replacement of one validator.
    Changing,
    /// Operators upgrade to a protocol version that no node implements. The run ends once all nodes have reported it.
    Unsupported,
    /// Like [`Epochs::Changing`], but operators mostly move slots between shards, and cancel some of these moves.
    Moving,
    /// Like [`Epochs::Moving`], and operators also add shards and drain some until they retire. Nodes do not prune.
    Resharding,
    /// Only the root group changes epochs, to refill primary-backup shards and to let validators rejoin. A run with such a
    /// shard has this unless it names another.
    Failover,
    /// Like [`Epochs::Moving`], with any number of shards, and groups lose their quorum or all their disks. Operators
    /// restore backups and recover them. Nodes host only their own shards, and hold only their current keys.
    Recovering,
    /// A mutant of [`Epochs::Recovering`]: the planner accepts groups whose states are not a consistent cut.
    RecoveringAnyCut,
    /// A mutant of [`Epochs::Recovering`]: the planner trusts any copy of a shard whose members are down.
    RecoveringUnwitnessed,
}

/// The choice of signature scheme for a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Signatures {
    /// Ed25519 signatures.
    Real,
    /// Cheap, forgeable hashes, which suffice as long as no attacker forges them.
    StandIn,
    /// Real signatures for one seed in twenty, stand-ins for the others.
    #[default]
    Mixed,
}

impl Signatures {
    fn of(self, seed: u64) -> Scheme {
        match self {
            Signatures::Real => Scheme::Ed25519,
            Signatures::Mixed if seed.is_multiple_of(REAL_SIGNATURES) => Scheme::Ed25519,
            Signatures::StandIn | Signatures::Mixed => Scheme::StandIn,
        }
    }
}

impl FromStr for Signatures {
    type Err = String;

    fn from_str(text: &str) -> Result<Signatures, String> {
        match text {
            "real" => Ok(Signatures::Real),
            "stand-in" => Ok(Signatures::StandIn),
            "mixed" => Ok(Signatures::Mixed),
            _ => Err(format!("invalid signature mode {text:?}: expected real, stand-in or mixed")),
        }
    }
}

/// The Byzantine behaviour in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Attacks {
    /// All validators are honest.
    #[default]
    None,
    /// As many validators as the group tolerates are Byzantine, with attacks drawn from the seed.
    Drawn,
    /// As many validators as the group tolerates are Byzantine, all with this attack.
    All(Attack),
}

impl FromStr for Attacks {
    type Err = String;

    fn from_str(text: &str) -> Result<Attacks, String> {
        if text == "drawn" { Ok(Attacks::Drawn) } else { text.parse().map(Attacks::All) }
    }
}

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
    /// Per-group engine overrides.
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

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Scenario { seed, nodes, engine, attacks, .. } = self;
        if let Some(file) = self.file() {
            return write!(f, "witan sim run {file} --seed {seed}");
        } else if self.shape().is_some() {
            write!(f, "witan sim run --shapes --seed {seed}")?;
            return self.write_signatures(f);
        }
        let prospect = if let Plan::Prospect(prospect) = self.inner_plan() { Some(prospect) } else { None };
        let verb = if prospect.is_some() { "predict" } else { "run" };
        write!(f, "witan sim {verb} -n {nodes} --engine {engine}")?;
        if self.shards != 1 {
            write!(f, " --shards {}", self.shards)?;
        }
        let others = self.other_engines();
        if !others.is_empty() {
            let others = others.iter().map(|(group, engine)| format!("{group}={engine}"));
            write!(f, " --group-engines {}", others.collect::<Vec<_>>().join(","))?;
        }
        if self.epochs() == Some(Epochs::Failover) {
            // The engine implies it.
        } else if self.recovers() {
            f.write_str(" --recover")?;
        } else if self.reshards() {
            f.write_str(" --reshard")?;
        } else if self.has_moves() {
            f.write_str(" --moves")?;
        } else if self.has_epochs() {
            f.write_str(" --epochs")?;
        } else if self.root {
            f.write_str(" --root")?;
        }
        if self.prunes() {
            f.write_str(" --prune")?;
        }
        if self.has_contracts() {
            f.write_str(" --contracts")?;
        } else if self.reads() {
            f.write_str(" --reads")?;
        }
        if self.has_three_phase() {
            f.write_str(" --three-phase")?;
        }
        if self.has_signers() {
            f.write_str(" --signers")?;
        }
        if !self.members.is_empty() && prospect.is_none() {
            let name = |index: &u16| format!("n{index}");
            let names = |places: &Vec<u16>| places.iter().map(name).collect::<Vec<_>>().join("+");
            let groups = self.members.iter().map(|(group, places)| format!("{group}={}", names(places)));
            write!(f, " --group-nodes {}", groups.collect::<Vec<_>>().join(","))?;
        }
        write!(f, " --seed {seed}")?;
        if let Some(prospect) = prospect {
            return write!(f, " {prospect}");
        }
        match attacks {
            Attacks::None => {}
            Attacks::Drawn => f.write_str(" --byzantine")?,
            Attacks::All(attack) => write!(f, " --byzantine={attack}")?,
        }
        self.write_signatures(f)
    }
}

impl Scenario {
    fn write_signatures(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.scheme {
            scheme if scheme == Signatures::Mixed.of(self.seed) => Ok(()),
            Scheme::Ed25519 => f.write_str(" --signatures real"),
            Scheme::StandIn => f.write_str(" --signatures stand-in"),
        }
    }

    /// Creates the default scenario for a seed, with `nodes` validators and one follower. Most seeds use stand-in
    /// signatures; a fixed fraction uses real ones.
    pub fn of(seed: u64, nodes: usize) -> Scenario {
        Scenario {
            seed,
            nodes,
            followers: 1,
            shards: 1,
            root: false,
            members: BTreeMap::new(),
            engine: EngineKind::HotStuff,
            engines: BTreeMap::new(),
            scheme: Signatures::Mixed.of(seed),
            attacks: Attacks::None,
            disks: Disks::Honest,
            relays: Relays::Patient,
            plan: Plan::Drawn,
            #[cfg(feature = "planted-faults")]
            rule_fault: None,
            #[cfg(feature = "planted-faults")]
            ledger_fault: None,
            #[cfg(feature = "planted-faults")]
            replica_fault: None,
            unchecked: BTreeSet::new(),
        }
    }

    /// Sets the default engine.
    #[must_use]
    pub fn with(self, engine: EngineKind) -> Scenario {
        Scenario { engine, ..self }
    }

    /// Sets the number of shards.
    #[must_use]
    pub fn sharded(self, shards: u32) -> Scenario {
        Scenario { shards, ..self }
    }

    /// Enables the root group, whose operators change the parameters.
    #[must_use]
    pub fn rooted(self) -> Scenario {
        Scenario { root: true, ..self }
    }

    /// Enables epoch changes, with the root group and two spare nodes.
    #[must_use]
    pub fn with_epochs(self) -> Scenario {
        let plan = Plan::Epochs(Epochs::Changing, Box::new(self.inner_plan().clone()));
        Scenario { plan, root: true, followers: 2, ..self }
    }

    /// Enables slot moves beside epoch changes, with at least two shards.
    #[must_use]
    pub fn with_moves(self) -> Scenario {
        let plan = Plan::Epochs(Epochs::Moving, Box::new(self.inner_plan().clone()));
        Scenario { plan, shards: self.shards.max(2), ..self.with_epochs() }
    }

    /// Enables slot moves, and adding and retiring shards.
    #[must_use]
    pub fn with_resharding(self) -> Scenario {
        Scenario {
            plan: Plan::Epochs(Epochs::Resharding, Box::new(self.inner_plan().clone())),
            ..self.with_moves()
        }
    }

    /// Enables disasters and recoveries, beside epoch changes and slot moves.
    #[must_use]
    pub fn with_recoveries(self) -> Scenario {
        Scenario {
            plan: Plan::Epochs(Epochs::Recovering, Box::new(self.inner_plan().clone())),
            ..self.with_epochs()
        }
    }

    /// Adds strict reads and consistent scans. Call it after the methods that change the plan.
    #[must_use]
    pub fn with_reads(self) -> Scenario {
        let plan = Plan::Reads(Box::new(self.inner_plan().clone()));
        self.planned(plan)
    }

    /// Adds contracts, with epoch changes and at least two shards. Call it after the methods that change the plan.
    #[must_use]
    pub fn with_contracts(self) -> Scenario {
        let scenario = if self.has_epochs() { self } else { self.with_epochs() };
        let plan = Plan::Contracts(Box::new(scenario.inner_plan().clone()));
        Scenario { shards: scenario.shards.max(2), ..scenario.planned(plan) }
    }

    /// Mixes three-phase commit into the load, with epoch changes and at least two shards. Call it last.
    #[must_use]
    pub fn with_three_phase(self) -> Scenario {
        let plan = self.plan.clone();
        let scenario = if self.has_epochs() { self } else { self.with_epochs().planned(plan) };
        let plan = scenario.plan.clone().wrap_innermost(Plan::ThreePhase);
        Scenario { shards: scenario.shards.max(2), plan, ..scenario }
    }

    /// Gives every node a remote signer. Call it after all methods that change the plan.
    #[must_use]
    pub fn with_signers(self) -> Scenario {
        Scenario { plan: self.plan.clone().wrap_innermost(Plan::Signers), ..self }
    }

    /// Creates one shard per member list. Each list contains ascending validator indexes.
    #[must_use]
    pub fn among(self, members: &[&[u16]]) -> Scenario {
        let members: BTreeMap<GroupId, Vec<u16>> =
            (1..).map(GroupId).zip(members.iter().map(|places| places.to_vec())).collect();
        Scenario { shards: u32::try_from(members.len()).unwrap_or(u32::MAX), members, ..self }
    }

    /// Assigns these engines to the current shards, round-robin.
    #[must_use]
    pub fn mixed(self, engines: &[EngineKind]) -> Scenario {
        let engines = self.groups().zip(engines.iter().copied().cycle()).collect();
        Scenario { engines, ..self }
    }

    /// Sets the fault plan. Epoch changes stay enabled.
    #[must_use]
    pub fn planned(self, plan: Plan) -> Scenario {
        match self.epochs().filter(|_| !matches!(plan, Plan::Epochs(..))) {
            Some(epochs) => Scenario { plan: Plan::Epochs(epochs, Box::new(plan)), ..self },
            None => Scenario { plan, ..self },
        }
    }

    /// Sets the Byzantine behaviour.
    #[must_use]
    pub fn under(self, attacks: Attacks) -> Scenario {
        Scenario { attacks, ..self }
    }

    /// Sets the signature scheme.
    #[must_use]
    pub fn signed(self, signatures: Signatures) -> Scenario {
        Scenario { scheme: signatures.of(self.seed), ..self }
    }

    /// Validates the scenario.
    ///
    /// # Errors
    /// The first reason that it cannot run.
    pub fn check(&self) -> Result<(), CannotRun> {
        if !usize::try_from(self.shards).is_ok_and(|shards| (1..MAX_GROUPS).contains(&shards)) {
            return Err(CannotRun::Shards(self.shards));
        }
        let beyond = GroupId(self.shards.saturating_add(1));
        let engine = self.engines.range(beyond..).next().map(|(group, _)| group);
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

    /// Returns the number of Byzantine members that every group of genesis is large enough to tolerate.
    pub(crate) fn tolerance(&self) -> usize {
        self.members.values().map(Vec::len).fold(self.nodes, usize::min).saturating_sub(1) / 3
    }

    fn has_members(&self, group: GroupId) -> bool {
        let places = self.members.get(&group).map(Vec::as_slice).unwrap_or_default();
        let ascending = places.iter().zip(places.iter().skip(1)).all(|(one, next)| one < next);
        group != GroupId(0) && ascending && places.last().is_some_and(|last| usize::from(*last) < self.nodes)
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
        self.engines.get(&group).copied().unwrap_or(self.default_engine(group))
    }

    fn default_engine(&self, group: GroupId) -> EngineKind {
        if group == GroupId::ROOT { self.engine.for_root() } else { self.engine }
    }

    /// Adds the root group and epochs if a shard needs a view service.
    pub(crate) fn with_view_service(self) -> Scenario {
        if self.has_epochs() || !self.groups().any(|group| self.engine_of(group).has_views()) {
            return self;
        }
        Scenario { plan: Plan::Epochs(Epochs::Failover, Box::new(self.plan.clone())), root: true, ..self }
    }

    /// Whether operators change the configuration.
    pub(crate) fn has_operators(&self) -> bool {
        self.root && self.epochs() != Some(Epochs::Failover)
    }

    /// Returns the groups whose engine differs from the default.
    pub(crate) fn other_engines(&self) -> BTreeMap<GroupId, EngineKind> {
        let named = self.engines.iter().filter(|(group, engine)| **engine != self.default_engine(**group));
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

    fn max_attackers(&self) -> usize {
        if self.has_epochs() {
            // Larger groups keep room for a lost disk.
            return self.tolerance().saturating_sub(1).max(self.tolerance().min(1));
        }
        self.genesis().committee(GROUP).map_or(0, |committee| committee.max_faulty())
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
            Plan::Prospect(_) | Plan::Overload(_) => MIN_BATCH_BYTES,
            _ if is_plain && self.seed.is_multiple_of(2) => 1,
            _ => MIN_BATCH_BYTES,
        }
    }

    /// The attackers and their attacks. Any twelve consecutive seeds cover every attack.
    pub fn attackers(&self) -> BTreeMap<usize, Attack> {
        if let Plan::Timetable(timetable) = self.inner_plan() {
            return timetable.attackers();
        }
        let mut random = Random::of(self.seed ^ ATTACKERS);
        let mut attackers = BTreeMap::new();
        let most = if self.attacks == Attacks::None { 0 } else { self.max_attackers() };
        let index = usize::try_from(self.seed % Attack::ALL.len() as u64).unwrap_or(0);
        let mut first = Attack::ALL.get(index).copied();
        while attackers.len() < most {
            let drawn = first.take().or_else(|| Attack::ALL.get(random.index(Attack::ALL.len())).copied());
            let played = match self.attacks {
                Attacks::All(attack) => attack,
                Attacks::None | Attacks::Drawn => drawn.unwrap_or(Attack::Mute),
            };
            attackers.entry(random.index(self.nodes)).or_insert(played);
        }
        attackers
    }

    /// Returns the number of nodes, validators and followers together.
    pub fn all_nodes(&self) -> usize {
        self.nodes.saturating_add(self.followers)
    }
}
