//! The phases of a run: client load, fault injection, and the heal that starts the liveness check.

use super::{AMNESIA_UPTIME_US, ReplicaEvent, SimEvent, World};
use crate::checkers::Liveness;
use crate::faults::crash_points::Crash;
use crate::faults::{SimFault, pruning};
use crate::report::trace::TraceEvent;
use crate::scenario::Scenario;
use crate::scenario::plan::Plan;
use crate::scenario::{Disks, Epochs, GROUP, LONG_LIFETIME_MS};
use crate::workload::contracts;
use crate::world::queue::EventQueue;
use witan_ledger::execute::groups_of;
use witan_types::action::THREE_PHASE_PROTOCOL;
use witan_types::{GroupId, IdentifiedTransaction, Key, SignedTransaction};

/// A run counts only if every shard decided this many blocks during the fault phase.
const MIN_BLOCKS: u64 = 50;
/// A run counts only if it injected this many kinds of fault.
const MIN_FAULT_KINDS: usize = 3;
/// A run with epochs counts only if its groups completed this many changes, on average, during the fault phase.
const MIN_EPOCH_CHANGES: u64 = 3;
/// A run with only failovers counts only if it had this many view changes.
const MIN_VIEW_CHANGES: u64 = 3;
/// A run with moves counts only if it completed this many during the fault phase.
const MIN_MOVES: u64 = 2;
/// Runs with epochs have more nodes and groups, so they divide the minimum number of blocks and the minimum length of
/// the fault phase by this.
const EPOCH_RUNS_SHORTER: u64 = 2;
/// Minimum length of the fault phase, in microseconds. It is extended until the run counts.
const MIN_FAULT_PHASE_US: u64 = 10_000_000;
/// Maximum length of the fault phase, in microseconds, even if the run does not count yet.
const MAX_FAULT_PHASE_US: u64 = 600_000_000;
/// Shorter maximum for runs whose disks violate durability, since the group may never progress; microseconds.
const MAX_MUTANT_FAULT_PHASE_US: u64 = 20_000_000;
/// The share of the transactions in a run with moves that use leases and bounded counters.
const LEASE_PERCENT: u64 = 30;
/// The share of the faults that come with a stalled group, and (`STALL_US`) its duration in microseconds.
const STALL_PERCENT: u64 = 30;
const STALL_US: std::ops::RangeInclusive<u64> = 2_000_000..=4_500_000;

impl EventQueue {
    /// A drawn transaction lifetime may be shorter than the time that a group needs to resume.
    fn schedule_probes(&mut self, scenario: &Scenario) {
        if scenario.shape().is_some() {
            let lifetime_ms = scenario.lifetime_ms(LONG_LIFETIME_MS);
            self.schedule((lifetime_ms + 2_000 * scenario.pace()) * 1_000, SimEvent::Probe);
        }
    }
}

impl World {
    /// Returns the group that admits a transaction: the owner of its first key, or the root group.
    pub(crate) fn group_of(&self, transaction: &SignedTransaction) -> GroupId {
        let owner = |key: &Key| self.directory.slots().owner(key);
        groups_of(&transaction.transaction, owner).next().unwrap_or(GROUP)
    }

