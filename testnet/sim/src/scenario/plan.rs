//! Fault plans, their schedules, and the measurement of progress while a group is stalled.

use crate::faults::SimFault;
use crate::faults::crash_points::PipelineCrash;
use crate::faults::pruning::RetentionFault;
use crate::faults::timetable::Timetable;
use crate::random::Random;
use crate::report::Beside;
use crate::report::trace::TraceEvent;
use crate::scenario::shape::Shape;
use crate::scenario::{Epochs, GROUP};
use crate::workload::flood::{self, Flood};
use crate::workload::operators;
use crate::workload::overload::{self, Overload};
use crate::workload::prediction::Prospect;
use crate::workload::reads;
use crate::workload::surge::{self, Surge};
use crate::world::queue::EventQueue;
use crate::world::{ReplicaEvent, SimEvent, World};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_ledger::{BlockCommit, TransactionOutcome};
use witan_types::action::NEWEST_PROTOCOL;
use witan_types::{GroupId, Height, IdentifiedTransaction};

/// Submission time of the transactions in a crash enumeration, in microseconds.
const SUBMITTED_AT: u64 = 1_500_000;
/// The same for `StopCoordinator`, which needs the upgrade first.
const SUBMITTED_AFTER_UPGRADE: u64 = 2_500_000;
/// Downtime of the crashed node, in microseconds.
const DOWN: u64 = 1_000_000;
/// Start time and (`STALLS_FOR`) duration of a group's stall, in microseconds.
const STALLS_AT: u64 = 2_000_000;
const STALLS_FOR: u64 = 8_000_000;
/// Heal time for `CrashAt`, in microseconds: the node has restarted and the prepare deadline has passed.
const HEALS_AFTER_CRASH: u64 = 5_000_000;
/// Heal time for `CrashInPipeline`, in microseconds. It also allows for resending a batch that missed its quorum.
const HEALS_AFTER_PIPELINE: u64 = 6_500_000;
/// Heal time for `Stall`, in microseconds.
const HEALS_AFTER_STALL: u64 = 11_000_000;
/// The heal of a run with one slot move, in microseconds.
const HEALS_AFTER_MOVE: u64 = 12_000_000;

/// The faults and workload of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Plan {
    /// Random faults and transactions, drawn from the seed.
    #[default]
    Drawn,
    /// The workload is one transaction that spans all shards, and a node crashes just before a given cross-group
    /// message reaches any node.
    CrashAt {
        /// The node to crash.
        node: usize,
        /// The message, numbered from 1 in order of arrival; 0 means no crash.
        message: u64,
    },
    /// The workload is a few batched transactions, and nodes crash at a given crash point of the pipeline.
    CrashInPipeline(PipelineCrash),
    /// The usual workload runs while all messages of this group are dropped for several seconds.
    Stall(GroupId),
    /// Faults at fixed times, from a scenario file.
    Timetable(Arc<Timetable>),
    /// A fault-free run that predicts performance.
    Prospect(Prospect),
    /// One client floods the first shard, and another client's transactions must still commit promptly.
    Flood(Flood),
    /// Random faults while every node prunes as much as it may, optionally with a mutant of the retention rule. Long
    /// outages and deleted ledgers make nodes fetch snapshots.
    Pruning(Option<RetentionFault>),
    /// Another plan with epoch changes, which need the root group. Followers are spare validators. Without
    /// recoveries, all nodes host all groups.
    Epochs(Epochs, Box<Plan>),
    /// One slot move under client load, in a run with [`Epochs::Moving`]. All nodes lose power around one of its steps.
    CrashInMove {
        /// The number of the block among those that advance the move, from 1. With 0, no node crashes.
        step: u64,
    },
    /// A disturbance of a network on modelled hardware, with the node's queues.
    Overload(Overload),
    /// A plan of random faults in which clients also make strict reads and consistent scans. The faults start later, to
    /// show how many reads need no transaction. It goes inside [`Plan::Epochs`].
    Reads(Box<Plan>),
    /// A plan of random faults in which clients also deploy, call and upgrade contracts. Without recoveries, it includes
    /// [`Plan::Reads`]. It goes inside [`Plan::Epochs`], and needs several shards.
    Contracts(Box<Plan>),
    /// A plan in which half of the clients' transactions, or the only one, use three-phase commit. Random faults also
    /// stall whole groups. It goes inside all other plans that wrap one, and needs [`Plan::Epochs`].
    ThreePhase(Box<Plan>),
    /// The workload is one transaction that spans all shards, and its coordinator's group stalls for several seconds from
    /// just before a given cross-group message reaches any node. It goes inside [`Plan::Epochs`].
    StopCoordinator {
        /// The message, numbered from 1 in order of arrival after the submission; 0 means no stall.
        message: u64,
    },
    /// A plan in which every validator's keys are at a remote signer, which twins share. Random faults also crash the
    /// signers. It goes inside all other plans that wrap one.
    Signers(Box<Plan>),
    /// A plan on a network of a drawn shape. See [`Scenario::of_any_shape`](crate::Scenario::of_any_shape).
    Shaped(Box<Shape>, Box<Plan>),
    /// Clients offer a single shard several times its capacity, and nodes must accept only what they can commit.
    Surge(Surge),
}

