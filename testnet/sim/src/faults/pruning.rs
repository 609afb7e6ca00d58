//! The pruning plan: every node keeps as little as it may, and outages last longer than that history.

use super::SimFault;
use crate::checkers::{Promise, ensure};
use crate::random::Random;
use crate::report::trace::TraceEvent;
use crate::scenario::Scenario;
use crate::scenario::plan::Plan;
use crate::world::queue::EventQueue;
use crate::world::{SimEvent, World};
use std::ops::RangeInclusive;
use witan_checks::faults::Fault;
use witan_ledger::{MemoryStore, Store};
use witan_replica::host::{PrunePlan, Retention};
use witan_types::GroupId;

/// The length of the fault phase, in microseconds: several transaction lifetimes.
pub(crate) const FAULT_PHASE_US: u64 = 70_000_000;
/// The interval between pruning passes, in microseconds.
const PRUNE_EVERY_US: RangeInclusive<u64> = 200_000..=1_200_000;
/// The length of an outage that outlasts the retained history, in microseconds.
const LONG_OUTAGE_US: RangeInclusive<u64> = 26_000_000..=32_000_000;
/// The time allowed for all nodes to catch up after the faults end, in microseconds. It covers two attempts that a
/// Byzantine peer leads astray.
const CATCH_UP_US: u64 = 150_000_000;
/// A node within this many blocks of the newest has caught up.
const CAUGHT_UP: u64 = 8;

/// A deliberate bug in the retention rule, which deletes something that correctness needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RetentionFault {
    /// The blocks of the last transaction lifetime, from which replay protection is rebuilt.
    SeenSet,
    /// The seals of messages that another group has not acknowledged.
    OutboxSeals,
    /// The recent headers, from whose proposers the leaders are derived.
    Proposers,
    /// The latest sealed block.
    SealedTip,
    /// The seals that end the root group's epochs, by which its snapshots verify from genesis.
    ClosingSeals,
}

/// An event of the pruning plan.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PruningEvent {
    Prune,
    /// A node goes down for longer than its peers keep their blocks.
    Outage,
    /// A channel or a group stalls for longer than its seals would be kept.
    Stall,
    /// The ledgers of the first validator or of a follower are deleted.
    Wipe,
    /// Checks whether all nodes have caught up, which they must by this time.
    Settle {
        deadline_us: u64,
    },
}

impl EventQueue {
    pub(crate) fn begin_pruning(&mut self, scenario: &Scenario, random: &mut Random) {
        self.schedule(1_000_000, SimEvent::Pruning(PruningEvent::Prune));
        // Disasters take the place of these faults.
        if scenario.recovers() {
            return;
        }
        for (event, range) in [
            (PruningEvent::Outage, 3_000_000..=20_000_000),
            (PruningEvent::Stall, 3_000_000..=35_000_000),
            (PruningEvent::Wipe, 35_000_000..=65_000_000),
        ] {
            let after = random.within(range);
            self.schedule(after, SimEvent::Pruning(event));
        }
    }
}

impl World {
    /// Ends the faults. The liveness check starts once state sync is over, since a node does not report the
    /// transactions that it skips.
    pub(crate) fn settle(&mut self) {
        self.faults.end_all();
        self.apply_faults();
        self.progress.settle();
        self.pruning_event(PruningEvent::Settle { deadline_us: self.queue.now_us() + CATCH_UP_US });
    }

    pub(crate) fn pruning_event(&mut self, event: PruningEvent) {
        let (node, lasts) =
            (self.random.index(self.scenario.all_nodes()), self.random.within(LONG_OUTAGE_US));
        match event {
            PruningEvent::Prune => return self.prune(node),
            PruningEvent::Settle { deadline_us } => return self.check_settled(deadline_us),
            PruningEvent::Outage => self.inject_traced(SimFault::crash(node), lasts),
            PruningEvent::Stall if self.scenario.shards > 1 && self.random.chance(70) => {
                let channel = Fault::TwoPhase { from: GroupId(1), to: GroupId(2) };
                self.inject_traced(SimFault::Shared(channel), lasts);
            }
            PruningEvent::Stall if self.random.chance(50) => {
                self.inject_traced(SimFault::Stall(GroupId(1)), lasts)
            }
            PruningEvent::Stall => {}
            PruningEvent::Wipe => self.wipe(if node < self.scenario.nodes { 0 } else { node }),
        }
        self.apply_faults();
    }

