//! Predictions of liveness and safety under faults, derived from quorum sizes and connectivity. A
//! prediction is made before injection, so that the run can refute it.
//!
//! Sources: Castro and Liskov, "Practical Byzantine Fault Tolerance" (OSDI 1999), section 2; Ongaro
//! and Ousterhout, "In Search of an Understandable Consensus Algorithm" (ATC 2014), section 5;
//! Dwork, Lynch and Stockmeyer, "Consensus in the Presence of Partial Synchrony" (JACM 1988).

use super::connectivity::{Reach, indexes};
use super::{DiskTrouble, Fault, Line, Who};
use crate::millis;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;
use witan_replica::attack::Attack;
use witan_types::{Committee, EngineKind, FaultModel, GroupId, PublicKey};

/// The message loss rate above which a group may never complete a view.
const HEAVY_LOSS_PERCENT: u8 = 50;
/// The approximate number of sequential message delays per block.
const HOPS: u32 = 4;

/// A group's engine and membership.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Members {
    /// The group id.
    pub group: GroupId,
    /// The group's consensus engine.
    pub engine: EngineKind,
    /// The node indices of the members.
    pub places: Vec<u16>,
}

/// The network parameters that a prediction depends on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Setting {
    /// All groups of the network.
    pub groups: Vec<Members>,
    /// The number of nodes.
    pub nodes: u16,
    /// The maximum view timeout.
    pub max_timeout: Duration,
    /// The maximum lead of a block's timestamp over a voter's clock.
    pub max_drift: Duration,
    /// The timeout after which a cross-shard transaction aborts.
    pub prepare_timeout: Duration,
}

/// A group's predicted liveness.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Progress {
    /// The group commits blocks normally.
    GoesOn,
    /// The group commits blocks, delayed by timeouts and retries.
    GoesOnSlowly,
    /// Progress is possible but not guaranteed.
    MayHalt,
    /// The group commits no blocks.
    Halts,
}

/// A group's predicted safety: whether nodes may commit different blocks at one height.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Forks {
    /// The engine rules out a fork.
    Never,
    /// The faults exceed the engine's fault model.
    Possible,
}

/// The prediction for one group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupTheory {
    /// The group id.
    pub group: GroupId,
    /// The group's consensus engine.
    pub engine: EngineKind,
    /// The number of members.
    pub members: usize,
    /// The quorum size.
    pub quorum: usize,
    /// The number of faulty members tolerated.
    pub max_faulty: usize,
    /// The largest fully connected set of honest members.
    pub together: Vec<String>,
    /// The predicted liveness.
    pub progress: Progress,
    /// The predicted safety.
    pub forks: Forks,
    /// A one-sentence reason for the predicted liveness.
    pub why: String,
}

/// The prediction for a whole network.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Theory {
    /// One prediction per group.
    pub groups: Vec<GroupTheory>,
    /// Other expected effects, on nodes and cross-shard transactions.
    pub notes: Vec<String>,
}

impl Theory {
    /// Predicts the network's behaviour while `faults` are active. Resolve leader targets first: an
    /// unresolved one matches no node, except in a link fault that tracks the leader.
    pub fn of(setting: &Setting, faults: &[Fault]) -> Theory {
        let state = FaultState::under(setting, faults);
        Theory {
            groups: setting.groups.iter().map(|group| state.predict(group)).collect(),
            notes: faults.iter().filter_map(|fault| note(setting, fault)).collect(),
        }
    }

    /// Whether no group can fork.
    pub fn is_safe(&self) -> bool {
        self.groups.iter().all(|group| group.forks == Forks::Never)
    }
}

/// The state of nodes and links under a set of faults.
struct FaultState<'a> {
    setting: &'a Setting,
    /// Nodes that cast no usable votes.
    silent: BTreeSet<u16>,
    /// Byzantine nodes, which may still help to form a quorum.
    byzantine: BTreeSet<u16>,
    reach: Reach,
    lines: Vec<(BTreeSet<u16>, Line)>,
    /// The delay on the messages of each group's current leader.
    leader_delays: BTreeMap<GroupId, Duration>,
}