    pub(crate) fn client_tick(&mut self) {
        if self.progress.is_healed() || (self.progress.is_settling() && self.scenario.recovers()) {
            return;
        }
        if let Plan::Prospect(prospect) = self.scenario.inner_plan() {
            return self.offer(prospect.offered);
        }
        // A cross-shard transaction holds its locks for many blocks, so a higher rate would only queue on the few keys.
        let pause = self.random.within(1..=2 * self.load.client_pause_us);
        self.queue.schedule(pause, SimEvent::ClientTick);
        let wall_ms = self.queue.wall_ms();
        // Like the choice of a workload, this draws nothing in other runs.
        self.load.clients.is_three_phase = self.scenario.has_three_phase()
            && self.directory.roster().protocol >= THREE_PHASE_PROTOCOL
            && self.random.chance(50);
        // Runs with contracts or moves have epochs too, and so reach the newest protocol version.
        let transaction = if self.scenario.has_contracts() && self.random.chance(contracts::PERCENT) {
            self.contract_transaction()
        } else if self.scenario.has_moves() && self.random.chance(LEASE_PERCENT) {
            // Their model takes the start of a TTL from the receipt, which a verdict does not wait for.
            self.load.clients.is_three_phase = false;
            self.load.clients.on_leases(&mut self.random, wall_ms)
        } else {
            self.load.clients.next(&mut self.random, wall_ms)
        };
        self.load.clients.is_three_phase = false;
        let Some(transaction) = transaction else { return };
        self.record(&transaction);
        let transaction = IdentifiedTransaction::from(transaction);
        self.submit_to_owner(transaction.clone());
        if self.scenario.has_moves() {
            self.resubmit_after(transaction);
        }
    }

    /// Submits a transaction to one or two hosts of its group.
    pub(crate) fn submit_to_owner(&mut self, transaction: IdentifiedTransaction) {
        self.send_to_owner(transaction, ReplicaEvent::Submit);
    }

    pub(crate) fn send_to_owner(
        &mut self,
        transaction: IdentifiedTransaction,
        event: fn(IdentifiedTransaction) -> ReplicaEvent,
    ) {
        let group = self.group_of(&transaction);
        let hosts = self.nodes.hosts_of(group);
        for _ in 0..=u64::from(self.random.chance(20)) {
            let Some(at) = hosts.get(self.random.index(hosts.len())).copied() else { return };
            self.schedule_replica(500, at, group, event(transaction.clone()));
        }
    }

    pub(crate) fn record(&mut self, transaction: &SignedTransaction) {
        if self.scenario.recovers() {
            let reads_all = self.load.clients.reads_all_balances(transaction);
            return self.recoveries.timeline.submitted(self.queue.now_us(), transaction, reads_all);
        }
        if self.scenario.reads() {
            self.load.reads.checker.submitted(transaction);
        }
        self.checks.model.submitted(transaction);
        if self.scenario.has_contracts() {
            self.checks.contracts.submitted(transaction);
        }
        self.checks.recorder.invoke(self.queue.now_us(), transaction);
        if self.load.clients.reads_all_balances(transaction) {
            self.checks.recorder.reads_all_balances(transaction.id());
        }
    }

    pub(crate) fn inject_random_fault(&mut self) {
        if self.scenario.recovers() {
            return self.inject_between_disasters();
        }
        let kinds = self.faults.counts.len();
        let divisor = if self.scenario.has_epochs() { EPOCH_RUNS_SHORTER } else { 1 };
        self.plan.counts = self.checks.lowest_height(&self.directory) >= MIN_BLOCKS / divisor
            && kinds >= MIN_FAULT_KINDS
            && !self.lacks_calls();
        if self.scenario.has_moves() {
            self.plan.counts &=
                self.move_counts().done >= MIN_MOVES && (!self.scenario.reshards() || self.has_resharded());
        } else if self.scenario.epochs() == Some(Epochs::Failover) {
            let shards = self.scenario.groups().filter(|it| self.scenario.engine_of(*it).has_views());
            let has_backups = shards.map(|it| self.genesis.members(it).len()).any(|members| members > 1);
            // A root group of two loses its quorum with either member.
            self.plan.counts &= !has_backups
                || self.scenario.nodes < 3
                || self.epoch_counts().view_changes >= MIN_VIEW_CHANGES;
        } else if self.scenario.has_epochs() {
            self.plan.counts &=
                self.epoch_counts().changes >= MIN_EPOCH_CHANGES * self.checks.groups.len() as u64;
        }
        if self.scenario.has_three_phase() {
            let counts = self.checks.endings.counts;
            self.plan.counts &= counts.precommits > 0 && counts.commit_verdicts + counts.abort_verdicts > 0;
        }
        let planted = !self.scenario.disks.are_durable();
        let most = if planted { MAX_MUTANT_FAULT_PHASE_US } else { MAX_FAULT_PHASE_US };
        let least =
            if self.scenario.prunes() { pruning::FAULT_PHASE_US } else { MIN_FAULT_PHASE_US / divisor };
        if self.queue.now_us() >= most
            || (self.plan.counts && self.queue.now_us() >= least + self.scenario.calm_us())
        {
            return if self.scenario.prunes() { self.settle() } else { self.heal() };
        }
        let pause = self.random.within(20_000..=900_000);
        self.queue.schedule(pause, SimEvent::InjectFault);
        self.draw_ledger_lag();
        self.draw_stall();
        self.inject_drawn_fault();
    }

