//! The registry of faults injected into a running devnet node.

use crate::chaos::injector::{Part, Script};
use crate::health::disk::DiskWatch;
use crate::os::clock::Clock;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use witan_p2p::{Cut, Line, Network};
use witan_replica::attack::Attack;
use witan_types::{GroupId, NodeId};

/// The maximum number of active faults.
const MAX_FAULTS: usize = 16;
/// The interval between checks for expired faults.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// An injectable fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Fault {
    /// Shifts the wall clock forward, or backward if negative.
    Clock { offset_ms: i64 },
    /// Delays each fsync.
    Disk { delay_ms: u64 },
    /// Reports the disk as full.
    DiskFull,
    /// Makes fsyncs fail.
    DiskFailSync,
    /// Blocks traffic with these nodes in one or both directions.
    Network { nodes: Vec<NodeId>, cut: Cut },
    /// Degrades the outgoing links to these nodes.
    Line { nodes: Vec<NodeId>, line: Line },
    /// Makes this node Byzantine.
    Byzantine(Attack),
    /// Delays this node's proposals in a group.
    Proposals { group: GroupId, delay_ms: u64 },
    /// Drops this node's envelopes from one group to another.
    Channel { from: GroupId, to: GroupId },
    /// Drops this node's seal shares.
    Shares,
}

/// An active fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ActiveFault {
    pub(crate) id: u64,
    pub(crate) fault: Fault,
    /// The expiry time, if any.
    pub(crate) until: Option<Instant>,
}

/// The combined effect of all active faults.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Effect {
    offset_ms: i64,
    delay_ms: u64,
    full: bool,
    fails: bool,
    cuts: BTreeMap<NodeId, Cut>,
    lines: BTreeMap<NodeId, Line>,
    part: Part,
}

/// The active faults, with handles to the components they affect.
#[derive(Debug)]
pub(crate) struct Faults {
    clock: Clock,
    script: Arc<Script>,
    disk: Arc<DiskWatch>,
    network: Network,
    staged: Mutex<List>,
    added: Notify,
}

#[derive(Debug, Default)]
struct List {
    last_id: u64,
    items: Vec<ActiveFault>,
}

impl Faults {
    pub(crate) fn new(clock: Clock, script: Arc<Script>, disk: Arc<DiskWatch>, network: Network) -> Faults {
        Faults { clock, script, disk, network, staged: Mutex::default(), added: Notify::new() }
    }

    /// Activates a fault until it is cleared or expires. Returns its id, or `None` if too many are active.
    pub(crate) fn set(&self, fault: Fault, lasts: Option<Duration>) -> Option<u64> {
        let mut list = self.lock();
        if list.items.len() >= MAX_FAULTS {
            return None;
        }
        list.last_id = list.last_id.saturating_add(1);
        let id = list.last_id;
        tracing::warn!(id, ?fault, ?lasts, "injected a fault on this node");
        let until = lasts.map(|lasts| Instant::now() + lasts);
        list.items.push(ActiveFault { id, fault, until });
        self.apply(&list);
        self.added.notify_one();
        Some(id)
    }

    /// Clears one fault, or all if `id` is `None`. Returns the cleared ids.
    pub(crate) fn clear(&self, id: Option<u64>) -> Vec<u64> {
        self.end(|staged| id.is_none_or(|id| staged.id == id))
    }

    /// Returns the active faults, oldest first.
    pub(crate) fn list(&self) -> Vec<ActiveFault> {
        self.lock().items.clone()
    }

