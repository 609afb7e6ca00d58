//! Runs with recoveries.
//!
//! Spells of random faults and configuration changes alternate with disasters. After each disaster, the operators follow
//! the production planner until every group runs again. The network then settles, and the usual liveness check follows.

mod backups;
mod branches;
mod describe;
mod disasters;
mod hidden_loss;
mod operator;
mod owners;
mod survey;

use crate::checkers::timeline::Timeline;
use crate::checkers::{CheckResult, Promise, Versions, ensure};
use crate::random::Random;
use crate::report::RecoveryCounts;
use crate::scenario::Scenario;
use crate::world::queue::EventQueue;
use crate::world::{Checks, SimEvent, World};
use backups::Backup;
use operator::Outage;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;
use witan_ledger::Directory;
use witan_ledger::shards::ShardStage;
use witan_replica::message::split_epoch;
use witan_types::{GroupId, Height, SecretKey};

/// The interval at which operators and owners act, in microseconds.
const TICK_US: u64 = 200_000;
/// The time before the first disaster, and (`SPELL_US`) between two, in microseconds. The last spell is shorter.
const FIRST_SPELL_US: RangeInclusive<u64> = 2_500_000..=7_000_000;
const SPELL_US: RangeInclusive<u64> = 0..=3_000_000;
/// The extension of the first spell with pruning, which starts after one transaction lifetime; microseconds.
const PRUNING_SPELL_US: u64 = 6_000_000;
/// The interval between random faults, in microseconds.
const FAULT_PAUSE_US: RangeInclusive<u64> = 100_000..=2_000_000;
/// The number of disasters in a run, not counting those that needed no recovery.
const DISASTERS: u64 = 2;
/// The time allowed from the end of one recovery to the next or to the heal, in microseconds. It covers a state sync
/// whose first attempt times out.
const PATIENCE_US: u64 = 90_000_000;
/// In one seed in this many, operators recover an old backup without raising its protocol version.
const KEEPS_PROTOCOL: u64 = 17;

#[derive(Debug, Default)]
enum Phase {
    Running {
        until_us: u64,
    },
    /// A disaster follows the next block of `target`, or has been scheduled.
    Due {
        target: Option<GroupId>,
    },
    Outage(Box<Outage>),
    /// The faults have ended.
    #[default]
    Settling,
}

/// The state of a run with recoveries.
#[derive(Debug, Default)]
pub(crate) struct Recoveries {
    phase: Phase,
    deadline_us: u64,
    /// The number of outages that recoveries have ended.
    outages: u64,
    pub(crate) counts: RecoveryCounts,
    /// The validator keys that each node holds.
    pub(crate) keys: Vec<Vec<SecretKey>>,
    /// The nodes that stay down until the recovery is over.
    pub(crate) absent: BTreeSet<usize>,
    /// The nodes that operators have set to follow all shards, because some shard had no host left.
    pub(crate) full_hosts: BTreeSet<usize>,
    /// The nodes that missed a recovery with their data intact, until they have caught up.
    pub(crate) stale: BTreeSet<usize>,
    pub(crate) had_stale_node: bool,
    /// The nodes whose signing markers have been lost or out of reach.
    unwitnessed: BTreeSet<usize>,
    backups: Vec<Backup>,
    /// The times of the backups to which the network went back.
    restored_us: Vec<u64>,
    pub(crate) timeline: Timeline,
    versions: Versions,
    /// See `World::signed_directory`.
    imposed_directory: Option<Arc<Directory>>,
    /// The main events, with their times.
    story: Vec<(u64, String)>,
}

impl Recoveries {
    pub(crate) fn new(scenario: &Scenario) -> Recoveries {
        let keys = (0..scenario.all_nodes()).map(|at| vec![scenario.validator_key(at)]).collect();
        Recoveries { keys, deadline_us: PATIENCE_US, ..Recoveries::default() }
    }

    pub(crate) fn is_recovering(&self) -> bool {
        matches!(self.phase, Phase::Outage(_))
    }

    pub(crate) fn begin_recoveries(
        &mut self,
        scenario: &Scenario,
        queue: &mut EventQueue,
        random: &mut Random,
    ) {
        let until_us = random.within(FIRST_SPELL_US) + u64::from(scenario.prunes()) * PRUNING_SPELL_US;
        self.phase = Phase::Running { until_us };
        queue.schedule(TICK_US, SimEvent::RecoveryTick);
    }

    /// Whether a message belongs to an epoch that a recovery ended while its sender was absent.
    pub(crate) fn is_stale(&self, checks: &Checks, at: usize, group: GroupId, bytes: &[u8]) -> bool {
        let chain = checks.groups.get(&group).filter(|_| self.stale.contains(&at));
        chain.is_some_and(|it| it.epochs.is_dropped(split_epoch(bytes).0, Height::MAX))
    }
}

impl Scenario {
    /// Whether every recovery must start a generation.
    fn uses_generations(&self) -> bool {
        !self.seed.is_multiple_of(KEEPS_PROTOCOL)
    }
}

