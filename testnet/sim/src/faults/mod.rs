//! Randomized faults and the set of active faults.
//!
//! Each fault is a condition that the world queries while it lasts, so ending one only removes it from the set.

pub(crate) mod byzantine;
pub(crate) mod crash_points;
pub(crate) mod scripted;
pub(crate) mod timetable;
mod window;

use crate::random::Random;
use scripted::Staged;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;
use witan_types::GroupId;

/// Maximum baseline error of an honest clock in either direction, in milliseconds.
pub(crate) const CLOCK_ERROR_MS: u64 = 150;

/// Downtime of a crashed node, in microseconds.
const DOWN: RangeInclusive<u64> = 1_000..=1_500_000;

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

/// An active fault. Nodes are identified by index.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    Loss { percent: u64 },
    Duplication { percent: u64 },
    Delay { up_to_us: u64 },
    OneWayCut { from: usize, to: usize },
    Partition { side: BTreeSet<usize>, noticed: bool },
    Disconnect { one: usize, other: usize },
    Crash { node: usize },
    PowerLoss { node: usize },
    SlowDisk { node: usize },
    LedgerLag { node: usize },
    ClockSkew { node: usize, ms: i64 },
    Pause { node: usize },
    Stall(GroupId),
}

impl Fault {
    /// Draws faults that start together on a network of `nodes` nodes, each with its duration in microseconds.
    pub(crate) fn draw(random: &mut Random, nodes: usize) -> Vec<(Fault, u64)> {
        let fault = match random.below(14) {
            0 => return power_loss(random, nodes, 60),
            1 => return power_loss(random, nodes, 100),
            kind => Fault::draw_one(random, nodes, kind),
        };
        let lasts = match fault {
            Fault::Crash { .. } => random.within(DOWN),
            _ => random.within(50_000..=2_500_000),
        };
        vec![(fault, lasts)]
    }

    fn draw_one(random: &mut Random, nodes: usize, kind: u64) -> Fault {
        let node = random.place(nodes);
        let other = (node + 1 + random.place(nodes.saturating_sub(1))) % nodes.max(1);
        match kind {
            2 => Fault::Loss { percent: random.within(2..=40) },
            3 => Fault::Duplication { percent: random.within(5..=60) },
            4 => Fault::Delay { up_to_us: random.within(50_000..=1_000_000) },
            5 => Fault::OneWayCut { from: node, to: other },
            6 => Fault::Partition {
                side: (0..nodes).filter(|_| random.chance(50)).collect(),
                noticed: random.chance(50),
            },
            7 => Fault::Disconnect { one: node, other },
            8 | 9 => Fault::Crash { node },
            10 => Fault::SlowDisk { node },
            11 | 12 => Fault::ClockSkew { node, ms: skew(random) },
            _ => Fault::Pause { node },
        }
    }

    pub(crate) fn kind(&self) -> FaultKind {
        match self {
            Fault::Loss { .. } => FaultKind::Loss,
            Fault::Duplication { .. } => FaultKind::Duplication,
            Fault::Delay { .. } => FaultKind::Delay,
            Fault::OneWayCut { .. } => FaultKind::OneWayCut,
            Fault::Partition { .. } => FaultKind::Partition,
            Fault::Disconnect { .. } => FaultKind::Disconnect,
            Fault::Crash { .. } => FaultKind::Crash,
            Fault::PowerLoss { .. } => FaultKind::PowerLoss,
            Fault::SlowDisk { .. } | Fault::LedgerLag { .. } => FaultKind::SlowDisk,
            Fault::ClockSkew { .. } => FaultKind::ClockSkew,
            Fault::Pause { .. } => FaultKind::Pause,
            Fault::Stall(_) => FaultKind::Stall,
        }
    }
}

/// Crashes each node with probability `percent`, all at the same moment. They restart at independent times.
fn power_loss(random: &mut Random, nodes: usize, percent: u64) -> Vec<(Fault, u64)> {
    let hit: Vec<usize> = (0..nodes).filter(|_| random.chance(percent)).collect();
    hit.into_iter().map(|node| (Fault::PowerLoss { node }, random.within(DOWN))).collect()
}

/// Draws a clock skew in milliseconds: usually within the validators' tolerance, sometimes far beyond it.
fn skew(random: &mut Random) -> i64 {
    let most = if random.chance(30) { 5_000 } else { 400 };
    let amount = i64::try_from(random.below(most)).unwrap_or(0);
    if random.chance(50) { amount } else { -amount }
}