    /// Deletes a node's ledgers, unless it holds the only copy of a sealed block.
    fn wipe(&mut self, at: usize) {
        let sealed =
            |at: usize, group| Some(self.nodes.get(at)?.groups.get(&group)?.disk.durable_sealed_tip());
        let has_copy = |group| {
            self.honest().any(|other| {
                other != at
                    && sealed(other, group) >= sealed(at, group).max(Some(self.nodes.newest_on(at, group)))
            })
        };
        if !self.groups_of(at).into_iter().all(has_copy) {
            if !self.progress.is_settling() {
                self.queue.schedule(20_000, SimEvent::Pruning(PruningEvent::Wipe));
            }
            return;
        }
        self.trace.event(self.queue.now_us(), at, TraceEvent::Fault("its ledgers are deleted".into()));
        self.inject(SimFault::crash(at), 200_000);
        self.apply_faults();
        self.nodes.node(at).staged.clear();
        self.nodes
            .node(at)
            .groups
            .values_mut()
            .for_each(|hosted| hosted.disk.replace_ledger(MemoryStore::default()));
    }

    /// Prunes one running node as far as the rule allows, and sometimes crashes it right afterwards.
    fn prune(&mut self, at: usize) {
        let after = self.random.within(PRUNE_EVERY_US) / self.scenario.all_nodes() as u64;
        self.queue.schedule(after, SimEvent::Pruning(PruningEvent::Prune));
        for group in self.groups_of(at) {
            let Some(limit) = self.nodes.sync_process(at).map(|sync| sync.server.max_floor(group)) else {
                return;
            };
            let store = self.nodes.hosted(at, group).disk.store.clone();
            let plan = self.prune_plan(at, &store, group);
            let floor = plan.floor.min(limit);
            self.tally.pruned_blocks += floor.saturating_sub(store.floor());
            self.nodes.hosted(at, group).disk.prune(floor, &plan.pinned);
        }
        if !self.progress.is_settling() && !self.scenario.recovers() && self.random.chance(4) {
            self.inject_traced(SimFault::crash(at), 50_000);
            self.apply_faults();
        }
    }

    fn prune_plan(&self, at: usize, store: &dyn Store, group: GroupId) -> PrunePlan {
        let (lifetime_ms, sealed) = (self.genesis.parameters.max_tx_lifetime_ms, store.sealed_tip());
        let directory = self.directory_of(at);
        let plan = |lifetime_ms| Retention::new(Some(1), None).plan(store, &directory, group, lifetime_ms);
        let time_ms = |height| store.block_header(height).map_or(0, |header| header.time_ms);
        match *self.scenario.inner_plan() {
            Plan::Pruning(Some(RetentionFault::SeenSet)) => plan(0),
            Plan::Pruning(Some(RetentionFault::OutboxSeals)) => {
                PrunePlan { pinned: Default::default(), ..plan(lifetime_ms) }
            }
            Plan::Pruning(Some(RetentionFault::Proposers)) => {
                let expired =
                    (store.floor()..sealed).rfind(|height| time_ms(*height) + lifetime_ms < time_ms(sealed));
                PrunePlan { floor: expired.unwrap_or(0), ..plan(lifetime_ms) }
            }
            Plan::Pruning(Some(RetentionFault::SealedTip)) if sealed > 0 => {
                PrunePlan { floor: sealed + 1, pinned: (0..=sealed).collect() }
            }
            Plan::Pruning(Some(RetentionFault::ClosingSeals)) if group == GroupId::ROOT => {
                let mut plan = plan(lifetime_ms);
                plan.pinned
                    .retain(|height| store.seal(*height).is_none_or(|it| it.outcome.next_epoch.is_none()));
                plan
            }
            _ => plan(lifetime_ms),
        }
    }

    /// Returns an honest node that has not caught up, with the group.
    pub(crate) fn lagging_replica(&self) -> Option<(usize, GroupId)> {
        let lagging = |at: usize| {
            let node = self.nodes.get(at)?;
            let is_behind = |(group, chain): &(&GroupId, &crate::checkers::group::GroupCheckers)| {
                node.groups.get(group).filter(|_| !self.directory.is_retired(**group)).is_some_and(|hosted| {
                    node.replica(**group).is_none()
                        || hosted.disk.store.sealed_tip() + CAUGHT_UP < chain.agreement.newest()
                })
            };
            self.checks.groups.iter().find(is_behind).map(|(group, _)| (at, *group))
        };
        self.honest().find_map(lagging)
    }

    fn check_settled(&mut self, deadline_us: u64) {
        let Some((at, group)) = self.lagging_replica() else { return self.heal() };
        let verdict = ensure(Promise::Liveness, self.queue.now_us() < deadline_us, || {
            format!(
                "node {at} has not caught up {} s after all faults ended{}",
                CATCH_UP_US / 1_000_000,
                self.describe_epochs()
            )
        });
        self.progress.finish_if(verdict.is_err());
        self.record_group_result(group, verdict);
        self.queue.schedule(200_000, SimEvent::Pruning(PruningEvent::Settle { deadline_us }));
    }
}
