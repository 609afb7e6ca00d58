//! The set of active faults.
//!
//! Each fault is a condition that the world queries while it lasts, so ending one only removes it from the set.
//! Targets are resolved to node indexes, except in link faults, which may name a group's leader and follow it as it
//! changes.

use super::{FaultKind, SimFault};
use std::collections::{BTreeMap, BTreeSet};
use witan_checks::faults::{DiskTrouble, Fault, Line, Reach, Span, Who};
pub(crate) use witan_checks::micros;
use witan_types::GroupId;

/// Extra delay of a reordered message, in microseconds.
const REORDER_DELAY_US: u64 = 60_000;

/// The active faults.
#[derive(Debug)]
pub(crate) struct Faults {
    active: BTreeMap<u64, SimFault>,
    last_id: u64,
    nodes: u16,
    /// The links that the active faults cut.
    reach: Reach,
    /// Number of random injections of each kind, regardless of how many nodes each one hit.
    pub(crate) counts: BTreeMap<FaultKind, u64>,
    /// Nodes that exited because their disk failed; they stay down until the disk fault ends.
    exited: BTreeSet<usize>,
    link_queues: BTreeMap<(usize, usize), LinkQueue>,
}

/// The state of a degraded link in one direction.
#[derive(Clone, Copy, Debug, Default)]
struct LinkQueue {
    /// Arrival time of the latest in-order message.
    newest_us: u64,
    /// Time until which earlier messages occupy the link's bandwidth.
    busy_us: u64,
}

fn has(whos: &[Who], at: usize) -> bool {
    whos.iter().any(|who| who.place().is_some_and(|place| usize::from(place) == at))
}

impl Faults {
    pub(crate) fn new(nodes: usize) -> Faults {
        let nodes = u16::try_from(nodes).unwrap_or(u16::MAX);
        Faults {
            active: BTreeMap::new(),
            last_id: 0,
            nodes,
            reach: Reach::whole(nodes),
            counts: BTreeMap::new(),
            exited: BTreeSet::new(),
            link_queues: BTreeMap::new(),
        }
    }

    /// Activates a fault and returns the ID with which to end it.
    pub(crate) fn begin(&mut self, fault: SimFault) -> u64 {
        if let SimFault::Shared(fault) = &fault {
            self.reach.apply(fault);
        }
        self.last_id += 1;
        self.active.insert(self.last_id, fault);
        self.last_id
    }

    pub(crate) fn end(&mut self, id: u64) {
        self.active.remove(&id);
        let mut reach = Reach::whole(self.nodes);
        self.shared().for_each(|fault| reach.apply(fault));
        self.reach = reach;
        self.exited =
            std::mem::take(&mut self.exited).into_iter().filter(|at| self.fails(*at).is_some()).collect();
    }

    pub(crate) fn end_all(&mut self) {
        let counts = std::mem::take(&mut self.counts);
        *self = Faults { counts, last_id: self.last_id, ..Faults::new(self.nodes.into()) };
    }

    fn all(&self) -> impl Iterator<Item = &SimFault> {
        self.active.values()
    }

    fn shared(&self) -> impl Iterator<Item = &Fault> {
        self.all().filter_map(|fault| if let SimFault::Shared(fault) = fault { Some(fault) } else { None })
    }

    /// Returns the percentage of messages that are lost.
    pub(crate) fn loss(&self) -> u64 {
        let loss = |fault: &SimFault| if let SimFault::Loss { percent } = fault { *percent } else { 0 };
        self.all().map(loss).max().unwrap_or(0)
    }

    /// Returns the percentage of messages that are duplicated.
    pub(crate) fn duplication(&self) -> u64 {
        let share =
            |fault: &SimFault| if let SimFault::Duplication { percent } = fault { *percent } else { 0 };
        self.all().map(share).max().unwrap_or(0)
    }

    /// Returns the maximum extra message delay, in microseconds.
    pub(crate) fn delay(&self) -> u64 {
        let delay = |fault: &SimFault| if let SimFault::Delay { up_to_us } = fault { *up_to_us } else { 0 };
        self.all().map(delay).max().unwrap_or(0)
    }

    /// Whether all messages of a group are dropped.
    pub(crate) fn is_stalled(&self, group: GroupId) -> bool {
        self.all().any(|fault| matches!(fault, SimFault::Stall(stalled) if *stalled == group))
    }

    /// Returns the stalled group, if any.
    pub(crate) fn stalled(&self) -> Option<GroupId> {
        self.all().find_map(|fault| if let SimFault::Stall(stalled) = fault { Some(*stalled) } else { None })
    }

    pub(crate) fn has_slow_disk(&self, at: usize) -> bool {
        self.all().any(|fault| matches!(fault, SimFault::SlowDisk { node } if *node == at))
    }

    /// Whether the node's ledger postpones its syncs.
    pub(crate) fn has_ledger_lag(&self, at: usize) -> bool {
        self.all().any(|fault| matches!(fault, SimFault::LedgerLag { node } if *node == at))
    }