    /// In a run with three-phase commit, may stall a group for long enough that the others appeal.
    fn draw_stall(&mut self) {
        if self.scenario.has_three_phase()
            && self.faults.stalled().is_none()
            && self.random.chance(STALL_PERCENT)
        {
            let (groups, duration_us) = (self.live_groups(), self.random.within(STALL_US));
            if let Some(group) = self.random.pick(&groups) {
                self.inject_traced(SimFault::Stall(group), duration_us);
            }
        }
    }

    pub(crate) fn inject_drawn_fault(&mut self) {
        let (kind, drawn) = SimFault::draw(&mut self.random, self.scenario.all_nodes());
        if !drawn.is_empty() {
            *self.faults.counts.entry(kind).or_default() += 1;
        }
        self.draw_signer_crash();
        drawn.into_iter().for_each(|(fault, duration_us)| self.inject_traced(fault, duration_us));
        self.apply_faults();
    }

    /// Ends all faults and starts the liveness check. Each honest node receives a new transaction per group, which all
    /// honest nodes must commit. Byzantine nodes keep attacking.
    pub(crate) fn heal(&mut self) {
        self.trace.event(self.queue.now_us(), 0, TraceEvent::Fault("all faults heal".into()));
        self.faults.end_all();
        self.apply_faults();
        self.progress.heal(self.queue.now_us());
        if self.scenario.has_operators() {
            self.require_change();
        }
        let max_timeout_ms = self.genesis.parameters.max_timeout_ms;
        for group in self.live_groups() {
            let (now_us, newest) = (self.queue.now_us(), self.checks.of(group).agreement.newest());
            let honest = self.honest().filter(|at| self.nodes.hosts(*at, group));
            let liveness = match self.scenario.shape() {
                None => Liveness::healed(now_us, newest, max_timeout_ms, honest),
                // No fault lasts long enough for a longer timeout, and the node's fixed timers outlast a shorter one.
                Some(shape) => {
                    let timeout_ms = max_timeout_ms.clamp(2_000 * shape.pace, 8_000 * shape.pace);
                    Liveness::healed(now_us, newest, timeout_ms, honest).without_idle_blocks()
                }
            };
            self.probe(group, liveness);
        }
        self.queue.schedule_probes(&self.scenario);
    }

    /// Gives each honest host of a group a new transaction, which `liveness` awaits.
    fn probe(&mut self, group: GroupId, mut liveness: Liveness) {
        let (honest, wall_ms) =
            (self.honest().filter(|at| self.nodes.hosts(*at, group)), self.queue.wall_ms());
        for (place, at) in honest.collect::<Vec<_>>().into_iter().enumerate() {
            // Crash enumeration studies specific transactions, so it adds no other cross-shard ones.
            let reads_all = place == 0
                && !matches!(
                    *self.scenario.inner_plan(),
                    Plan::CrashAt { .. } | Plan::CrashInPipeline(_) | Plan::StopCoordinator { .. }
                );
            let wanted = match self.scenario.recovers() {
                true => self.long_lived_owned_by(group, reads_all),
                false => self.load.clients.long_lived(&mut self.random, wall_ms, group, reads_all),
            };
            if let Some(transaction) = wanted {
                liveness.submitted(transaction.id());
                self.record(&transaction);
                self.schedule_replica(1_000, at, group, ReplicaEvent::Submit(transaction.into()));
            }
        }
        self.checks.of(group).liveness = Some(liveness);
    }