impl World {
    /// Returns the nodes that no disaster keeps away.
    pub(crate) fn present(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|at| !self.recoveries.absent.contains(at)).collect()
    }

    /// Returns the nodes that serve a group as members.
    fn serving(&self, group: GroupId) -> Vec<usize> {
        self.directory.serving_nodes(group).iter().filter_map(|node| self.identities.index_of(node)).collect()
    }

    /// Operators must know which nodes are lost for good, so random faults pause while they plan.
    pub(crate) fn inject_between_disasters(&mut self) {
        let pause = self.random.within(FAULT_PAUSE_US);
        self.queue.schedule(pause, SimEvent::InjectFault);
        if matches!(self.recoveries.phase, Phase::Running { .. }) {
            self.inject_drawn_fault();
        }
    }

    pub(crate) fn recovery_tick(&mut self) {
        self.queue.schedule(TICK_US, SimEvent::RecoveryTick);
        if !self.recoveries.is_recovering() {
            self.tend_nodes();
        }
        if self.progress.is_healed() {
            return;
        }
        if self.paced_us() > self.recoveries.deadline_us {
            let verdict = ensure(Promise::Liveness, !self.recoveries.is_recovering(), || {
                "the recovery has stalled".into()
            })
            .and(self.check_at_rest())
            .and(ensure(Promise::Liveness, false, || "no recovery has happened in time".into()));
            self.progress.finish();
            return self.record_result(verdict);
        }
        self.recoveries.phase = match std::mem::take(&mut self.recoveries.phase) {
            Phase::Outage(outage) => self.continue_outage(outage),
            scheduled @ Phase::Due { target: None } => scheduled,
            _ if self.has_aftershock() => {
                self.note("an epoch has started without a quorum of surviving members".into());
                self.faults.end_all();
                self.apply_faults();
                Phase::Outage(Box::new(self.new_outage()))
            }
            Phase::Running { until_us } => self.continue_spell(until_us),
            Phase::Due { target: Some(group) } if self.directory.is_retired(group) => {
                Phase::Running { until_us: 0 }
            }
            Phase::Settling if self.check_at_rest().is_ok() => {
                self.plan.counts = true;
                self.heal();
                Phase::Settling
            }
            waiting => waiting,
        };
    }

    fn continue_spell(&mut self, until_us: u64) -> Phase {
        let is_last = self.recoveries.outages >= DISASTERS;
        if !is_last && self.random.chance(50) {
            self.take_backup();
        }
        if self.scenario.shape().is_some()
            && self.recoveries.outages == 0
            && self.recoveries.absent.is_empty()
            && self.recoveries.stale.is_empty()
            && let Some(outage) = self.strike_unseen()
        {
            return Phase::Outage(Box::new(outage));
        }
        let is_early = self.paced_us() < until_us || self.lacks_calls() || self.lacks_drains();
        if is_early || !self.recoveries.stale.is_empty() {
            Phase::Running { until_us }
        } else if is_last {
            self.note("the faults end".into());
            self.progress.settle();
            self.faults.end_all();
            self.apply_faults();
            Phase::Settling
        } else {
            let groups = self.live_groups();
            Phase::Due { target: self.random.pick(&groups) }
        }
    }

    fn continue_outage(&mut self, mut outage: Box<Outage>) -> Phase {
        match self.operate(&mut outage) {
            Ok(true) => {
                self.note("every group runs".into());
                self.record_result(self.recoveries.timeline.check_causality());
                if outage.has_recovered {
                    self.recoveries.outages += 1;
                    // Later outages get no more time, so that a run ends even if they never stop.
                    if self.recoveries.outages <= DISASTERS {
                        self.recoveries.deadline_us = self.paced_us() + PATIENCE_US;
                    }
                }
                self.drop_plan();
                let divisor = if self.recoveries.outages < DISASTERS { 1 } else { 3 };
                Phase::Running { until_us: self.paced_us() + self.random.within(SPELL_US) / divisor }
            }
            verdict => {
                self.record_result(verdict.map(drop));
                Phase::Outage(outage)
            }
        }
    }

    /// Whether a change has seated so many members whose disks a disaster took that its group needs a recovery too.
    fn has_aftershock(&self) -> bool {
        self.live_groups().into_iter().any(|group| {
            let Some(record) = self.directory.record(group) else { return false };
            let terms = self.directory.seated(&record.terms);
            let intact = terms.seats().filter(|(member, log)| {
                let disk = self
                    .identities
                    .index_of(&member.validator.node)
                    .and_then(|at| self.nodes.disk(at, group));
                disk.is_none_or(|disk| !disk.has_lost(*log))
            });
            // A primary-backup shard cannot fail over before its first block.
            let needs_all = terms.record.engine.has_views()
                && self.checks.groups.get(&group).is_some_and(|chain| chain.agreement.newest() == 0);
            intact.count() < if needs_all { terms.logs.len() } else { self.survivors_needed(group) }
        })
    }

    /// Checks that all changes are complete, and that all nodes have caught up.
    fn check_at_rest(&self) -> CheckResult {
        let lagging = self.lagging_replica();
        ensure(Promise::Liveness, lagging.is_none(), || {
            format!("node and group {lagging:?} have not caught up")
        })?;
        let pending =
            self.load.operators.planned.as_ref().filter(|change| change.version > self.changes() + 1);
        ensure(Promise::Configuration, pending.is_none(), || format!("{pending:?} has not committed"))?;
        let changing = self.directory.shard_records().find(|it| match it.stage {
            ShardStage::Active | ShardStage::Retired => false,
            ShardStage::Draining => self.directory.slots().slots_of(it.group).iter().next().is_none(),
            _ => true,
        });
        ensure(Promise::Liveness, changing.is_none(), || format!("a shard is stuck: {changing:?}"))?;
        self.check_epochs_settled()
    }
}