impl Plan {
    /// This plan and those that it wraps, outermost first.
    pub(crate) fn layers(&self) -> impl Iterator<Item = &Plan> {
        std::iter::successors(Some(self), |plan| match plan {
            Plan::Epochs(_, inner)
            | Plan::Reads(inner)
            | Plan::Contracts(inner)
            | Plan::ThreePhase(inner)
            | Plan::Signers(inner)
            | Plan::Shaped(_, inner) => Some(inner),
            _ => None,
        })
    }

    /// Adds the wrapping plans of `other` that this one lacks, and nests all of them in a fixed order.
    pub(super) fn with_layers_of(&self, other: &Plan) -> Plan {
        let mut layers: Vec<&Plan> = self.layers().chain(other.layers()).collect();
        // Contracts include reads, and take their place.
        layers.sort_by_key(|layer| (layer.level(), matches!(layer, Plan::Reads(_))));
        layers.dedup_by_key(|layer| layer.level());
        layers.into_iter().fold(Plan::Drawn, |inner, layer| match layer {
            Plan::Signers(_) => Plan::Signers(inner.into()),
            Plan::Shaped(shape, _) => Plan::Shaped(shape.clone(), inner.into()),
            Plan::ThreePhase(_) => Plan::ThreePhase(inner.into()),
            Plan::Reads(_) => Plan::Reads(inner.into()),
            Plan::Contracts(_) => Plan::Contracts(inner.into()),
            Plan::Epochs(epochs, _) => Plan::Epochs(*epochs, inner.into()),
            innermost => innermost.clone(),
        })
    }

    /// A plan wraps those of lower levels.
    fn level(&self) -> u8 {
        match self {
            Plan::Signers(_) => 1,
            Plan::Shaped(..) => 2,
            Plan::ThreePhase(_) => 3,
            Plan::Reads(_) | Plan::Contracts(_) => 4,
            Plan::Epochs(..) => 5,
            _ => 0,
        }
    }
}

/// Counts of the transactions that other groups commit while one is stalled.
#[derive(Debug, Default)]
pub(crate) struct StallWatch {
    /// Counts for each group that applied a transaction during the stall.
    pub(crate) beside: BTreeMap<GroupId, Beside>,
    /// The highest height reported for each group.
    newest: BTreeMap<GroupId, Height>,
}

