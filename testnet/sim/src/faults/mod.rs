//! Fault injection: random faults, scenario timetables, crash points and Byzantine validators.

pub(crate) mod active;
pub(crate) mod byzantine;
pub(crate) mod crash_points;
pub(crate) mod epochs;
pub(crate) mod pruning;
pub(crate) mod timetable;
mod window;

use crate::random::Random;
use crate::report::trace::TraceEvent;
use crate::world::{SimEvent, World};
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;
use witan_checks::faults::{Fault, Who};
use witan_types::GroupId;

/// Maximum baseline error of an honest clock in either direction, in milliseconds.
pub(crate) const CLOCK_ERROR_MS: u64 = 150;

/// Downtime of a crashed node, in microseconds.
pub(crate) const DOWN: RangeInclusive<u64> = 1_000..=1_500_000;

/// The kinds of fault that the simulator injects.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum FaultKind {
    /// Some messages are lost.
    Loss,
    /// Some messages arrive twice.
    Duplication,
    /// Messages are delayed and reordered.
    Delay,
    /// Messages from one node to another are dropped.
    OneWayCut,
    /// Messages between two sets of nodes are dropped.
    Partition,
    /// Two nodes lose their connection, and both detect it.
    Disconnect,
    /// A node crashes and may lose unsynced writes.
    Crash,
    /// Several nodes crash simultaneously.
    PowerLoss,
    /// A node's disk syncs slowly.
    SlowDisk,
    /// A node's wall clock is skewed.
    ClockSkew,
    /// A node's process is suspended, and receives all queued events when it resumes.
    Pause,
    /// All messages of one group are dropped.
    Stall,
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FaultKind::Loss => "loss",
            FaultKind::Duplication => "duplication",
            FaultKind::Delay => "delay",
            FaultKind::OneWayCut => "one-way cut",
            FaultKind::Partition => "partition",
            FaultKind::Disconnect => "disconnect",
            FaultKind::Crash => "crash",
            FaultKind::PowerLoss => "power loss",
            FaultKind::SlowDisk => "slow disk",
            FaultKind::ClockSkew => "clock skew",
            FaultKind::Pause => "pause",
            FaultKind::Stall => "stall",
        })
    }
}

/// A fault in the simulator: one that local networks have too, or one that only the simulator can inject.
#[derive(Clone, Debug)]
pub(crate) enum SimFault {
    Shared(Fault),
    Loss {
        percent: u64,
    },
    Duplication {
        percent: u64,
    },
    Delay {
        up_to_us: u64,
    },
    /// The connections between two sets of nodes are closed, and both ends detect it.
    Disconnect(BTreeSet<usize>, BTreeSet<usize>),
    /// Each sync takes a long, random time.
    SlowDisk {
        node: usize,
    },
    /// The ledger postpones its syncs.
    LedgerLag {
        node: usize,
    },
    /// A clock skew that replaces earlier ones instead of adding to them.
    ClockSkew {
        node: usize,
        ms: i64,
    },
    Stall(GroupId),
}

fn targets(nodes: impl IntoIterator<Item = usize>) -> Vec<Who> {
    nodes.into_iter().filter_map(|at| u16::try_from(at).ok()).map(Who::Node).collect()
}

impl SimFault {
    pub(crate) fn crash(node: usize) -> SimFault {
        SimFault::Shared(Fault::Kill { nodes: targets([node]) })
    }

    /// Draws faults of one kind that start together on `nodes` nodes, each with its duration in microseconds.
    pub(crate) fn draw(random: &mut Random, nodes: usize) -> (FaultKind, Vec<(SimFault, u64)>) {
        let (kind, fault) = match random.below(14) {
            0 => return (FaultKind::PowerLoss, power_loss(random, nodes, 60)),
            1 => return (FaultKind::PowerLoss, power_loss(random, nodes, 100)),
            number => SimFault::draw_one(random, nodes, number),
        };
        let duration = random.within(if kind == FaultKind::Crash { DOWN } else { 50_000..=2_500_000 });
        (kind, vec![(fault, duration)])
    }

    fn draw_one(random: &mut Random, nodes: usize, number: u64) -> (FaultKind, SimFault) {
        let node = random.index(nodes);
        let other = (node + 1 + random.index(nodes.saturating_sub(1))) % nodes.max(1);
        let partition = |sides, one_way| SimFault::Shared(Fault::Partition { sides, one_way });
        match number {
            2 => (FaultKind::Loss, SimFault::Loss { percent: random.within(2..=40) }),
            3 => (FaultKind::Duplication, SimFault::Duplication { percent: random.within(5..=60) }),
            4 => (FaultKind::Delay, SimFault::Delay { up_to_us: random.within(50_000..=1_000_000) }),
            5 => (FaultKind::OneWayCut, partition(vec![targets([node]), targets([other])], true)),
            6 => {
                let (side, rest): (BTreeSet<usize>, _) = (0..nodes).partition(|_| random.chance(50));
                // An empty side separates nothing, but `Reach` would take it for all nodes.
                if random.chance(50) || side.is_empty() || rest.is_empty() {
                    (FaultKind::Partition, SimFault::Disconnect(side, rest))
                } else {
                    (FaultKind::Partition, partition(vec![targets(side), targets(rest)], false))
                }
            }
            7 => (FaultKind::Disconnect, SimFault::Disconnect([node].into(), [other].into())),
            8 | 9 => (FaultKind::Crash, SimFault::crash(node)),
            10 => (FaultKind::SlowDisk, SimFault::SlowDisk { node }),
            11 | 12 => (FaultKind::ClockSkew, SimFault::ClockSkew { node, ms: skew(random) }),
            _ => (FaultKind::Pause, SimFault::Shared(Fault::Pause { nodes: targets([node]) })),
        }
    }
}

impl World {
    /// Activates a fault for `duration_us`. The caller then calls `apply_faults` if it affects processes or connections.
    pub(crate) fn inject(&mut self, fault: SimFault, duration_us: u64) {
        let id = self.faults.begin(fault);
        self.queue.schedule(duration_us, SimEvent::EndFault(id));
    }

    /// Like `inject`, but also records the fault in the trace.
    pub(crate) fn inject_traced(&mut self, fault: SimFault, duration_us: u64) {
        let text =
            if let SimFault::Shared(fault) = &fault { fault.to_string() } else { format!("{fault:?}") };
        self.trace.event(self.queue.now_us(), 0, TraceEvent::Fault(format!("{text} for {duration_us} us")));
        self.inject(fault, duration_us);
    }
}

/// Crashes each node with probability `percent`, all at the same moment. They restart at independent times.
fn power_loss(random: &mut Random, nodes: usize, percent: u64) -> Vec<(SimFault, u64)> {
    let hit: Vec<usize> = (0..nodes).filter(|_| random.chance(percent)).collect();
    hit.into_iter().map(|node| (SimFault::crash(node), random.within(DOWN))).collect()
}

/// Draws a clock skew in milliseconds: usually within the validators' tolerance, sometimes far beyond it.
fn skew(random: &mut Random) -> i64 {
    let most = if random.chance(30) { 5_000 } else { 400 };
    let amount = i64::try_from(random.below(most)).unwrap_or(0);
    if random.chance(50) { amount } else { -amount }
}
