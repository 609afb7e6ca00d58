//! The active faults of a scenario file, in the vocabulary of `witan_checks::faults`.
//!
//! Targets are resolved to node indexes, except in link faults, which may name a group's leader and follow it as it
//! changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_checks::faults::{DiskTrouble, Fault, Line, Who};
use witan_types::GroupId;

/// Extra delay of a reordered message, in microseconds.
const OVERTAKEN_US: u64 = 60_000;

/// The active faults, by their index in the timetable.
#[derive(Debug, Default)]
pub(crate) struct Staged {
    active: BTreeMap<usize, Fault>,
    /// Nodes that exited because their disk failed; they stay down until the disk fault ends.
    ended: BTreeSet<usize>,
    lanes: BTreeMap<(usize, usize), Lane>,
}

/// The state of a degraded link in one direction.
#[derive(Clone, Copy, Debug, Default)]
struct Lane {
    /// Arrival time of the latest in-order message.
    newest_us: u64,
    /// Time until which earlier messages occupy the link's bandwidth.
    busy_us: u64,
}

fn has(whos: &[Who], at: usize) -> bool {
    whos.iter().any(|who| who.place().is_some_and(|place| usize::from(place) == at))
}

impl Staged {
    pub(crate) fn begin(&mut self, number: usize, fault: Fault) {
        self.active.insert(number, fault);
    }

    pub(crate) fn end(&mut self, number: usize) {
        self.active.remove(&number);
        self.ended =
            std::mem::take(&mut self.ended).into_iter().filter(|at| self.fails(*at).is_some()).collect();
    }

    pub(crate) fn end_all(&mut self) {
        *self = Staged::default();
    }

    fn all(&self) -> impl Iterator<Item = &Fault> {
        self.active.values()
    }

    /// Whether messages from `from` to `to` are dropped.
    pub(crate) fn is_cut(&self, from: usize, to: usize) -> bool {
        self.all().any(|fault| match fault {
            Fault::Isolate { nodes } => has(nodes, from) || has(nodes, to),
            Fault::Partition { sides, one_way } => {
                let side = |at| sides.iter().position(|side| has(side, at));
                match (side(from), side(to)) {
                    (Some(one), Some(other)) => one != other && (!one_way || one == 0),
                    _ => false,
                }
            }
            _ => false,
        })
    }

    pub(crate) fn is_down(&self, at: usize) -> bool {
        let is_killed = |fault: &Fault| matches!(fault, Fault::Kill { nodes } if has(nodes, at));
        self.ended.contains(&at) || self.all().any(is_killed)
    }

    pub(crate) fn is_paused(&self, at: usize) -> bool {
        self.all().any(|fault| matches!(fault, Fault::Pause { nodes } if has(nodes, at)))
    }

    /// Returns the node's injected clock skew, in milliseconds.
    pub(crate) fn skew(&self, at: usize) -> i64 {
        let skew = |fault: &Fault| match fault {
            Fault::Clock { nodes, offset_ms } if has(nodes, at) => *offset_ms,
            _ => 0,
        };
        self.all().map(skew).fold(0, i64::saturating_add)
    }

    fn troubles(&self, at: usize) -> impl Iterator<Item = DiskTrouble> {
        self.all().filter_map(move |fault| match fault {
            Fault::Disk { nodes, trouble } if has(nodes, at) => Some(*trouble),
            _ => None,
        })
    }

    /// Returns the extra duration of each sync on the node's disk, in microseconds.
    pub(crate) fn sync_takes_longer(&self, at: usize) -> u64 {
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
    pub(crate) fn ends(&mut self, at: usize) {
        self.ended.insert(at);
    }

    /// Whether cross-group messages from `from` to `to` are dropped.
    pub(crate) fn is_unheard(&self, from: GroupId, to: GroupId) -> bool {
        self.all().any(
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
        let lines = self.all().filter_map(|fault| match fault {
            Fault::Link { from: senders, to: receivers, line }
                if is(senders, from) && (receivers.is_empty() || is(receivers, to)) =>
            {
                Some(*line)
            }
            _ => None,
        });
        lines.reduce(|one, other| Line {
            delay: witan_checks::faults::Span(one.delay.0.saturating_add(other.delay.0)),
            jitter: witan_checks::faults::Span(one.jitter.0.saturating_add(other.jitter.0)),
            loss_percent: one.loss_percent.max(other.loss_percent),
            duplicate_percent: one.duplicate_percent.max(other.duplicate_percent),
            reorder_percent: one.reorder_percent.max(other.reorder_percent),
            kilobytes_per_second: narrower(one.kilobytes_per_second, other.kilobytes_per_second),
        })
    }

    /// Returns a message's delay on a degraded link, in microseconds from now. Later messages may pass one that is
    /// marked `overtaken`; all others stay in order.
    pub(crate) fn arrives(&mut self, lane: (usize, usize), line: &Line, sent: Sent) -> u64 {
        let lane = self.lanes.entry(lane).or_default();
        let Sent { now_us, takes_us, bytes, overtaken } = sent;
        let width = u64::from(line.kilobytes_per_second);
        let passes_us = (bytes as u64).saturating_mul(1_000).checked_div(width).unwrap_or(0);
        lane.busy_us = lane.busy_us.max(now_us).saturating_add(passes_us);
        let arrives_us = lane.busy_us.saturating_add(takes_us).saturating_add(micros(line.delay.0));
        if overtaken {
            return arrives_us.saturating_add(OVERTAKEN_US).saturating_sub(now_us);
        }
        lane.newest_us = lane.newest_us.max(arrives_us);
        lane.newest_us.saturating_sub(now_us)
    }
}

/// A message that enters a degraded link.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sent {
    pub(crate) now_us: u64,
    /// Latency including jitter, but excluding the link's fixed delay and bandwidth limit.
    pub(crate) takes_us: u64,
    pub(crate) bytes: usize,
    pub(crate) overtaken: bool,
}

/// Returns the lower of two rate limits, where 0 means unlimited.
fn narrower(one: u32, other: u32) -> u32 {
    if one == 0 || other == 0 { one.max(other) } else { one.min(other) }
}

/// Converts a duration to microseconds, saturating.
pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