impl StallWatch {
    /// Counts a committed block's transactions. Only the first report of a height counts.
    pub(crate) fn committed(&mut self, commit: &BlockCommit, stalled: Option<GroupId>) {
        let (group, height) = (commit.block.header.group, commit.block.header.height);
        let newest = self.newest.entry(group).or_default();
        if *newest >= height {
            return;
        }
        *newest = height;
        let Some(stalled) = stalled.filter(|stalled| *stalled != group) else { return };
        for receipt in &commit.receipts {
            let needs_it = receipt.participants.iter().any(|participant| participant.group == stalled);
            if matches!(receipt.outcome, TransactionOutcome::Applied { .. }) && !needs_it {
                let beside = self.beside.entry(group).or_default();
                *(if receipt.participants.is_empty() { &mut beside.alone } else { &mut beside.across }) += 1;
            }
        }
    }
}

impl EventQueue {
    /// Crashes all nodes soon, while the block that has just executed is written, sealed or relayed.
    pub(crate) fn schedule_power_failure(&mut self, random: &mut Random) {
        let after_us = random.below(30_000);
        self.schedule(after_us, SimEvent::PlanStep);
    }
}

impl World {
    /// Schedules the plan's initial events.
    pub(crate) fn begin_plan(&mut self) {
        if self.scenario.epochs() == Some(Epochs::Failover) {
            self.queue.schedule(operators::FIRST, SimEvent::EpochTick);
        } else if self.scenario.has_epochs() {
            // A crash plan makes its own change later, and needs only the upgrade first.
            let is_upgraded = self.directory.roster().protocol == NEWEST_PROTOCOL;
            if !(is_upgraded && matches!(self.scenario.inner_plan(), Plan::CrashInPipeline(_))) {
                self.plan_change();
            }
            self.queue.schedule(operators::UPGRADE, SimEvent::OperatorTick);
            if !self.scenario.recovers() {
                self.queue.schedule(operators::FIRST, SimEvent::EpochTick);
            }
        } else if self.scenario.root {
            self.queue.schedule(operators::FIRST, SimEvent::OperatorTick);
        }
        if !self.is_ageing() {
            self.begin_workload();
        }
    }

    /// Schedules the first events of clients and faults.
    pub(crate) fn begin_workload(&mut self) {
        self.progress.begin(self.queue.now_us());
        match self.scenario.inner_plan() {
            Plan::Drawn
            | Plan::Pruning(_)
            | Plan::Epochs(..)
            | Plan::Reads(_)
            | Plan::Contracts(_)
            | Plan::ThreePhase(_)
            | Plan::Signers(_)
            | Plan::Shaped(..) => {
                self.queue.schedule(1_000_000, SimEvent::ClientTick);
                self.queue.schedule(1_000_000 + self.scenario.calm_us(), SimEvent::InjectFault);
                if self.scenario.reads() {
                    self.queue.schedule(reads::FIRST_US, SimEvent::ReadTick);
                }
                if self.scenario.recovers() {
                    self.recoveries.begin_recoveries(&self.scenario, &mut self.queue, &mut self.random);
                }
                if self.scenario.prunes() {
                    self.queue.begin_pruning(&self.scenario, &mut self.random);
                }
                if self.scenario.shape().is_some() {
                    self.queue.schedule(1_000_000, SimEvent::MirrorTick);
                }
            }
            Plan::CrashAt { .. } => {
                self.queue.schedule(SUBMITTED_AT, SimEvent::PlanStep);
                self.queue.schedule(HEALS_AFTER_CRASH, SimEvent::Heal);
            }
            Plan::StopCoordinator { .. } => {
                self.queue.schedule(SUBMITTED_AFTER_UPGRADE, SimEvent::PlanStep);
                self.queue.schedule(HEALS_AFTER_STALL, SimEvent::Heal);
            }
            Plan::CrashInPipeline(_) => {
                self.queue.schedule(SUBMITTED_AT, SimEvent::PlanStep);
                self.queue.schedule(HEALS_AFTER_PIPELINE, SimEvent::Heal);
            }
            Plan::CrashInMove { .. } => {
                self.queue.schedule(1_000_000, SimEvent::ClientTick);
                self.queue.schedule(HEALS_AFTER_MOVE, SimEvent::Heal);
            }
            Plan::Stall(_) => {
                self.queue.schedule(1_000_000, SimEvent::ClientTick);
                self.queue.schedule(STALLS_AT, SimEvent::PlanStep);
                self.queue.schedule(HEALS_AFTER_STALL, SimEvent::Heal);
            }
            Plan::Timetable(timetable) => {
                let timetable = Arc::clone(timetable);
                self.queue.begin_timetable(&timetable);
            }
            Plan::Overload(_) => self.queue.schedule(overload::DISTURBS_AT, SimEvent::PlanStep),
            Plan::Surge(_) => self.queue.schedule(surge::BEGINS_AT, SimEvent::PlanStep),
            Plan::Prospect(prospect) => self.queue.begin_prediction(prospect.lasts),
            Plan::Flood(_) => {
                self.queue.schedule(flood::PREPARES_AT, SimEvent::PlanStep);
                self.queue.schedule(flood::HEALS_AT, SimEvent::Heal);
            }
        }
    }