impl FaultState<'_> {
    fn under<'a>(setting: &'a Setting, faults: &[Fault]) -> FaultState<'a> {
        let mut state = FaultState {
            setting,
            silent: BTreeSet::new(),
            byzantine: BTreeSet::new(),
            reach: Reach::whole(setting.nodes),
            lines: Vec::new(),
            leader_delays: BTreeMap::new(),
        };
        for fault in faults {
            match fault {
                Fault::Kill { nodes } | Fault::Pause { nodes } => state.silent.extend(indexes(nodes)),
                Fault::Disk { nodes, trouble: DiskTrouble::Full | DiskTrouble::FailSync } => {
                    state.silent.extend(indexes(nodes));
                }
                // A node whose clock lags by more than the drift bound sees every block as
                // future-dated and delays its vote.
                Fault::Clock { nodes, offset_ms } => {
                    let behind = *offset_ms < 0 && offset_ms.unsigned_abs() > millis(setting.max_drift);
                    state.silent.extend(indexes(nodes).into_iter().filter(|_| behind));
                }
                Fault::Partition { .. } | Fault::Isolate { .. } => state.reach.apply(fault),
                Fault::Link { from, line, .. } if fault.follows_leaders() => {
                    let led = from
                        .iter()
                        .filter_map(|who| if let Who::Leader(group) = who { Some(*group) } else { None });
                    for group in led {
                        let late = state.leader_delays.entry(group).or_default();
                        *late = line.delay.0.max(*late);
                    }
                }
                Fault::Link { from, to, line } if line.loss_percent >= 100 => {
                    state.reach.cut(&indexes(from), &indexes(to));
                }
                Fault::Link { from, line, .. } => state.lines.push((indexes(from), *line)),
                Fault::Twin { node, .. } => state.byzantine.extend(node.place()),
                Fault::Byzantine { node, behaviour: Attack::Mute } => state.silent.extend(node.place()),
                Fault::Byzantine { node, .. } => state.byzantine.extend(node.place()),
                Fault::Disk { trouble: DiskTrouble::Slow(_), .. } | Fault::TwoPhase { .. } => {}
            }
        }
        state
    }

    fn predict(&self, group: &Members) -> GroupTheory {
        let committee = committee(group);
        let (quorum, max_faulty) = (committee.quorum(), committee.max_faulty());
        let of_group =
            |places: &BTreeSet<u16>| group.places.iter().filter(|index| places.contains(index)).count();
        let honest: Vec<u16> = (group.places.iter().copied())
            .filter(|index| !self.silent.contains(index) && !self.byzantine.contains(index))
            .collect();
        let together = self.reach.largest_together(&honest);
        let (byzantine, silent) = (of_group(&self.byzantine), of_group(&self.silent));
        let (progress, why) = if group.engine.has_views() && together.len() < group.places.len() {
            self.failover(group)
        } else if together.len() >= quorum {
            self.progress(group, &together, byzantine + silent)
        } else if together.len() + byzantine >= quorum {
            (
                Progress::MayHalt,
                format!(
                    "{} honest members are connected and {quorum} are needed, so progress depends on Byzantine members",
                    together.len()
                ),
            )
        } else {
            (
                Progress::Halts,
                format!("only {} members are connected, and {quorum} are needed", together.len()),
            )
        };
        let tolerated = if group.engine.faults().trusts_members() { 0 } else { max_faulty };
        let forks = if byzantine > tolerated { Forks::Possible } else { Forks::Never };
        GroupTheory {
            group: group.group,
            engine: group.engine,
            members: group.places.len(),
            quorum,
            max_faulty,
            together: together.iter().map(|index| format!("n{index}")).collect(),
            progress,
            forks,
            why,
        }
    }

    /// Predicts the progress of a primary-backup shard that misses a member. An earlier view change may have replaced that
    /// member, so a halt is certain only without any other validator.
    fn failover(&self, group: &Members) -> (Progress, String) {
        let all: Vec<u16> = (0..self.setting.nodes).collect();
        let unlisted = Members { group: GroupId::ROOT, engine: group.engine.for_root(), places: all };
        let root = self.setting.groups.iter().find(|it| it.group == GroupId::ROOT).unwrap_or(&unlisted);
        let running: Vec<u16> = root.places.iter().copied().filter(|it| !self.silent.contains(it)).collect();
        let connected = self.reach.largest_together(&running);
        let (progress, why) = if running.is_empty() {
            (Progress::Halts, "no member runs")
        } else if connected.len() < committee(root).quorum() {
            (Progress::MayHalt, "a block needs every member, and the root group has no quorum to remove one")
        } else if group.places.iter().any(|member| connected.contains(member)) {
            (Progress::GoesOnSlowly, "the root group removes the unreachable members after a timeout")
        } else {
            (
                Progress::MayHalt,
                "no member reaches the root group, so only a spare that took over earlier can continue",
            )
        };
        (progress, why.into())
    }

    /// Predicts the progress of a group that has an honest, connected quorum.
    fn progress(&self, group: &Members, together: &[u16], out: usize) -> (Progress, String) {
        let quorum = committee(group).quorum();
        match self.leader_delays.get(&group.group) {
            Some(late) if *late >= self.setting.max_timeout => {
                let why = "the leader's delay exceeds the maximum timeout, so no view completes until the fault heals (FLP)";
                return (Progress::Halts, why.into());
            }
            Some(_) => {
                let why = "the leader is delayed, so progress resumes only when the timeout grows beyond that delay";
                return (Progress::MayHalt, why.into());
            }
            None => {}
        }
        // The quorum with the best links determines progress.
        let mut worst: Vec<(bool, bool)> = together.iter().map(|index| self.link_quality(*index)).collect();
        worst.sort_unstable();
        let (unusable, bad) = worst.get(quorum.saturating_sub(1)).copied().unwrap_or_default();
        let any_bad = worst.iter().any(|(_, bad)| *bad);
        let missing = group.places.len().saturating_sub(together.len());
        if unusable {
            return (
                Progress::MayHalt,
                "a quorum's messages are too slow or too lossy for the timeouts".into(),
            );
        }
        if bad || any_bad {
            return (Progress::GoesOnSlowly, "delayed or lost messages cause waits and retries".into());
        }
        if missing > 0 {
            let why = format!(
                "{} of {} members are connected and {quorum} are enough, but a view led by another member times out",
                together.len(),
                group.places.len()
            );
            return (Progress::GoesOnSlowly, why);
        }
        match out {
            0 => (Progress::GoesOn, "all members are connected".into()),
            _ => (Progress::GoesOnSlowly, "the honest members form a quorum".into()),
        }
    }

    /// Returns whether a node's outgoing links are too poor to complete a view, and whether they
    /// are degraded at all.
    fn link_quality(&self, index: u16) -> (bool, bool) {
        let own = self.lines.iter().filter(|(from, _)| from.contains(&index));
        own.fold((false, false), |(unusable, _), (_, line)| {
            let late =
                line.delay.0.saturating_add(line.jitter.0).saturating_mul(HOPS) >= self.setting.max_timeout;
            (unusable || late || line.loss_percent > HEAVY_LOSS_PERCENT, true)
        })
    }
}

