//! The data model of a scenario file.

use super::expect::Expectation;
use super::verdict::Seen;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_checks::faults::{DiskTrouble, Fault, Who};
use witan_checks::timeline::{Load, Sample, Timed};
use witan_types::genesis::Parameters;
use witan_types::{EngineKind, GroupId};

/// The maximum number of nodes.
pub(super) const MAX_NODES: u16 = 40;
/// The maximum time before the final heal.
pub(super) const MAX_LASTS: Duration = Duration::from_secs(600);
/// The maximum number of faults, including repetitions.
pub(super) const MAX_FAULTS: usize = 200;
/// The maximum number of expectations.
pub(super) const MAX_EXPECTATIONS: usize = 100;
/// The maximum load, in transactions per second.
pub(super) const MAX_TPS: u32 = 1_000;
/// The maximum file size in bytes.
pub(super) const MAX_FILE: usize = 64 * 1024;

/// A network, a timeline of faults and the expected results. [`Scenario::read`] parses and
/// validates one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scenario {
    /// The file name without directory or extension.
    pub name: String,
    /// The file path as the user gave it.
    pub file: String,
    /// A description of what the scenario demonstrates and its expected result.
    pub about: String,
    /// The network to create.
    pub network: Network,
    /// The seed for all randomness in the simulator, and for the keys and load of a real network.
    pub seed: u64,
    /// The time from the start until all faults are healed and the checks run.
    pub lasts: Duration,
    /// The client load during the run.
    pub load: Option<Load>,
    /// The faults, with one entry per repetition.
    pub faults: Vec<Timed>,
    /// The progress expectations.
    pub expectations: Vec<Expectation>,
    /// The expected safety and liveness results.
    pub right: Right,
}

/// A scenario with the settings that only its file has. [`Script::open`] reads one.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Script {
    /// The scenario.
    pub scenario: Scenario,
    /// Whether half of the load uses three-phase commit, on a network that is upgraded first.
    pub uses_both_commits: bool,
}

/// The network that a scenario runs on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Network {
    /// The number of validators.
    pub nodes: u16,
    /// The consensus engine of every group not listed in `engines`.
    pub engine: EngineKind,
    /// The number of shards.
    pub shards: u32,
    /// Per-group engine overrides.
    pub engines: BTreeMap<GroupId, EngineKind>,
    /// Per-group members, as ascending node indices. An unlisted group includes all nodes.
    pub members: BTreeMap<GroupId, Vec<u16>>,
    /// Whether only the validators may connect.
    pub permissioned: bool,
    /// The minimum interval between blocks.
    pub block_time: Duration,
}

/// The checker results that a run needs in order to pass.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default, deny_unknown_fields)]
pub struct Right {
    /// The expected safety result.
    pub safety: Safety,
    /// The expected liveness result.
    pub liveness: Liveness,
}

/// Whether nodes are expected to agree on one chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Safety {
    /// All nodes must have the same chain.
    #[default]
    Holds,
    /// The chain must fork, and the checkers must detect it.
    Broken,
}

/// Whether every group is expected to make progress after the final heal.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Liveness {
    /// Every group must make progress.
    #[default]
    Holds,
    /// Liveness failures are tolerated.
    Lost,
}

impl Network {
    /// Returns the shards: all groups except the root.
    pub fn groups(&self) -> impl Iterator<Item = GroupId> + use<> {
        (1..=self.shards).map(GroupId)
    }

    /// Returns a group's consensus engine.
    pub fn engine_of(&self, group: GroupId) -> EngineKind {
        self.engines.get(&group).copied().unwrap_or(if group == GroupId::ROOT {
            self.engine.for_root()
        } else {
            self.engine
        })
    }

    /// Returns the node indices of a group's members.
    pub fn members_of(&self, group: GroupId) -> Vec<u16> {
        self.members.get(&group).cloned().unwrap_or_else(|| (0..self.nodes).collect())
    }

    /// Returns the consensus parameters of a real local network. The simulator uses them too, so
    /// that timings mean the same in both.
    pub fn parameters(&self) -> Parameters {
        crate::local::parameters(self.block_time)
    }
}

impl Scenario {
    /// Returns the scenario with a different seed.
    #[must_use]
    pub fn seeded(self, seed: u64) -> Scenario {
        Scenario { seed, ..self }
    }

    /// Returns the times at which node heights must be sampled.
    pub fn looks(&self) -> BTreeSet<Duration> {
        self.expectations.iter().flat_map(|expected| [expected.from.0, expected.to.0]).collect()
    }

    /// Whether the scenario expects a fork.
    pub fn forks(&self) -> bool {
        self.right.safety == Safety::Broken
    }

    /// Whether a fault that names `node` keeps it down for the whole interval.
    fn is_down(&self, node: u16, from: Duration, to: Duration) -> bool {
        self.faults.iter().filter(|timed| timed.at <= from && timed.until >= to).any(|timed| {
            match &timed.fault {
                Fault::Kill { nodes }
                | Fault::Pause { nodes }
                | Fault::Disk { nodes, trouble: DiskTrouble::Full | DiskTrouble::FailSync } => {
                    nodes.contains(&Who::Node(node))
                }
                _ => false,
            }
        })
    }

    /// Evaluates each expectation against the samples.
    pub(super) fn evaluate(&self, samples: &[Sample]) -> Vec<Seen> {
        let judge = |expected: &Expectation| {
            let is_down = |node| self.is_down(node, expected.from.0, expected.to.0);
            expected.evaluate(samples, &self.network.members_of(expected.group), &is_down)
        };
        self.expectations.iter().map(judge).collect()
    }
}