    /// Runs the plan's action that is due.
    pub(crate) fn plan_step(&mut self) {
        match *self.scenario.inner_plan() {
            Plan::Drawn | Plan::Timetable(_) | Plan::Pruning(_) => {}
            Plan::Epochs(..)
            | Plan::Reads(_)
            | Plan::Contracts(_)
            | Plan::ThreePhase(_)
            | Plan::Signers(_)
            | Plan::Shaped(..) => {}
            Plan::CrashInMove { .. } => {
                (0..self.scenario.all_nodes()).for_each(|at| self.inject(SimFault::crash(at), DOWN));
                self.apply_faults();
            }
            Plan::Prospect(_) => self.begin_to_measure(),
            Plan::Overload(overload) => self.disturb(overload),
            Plan::Flood(flood) => self.flood_step(flood),
            Plan::Surge(surge) => self.surge_step(surge),
            Plan::CrashAt { .. } => self.submit_everywhere(),
            Plan::StopCoordinator { .. } => {
                (self.tally.crossings, self.load.clients.is_three_phase) =
                    (0, self.scenario.has_three_phase());
                self.submit_everywhere();
                self.load.clients.is_three_phase = false;
            }
            Plan::CrashInPipeline(_) => self.fill_pipeline(),
            Plan::Stall(group) => {
                self.trace.event(self.queue.now_us(), 0, TraceEvent::Fault(format!("group {group} stalls")));
                self.inject(SimFault::Stall(group), STALLS_FOR);
            }
        }
    }

    /// Submits one transaction that spans all shards to every node of its coordinating group.
    fn submit_everywhere(&mut self) {
        let wall_ms = self.queue.wall_ms();
        let Some(transaction) = self.load.clients.spanning(wall_ms) else { return };
        self.record(&transaction);
        let (group, transaction) = (self.group_of(&transaction), IdentifiedTransaction::from(transaction));
        for at in self.nodes.hosts_of(group) {
            self.schedule_replica(500, at, group, ReplicaEvent::Submit(transaction.clone()));
        }
    }

    /// Counts a cross-group message that is about to reach a node, and triggers the planned crash if it is due.
    pub(crate) fn count_crossing(&mut self) {
        self.tally.crossings += u64::from(!self.progress.is_healed());
        if *self.scenario.inner_plan() == (Plan::StopCoordinator { message: self.tally.crossings })
            && self.queue.now_us() >= SUBMITTED_AFTER_UPGRADE
            && !self.progress.is_healed()
        {
            self.inject_traced(SimFault::Stall(GROUP), STALLS_FOR);
        }
        if let Plan::CrashAt { node, message } = *self.scenario.inner_plan()
            && self.tally.crossings == message
            && !self.progress.is_healed()
            && self.tally.crashes == 0
        {
            self.trace.event(self.queue.now_us(), node, TraceEvent::Fault("planned crash".into()));
            self.inject(SimFault::crash(node), DOWN);
            self.apply_faults();
        }
    }
}