/// Describes a fault's effects other than group liveness and safety.
fn note(setting: &Setting, fault: &Fault) -> Option<String> {
    let list = |targets: &[Who]| targets.iter().map(Who::to_string).collect::<Vec<_>>().join(", ");
    Some(match fault {
        Fault::Kill { nodes } => format!("{} restarts from disk after the heal and catches up", list(nodes)),
        Fault::Pause { nodes } => format!("{} resumes after the heal and catches up", list(nodes)),
        Fault::Partition { .. } | Fault::Isolate { .. } => {
            "nodes without a quorum stop committing to stay consistent (CAP), and catch up after the heal"
                .into()
        }
        Fault::TwoPhase { from, to } => format!(
            "each group progresses; transactions across groups {from} and {to} abort after {} s of block \
             time, and group {to} keeps keys locked until the decision of group {from} arrives (under \
             three-phase commit, the root group decides instead)",
            setting.prepare_timeout.as_secs()
        ),
        Fault::Disk { nodes, trouble: DiskTrouble::Full } => {
            format!("{} logs the error and exits before losing a write; healing restarts it", list(nodes))
        }
        Fault::Disk { nodes, trouble: DiskTrouble::FailSync } => {
            format!(
                "{} logs the error and exits instead of sending votes that are not durable; healing restarts it",
                list(nodes)
            )
        }
        Fault::Disk { nodes, trouble: DiskTrouble::Slow(_) } => {
            format!(
                "{} votes late because it syncs before voting; a quorum of other members does not wait for it",
                list(nodes)
            )
        }
        Fault::Clock { offset_ms, .. } if *offset_ms > 0 => {
            "block time is the median of the members' clocks, so only a majority of fast clocks advances it \
             and expires transactions early"
                .into()
        }
        Fault::Clock { nodes, .. } => format!(
            "blocks more than {} ms ahead of the clock of {} get its vote only after that clock catches up",
            setting.max_drift.as_millis(),
            list(nodes)
        ),
        Fault::Twin { node, .. } => {
            format!("both processes sign as {node}, so conflicting signatures are evidence of equivocation")
        }
        Fault::Link { .. } | Fault::Byzantine { .. } => return None,
    })
}

fn committee(group: &Members) -> Committee {
    let keys = (0..group.places.len()).map(|_| PublicKey([0; 32])).collect();
    Committee::new(keys, group.engine.faults())
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Progress::GoesOn => "progresses",
            Progress::GoesOnSlowly => "progresses slowly",
            Progress::MayHalt => "may halt",
            Progress::Halts => "halts",
        })
    }
}

impl fmt::Display for GroupTheory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let GroupTheory { group, engine, members, quorum, progress, why, .. } = self;
        let size = if engine.has_views() {
            format!("{members} members")
        } else {
            format!("quorum {quorum} of {members}")
        };
        write!(f, "group {group} ({engine}, {size}) {progress}: {why}. ")?;
        match (self.forks, engine.faults()) {
            (Forks::Never, FaultModel::Byzantine) => {
                write!(
                    f,
                    "It cannot fork: Byzantine members are within the tolerance of {}.",
                    self.max_faulty
                )
            }
            (Forks::Never, _) => f.write_str("It cannot fork without Byzantine members."),
            (Forks::Possible, FaultModel::Byzantine) => {
                write!(f, "It MAY FORK: Byzantine members exceed the tolerance of {}.", self.max_faulty)
            }
            (Forks::Possible, _) => {
                f.write_str("It MAY FORK: its engine does not tolerate Byzantine members.")
            }
        }
    }
}

impl fmt::Display for Theory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups = self.groups.iter().map(GroupTheory::to_string);
        let lines: Vec<String> =
            groups.chain(self.notes.iter().cloned()).map(|line| format!("  {line}")).collect();
        f.write_str(&lines.join("\n"))
    }
}

#[cfg(test)]
mod tests;