    /// Whether messages from `from` to `to` are silently dropped.
    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        matches!((from.try_into(), to.try_into()), (Ok(from), Ok(to)) if self.reach.is_cut(from, to))
    }

    /// Whether the connection between two nodes is down.
    pub(crate) fn is_disconnected(&self, a: usize, b: usize) -> bool {
        self.all().any(|fault| match fault {
            SimFault::Disconnect(one, other) => {
                [(a, b), (b, a)].iter().any(|(a, b)| one.contains(a) && other.contains(b))
            }
            _ => false,
        })
    }

    pub(crate) fn is_down(&self, at: usize) -> bool {
        let is_killed = |fault: &Fault| matches!(fault, Fault::Kill { nodes } if has(nodes, at));
        self.exited.contains(&at) || self.shared().any(is_killed)
    }

    pub(crate) fn is_paused(&self, at: usize) -> bool {
        self.shared().any(|fault| matches!(fault, Fault::Pause { nodes } if has(nodes, at)))
    }

    /// Returns the node's injected clock skew, in milliseconds.
    pub(crate) fn skew(&self, at: usize) -> i64 {
        let skew = |fault: &Fault| match fault {
            Fault::Clock { nodes, offset_ms } if has(nodes, at) => *offset_ms,
            _ => 0,
        };
        let drawn = self.all().filter_map(|fault| match fault {
            SimFault::ClockSkew { node, ms } if *node == at => Some(*ms),
            _ => None,
        });
        self.shared().map(skew).fold(drawn.last().unwrap_or(0), i64::saturating_add)
    }

    fn troubles(&self, at: usize) -> impl Iterator<Item = DiskTrouble> {
        self.shared().filter_map(move |fault| match fault {
            Fault::Disk { nodes, trouble } if has(nodes, at) => Some(*trouble),
            _ => None,
        })
    }

    /// Returns the extra duration of each sync on the node's disk, in microseconds.
    pub(crate) fn sync_delay(&self, at: usize) -> u64 {
        let longer = self.troubles(at).map(|trouble| match trouble {
            DiskTrouble::Slow(delay) => micros(delay.0),
            DiskTrouble::Full | DiskTrouble::FailSync => 0,
        });
        longer.fold(0, u64::saturating_add)
    }

    /// Returns the fault that makes the node's disk reject writes, if any.
    pub(crate) fn fails(&self, at: usize) -> Option<DiskTrouble> {
        self.troubles(at).find(|trouble| !matches!(trouble, DiskTrouble::Slow(_)))
    }

    /// Records that the node exited because of a disk fault.
    pub(crate) fn record_exit(&mut self, at: usize) {
        self.exited.insert(at);
    }

    /// Whether cross-group messages from `from` to `to` are dropped.
    pub(crate) fn drops_envelopes(&self, from: GroupId, to: GroupId) -> bool {
        self.shared().any(
            |fault| matches!(fault, Fault::TwoPhase { from: one, to: other } if (*one, *other) == (from, to)),
        )
    }

    /// Returns the combined link faults from one node to another. `leads` tests whether a node currently leads a group.
    pub(crate) fn line(
        &self,
        from: usize,
        to: usize,
        leads: &dyn Fn(usize, GroupId) -> bool,
    ) -> Option<Line> {
        let is = |whos: &[Who], at: usize| {
            whos.iter().any(|who| match who {
                Who::Node(place) => usize::from(*place) == at,
                Who::Leader(group) => leads(at, *group),
            })
        };
        let lines = self.shared().filter_map(|fault| match fault {
            Fault::Link { from: senders, to: receivers, line }
                if is(senders, from) && (receivers.is_empty() || is(receivers, to)) =>
            {
                Some(*line)
            }
            _ => None,
        });
        lines.reduce(|one, other| Line {
            delay: Span(one.delay.0.saturating_add(other.delay.0)),
            jitter: Span(one.jitter.0.saturating_add(other.jitter.0)),
            loss_percent: one.loss_percent.max(other.loss_percent),
            duplicate_percent: one.duplicate_percent.max(other.duplicate_percent),
            reorder_percent: one.reorder_percent.max(other.reorder_percent),
            kilobytes_per_second: min_rate(one.kilobytes_per_second, other.kilobytes_per_second),
        })
    }

    /// Returns a message's delay on a degraded link, in microseconds from now. Later messages may pass one that is
    /// marked `reordered`; all others stay in order.
    pub(crate) fn arrives(&mut self, link: (usize, usize), line: &Line, sent: Sent) -> u64 {
        let link = self.link_queues.entry(link).or_default();
        let Sent { now_us, takes_us, bytes, reordered } = sent;
        let width = u64::from(line.kilobytes_per_second);
        let passes_us = (bytes as u64).saturating_mul(1_000).checked_div(width).unwrap_or(0);
        link.busy_us = link.busy_us.max(now_us).saturating_add(passes_us);
        let arrives_us = link.busy_us.saturating_add(takes_us).saturating_add(micros(line.delay.0));
        if reordered {
            return arrives_us.saturating_add(REORDER_DELAY_US).saturating_sub(now_us);
        }
        link.newest_us = link.newest_us.max(arrives_us);
        link.newest_us.saturating_sub(now_us)
    }
}

/// A message that enters a degraded link.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent {
    pub(crate) now_us: u64,
    /// Latency including jitter, but excluding the link's fixed delay and bandwidth limit.
    pub(crate) takes_us: u64,
    pub(crate) bytes: usize,
    pub(crate) reordered: bool,
}

/// Returns the lower of two rate limits, where 0 means unlimited.
fn min_rate(one: u32, other: u32) -> u32 {
    if one == 0 || other == 0 { one.max(other) } else { one.min(other) }
}

#[cfg(test)]
mod tests;