    /// Replaces the transactions that have expired. The deadline stays.
    pub(crate) fn renew_probes(&mut self) {
        for group in self.live_groups() {
            if let Some(liveness) = self.checks.of(group).liveness.take_if(|it| it.awaits_transactions()) {
                self.probe(group, liveness.without_transactions());
            }
        }
        self.queue.schedule_probes(&self.scenario);
    }

    /// Draws a transaction that ends in `group` under the current slot map, since its hosts may not host other shards.
    fn long_lived_owned_by(&mut self, group: GroupId, reads_all: bool) -> Option<SignedTransaction> {
        let wall_ms = self.queue.wall_ms();
        self.scenario.groups().find_map(|first_owner| {
            let drawn = self.load.clients.long_lived(&mut self.random, wall_ms, first_owner, reads_all)?;
            (self.group_of(&drawn) == group).then_some(drawn)
        })
    }

    /// Reconciles processes and connections with the active faults.
    pub(crate) fn apply_faults(&mut self) {
        for at in 0..self.nodes.len() {
            let home = self.home(at);
            let down = self.faults.is_down(home)
                || !self.attackers.is_active(at)
                || self.recoveries.absent.contains(&at);
            let runs = self.nodes.node(at).process.is_some();
            if down && runs {
                self.crash(at);
            } else if !down && !runs {
                self.start(at);
            }
            if !self.faults.is_paused(home) {
                for event in std::mem::take(&mut self.nodes.node(at).paused_events) {
                    self.schedule_node(0, at, event);
                }
            }
        }
        self.update_connections();
    }

    /// Crashes a node with all its groups.
    pub(crate) fn crash(&mut self, at: usize) {
        self.trace.event(self.queue.now_us(), at, TraceEvent::Crash);
        self.tally.crashes += 1;
        self.load.reads.cancel_reads(at);
        let lags = self.faults.has_ledger_lag(self.home(at));
        let planned = self.scenario.planned_crash().or(lags.then_some(Crash::Power));
        if self.scenario.has_signers()
            && planned.map_or_else(|| self.random.chance(50), |it| it == Crash::Power)
        {
            self.crash_signer(self.home(at));
        }
        let directory = self.signed_directory();
        let World { nodes, random, .. } = self;
        if let Some(node) = nodes.get_mut(at) {
            node.crash(planned, random, &directory);
        }
        for group in self.live_groups() {
            let is_member = |at: &usize| self.scenario.validator_index(group, *at).is_some();
            let mut members = (0..self.nodes.len()).filter(is_member).filter_map(|at| self.nodes.get(at));
            if members.all(|node| node.process.is_none()) {
                self.checks.locking.excuse(group, self.queue.wall_ms());
            }
        }
        // Shards persist at different moments, so with several the sum of balances is only meaningful at rest.
        let has_ledger = self.scenario.disks.of(self.home(at)) != Disks::LoseLedger;
        if self.scenario.shards == 1
            && !self.scenario.reshards()
            && self.attackers.is_honest(at)
            && has_ledger
        {
            self.check_conservation(at);
        }
    }

    /// Restarts an amnesia attacker at once. It loses its consensus log on startup.
    pub(crate) fn forget(&mut self, at: usize) {
        if !self.attackers.forgets(at) {
            return;
        }
        let stays = self.random.within(AMNESIA_UPTIME_US);
        self.queue.schedule(stays, SimEvent::Amnesia(at));
        if self.nodes.node(at).process.is_some() {
            self.crash(at);
            self.update_connections();
            self.start(at);
            self.update_connections();
        }
    }
}