/// The active faults.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    active: BTreeMap<u64, Fault>,
    begun: u64,
    /// Faults scheduled by a scenario file.
    pub(crate) staged: Staged,
    /// Number of injections of each kind, regardless of how many nodes each one hit.
    pub(crate) counts: BTreeMap<FaultKind, u64>,
}

impl Faults {
    /// Activates a fault and returns the ID with which to end it.
    pub(crate) fn begin(&mut self, fault: Fault) -> u64 {
        self.begun += 1;
        self.active.insert(self.begun, fault);
        self.begun
    }

    pub(crate) fn end(&mut self, number: u64) {
        self.active.remove(&number);
    }

    pub(crate) fn end_all(&mut self) {
        self.active.clear();
        self.staged.end_all();
    }

    fn all(&self) -> impl Iterator<Item = &Fault> {
        self.active.values()
    }

    /// Returns the percentage of messages that are lost.
    pub(crate) fn loss(&self) -> u64 {
        let loss = |fault: &Fault| if let Fault::Loss { percent } = fault { *percent } else { 0 };
        self.all().map(loss).max().unwrap_or(0)
    }

    /// Returns the percentage of messages that are duplicated.
    pub(crate) fn duplication(&self) -> u64 {
        let share = |fault: &Fault| if let Fault::Duplication { percent } = fault { *percent } else { 0 };
        self.all().map(share).max().unwrap_or(0)
    }

    /// Returns the maximum extra message delay, in microseconds.
    pub(crate) fn delay(&self) -> u64 {
        let delay = |fault: &Fault| if let Fault::Delay { up_to_us } = fault { *up_to_us } else { 0 };
        self.all().map(delay).max().unwrap_or(0)
    }

    /// Whether messages from `from` to `to` are silently dropped.
    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        let is_drawn = self.all().any(|fault| match fault {
            Fault::OneWayCut { from: deaf_to, to: deaf } => (*deaf_to, *deaf) == (from, to),
            Fault::Partition { side, noticed: false } => side.contains(&from) != side.contains(&to),
            _ => false,
        });
        is_drawn || self.staged.is_cut(from, to)
    }

    /// Whether all messages of a group are dropped.
    pub(crate) fn is_stalled(&self, group: GroupId) -> bool {
        self.all().any(|fault| matches!(fault, Fault::Stall(stalled) if *stalled == group))
    }

    /// Returns the stalled group, if any.
    pub(crate) fn stalled(&self) -> Option<GroupId> {
        self.all().find_map(|fault| if let Fault::Stall(stalled) = fault { Some(*stalled) } else { None })
    }

    /// Whether the connection between two nodes is down.
    pub(crate) fn is_disconnected(&self, a: usize, b: usize) -> bool {
        self.all().any(|fault| match fault {
            Fault::Disconnect { one, other } => (*one, *other) == (a, b) || (*one, *other) == (b, a),
            Fault::Partition { side, noticed: true } => side.contains(&a) != side.contains(&b),
            _ => false,
        })
    }

    pub(crate) fn is_down(&self, at: usize) -> bool {
        let is_drawn = self.all().any(|fault| match fault {
            Fault::Crash { node } | Fault::PowerLoss { node } => *node == at,
            _ => false,
        });
        is_drawn || self.staged.is_down(at)
    }

    pub(crate) fn is_paused(&self, at: usize) -> bool {
        let is_drawn = self.all().any(|fault| matches!(fault, Fault::Pause { node } if *node == at));
        is_drawn || self.staged.is_paused(at)
    }

    pub(crate) fn has_slow_disk(&self, at: usize) -> bool {
        self.all().any(|fault| matches!(fault, Fault::SlowDisk { node } if *node == at))
    }

    /// Whether the node's ledger postpones its syncs.
    pub(crate) fn has_ledger_lag(&self, at: usize) -> bool {
        self.all().any(|fault| matches!(fault, Fault::LedgerLag { node } if *node == at))
    }

    /// Returns the injected clock skew in milliseconds, which adds to the node's baseline error.
    pub(crate) fn skew(&self, at: usize) -> i64 {
        let skews = self.all().filter_map(|fault| match fault {
            Fault::ClockSkew { node, ms } if *node == at => Some(*ms),
            _ => None,
        });
        skews.last().unwrap_or(0).saturating_add(self.staged.skew(at))
    }
}