    /// Clears expired faults for the node's lifetime.
    pub(crate) async fn expire_faults(&self) {
        loop {
            if self.lock().items.is_empty() {
                self.added.notified().await;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            let now = Instant::now();
            self.end(|staged| staged.until.is_some_and(|until| until <= now));
        }
    }

    fn end(&self, ends: impl Fn(&ActiveFault) -> bool) -> Vec<u64> {
        let mut list = self.lock();
        let ended: Vec<u64> = list.items.iter().filter(|staged| ends(staged)).map(|it| it.id).collect();
        if !ended.is_empty() {
            tracing::warn!(?ended, "cleared injected faults");
            list.items.retain(|staged| !ended.contains(&staged.id));
            self.apply(&list);
        }
        ended
    }

    fn apply(&self, list: &List) {
        let Effect { offset_ms, delay_ms, full, fails, cuts, lines, part } = effect(&list.items);
        self.clock.set_offset_ms(offset_ms);
        self.disk.set_delay_ms(delay_ms);
        self.disk.inject_failure(full, fails);
        self.network.set_cuts(cuts);
        self.network.set_lines(lines);
        self.script.set(part);
    }

    fn lock(&self) -> MutexGuard<'_, List> {
        self.staged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Combines faults: clock offsets add up, the longest disk delay wins, and cuts in opposite directions block both.
/// Among link faults for one node, and among Byzantine behaviors, the last wins.
fn effect(staged: &[ActiveFault]) -> Effect {
    let mut effect = Effect::default();
    for ActiveFault { fault, .. } in staged {
        match fault {
            Fault::Clock { offset_ms } => effect.offset_ms = effect.offset_ms.saturating_add(*offset_ms),
            Fault::Disk { delay_ms } => effect.delay_ms = effect.delay_ms.max(*delay_ms),
            Fault::DiskFull => effect.full = true,
            Fault::DiskFailSync => effect.fails = true,
            Fault::Shares => effect.part.drops_shares = true,
            Fault::Line { nodes, line } => effect.lines.extend(nodes.iter().map(|node| (*node, *line))),
            Fault::Byzantine(attack) => effect.part.attack = Some(*attack),
            Fault::Proposals { group, delay_ms } => {
                effect.part.proposals.insert(*group, Duration::from_millis(*delay_ms));
            }
            Fault::Channel { from, to } => {
                effect.part.channels.insert((*from, *to));
            }
            Fault::Network { nodes, cut } => {
                for node in nodes {
                    let earlier = effect.cuts.insert(*node, *cut);
                    if earlier.is_some_and(|earlier| earlier != *cut) {
                        effect.cuts.insert(*node, Cut::Both);
                    }
                }
            }
        }
    }
    effect
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    #[test]
    fn faults_of_one_kind_combine() {
        let [one, other] = [1, 2].map(|number| NodeId(Hash([number; 32])));
        let staged = [
            Fault::Clock { offset_ms: 700 },
            Fault::Clock { offset_ms: -200 },
            Fault::Disk { delay_ms: 30 },
            Fault::Disk { delay_ms: 20 },
            Fault::Network { nodes: vec![one, other], cut: Cut::In },
            Fault::Network { nodes: vec![one], cut: Cut::Out },
            Fault::Network { nodes: vec![other], cut: Cut::In },
        ]
        .map(|fault| ActiveFault { id: 1, fault, until: None });
        let cuts = BTreeMap::from([(one, Cut::Both), (other, Cut::In)]);
        let expected = Effect { offset_ms: 500, delay_ms: 30, cuts, ..Effect::default() };
        assert_eq!(effect(&staged), expected);
        assert_eq!(effect(&[]), Effect::default());
    }

    #[test]
    fn the_last_link_or_byzantine_fault_wins_and_silenced_channels_accumulate() {
        let node = NodeId(Hash([1; 32]));
        let line = |delay| Line { delay: Duration::from_millis(delay), ..Line::default() };
        let staged = [
            Fault::Line { nodes: vec![node], line: line(1) },
            Fault::Line { nodes: vec![node], line: line(2) },
            Fault::Byzantine(Attack::Mute),
            Fault::Byzantine(Attack::Equivocate),
            Fault::Channel { from: GroupId(1), to: GroupId(2) },
            Fault::Channel { from: GroupId(2), to: GroupId(1) },
            Fault::DiskFull,
        ]
        .map(|fault| ActiveFault { id: 1, fault, until: None });
        let channels = [(GroupId(1), GroupId(2)), (GroupId(2), GroupId(1))].into();
        let part = Part { attack: Some(Attack::Equivocate), channels, ..Part::default() };
        let lines = BTreeMap::from([(node, line(2))]);
        assert_eq!(effect(&staged), Effect { lines, part, full: true, ..Effect::default() });
    }

    #[test]
    fn clock_skew_applies_until_it_is_cleared() {
        let (clock, machine) = (Clock::default(), Clock::default());
        clock.set_offset_ms(-3_600_000);
        assert!(clock.wall_ms() + 3_500_000 < machine.wall_ms());
        clock.set_offset_ms(0);
        assert!(clock.wall_ms() + 3_500_000 > machine.wall_ms());
    }
}
