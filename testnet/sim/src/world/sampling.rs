//! Periodic sampling, detection of the end of a run, and the final checks.

use super::{CHECK_INTERVAL_US, SimEvent, World};
use crate::checkers::{Bounds, Failure, NodeProgress, Promise};
use crate::host::node::Process;
use crate::report::Report;
use crate::scenario::plan::Plan;
use std::collections::BTreeSet;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::{Store, records};
use witan_replica::Now;
use witan_types::GroupId;

impl World {
    /// Returns a group's progress on each honest node, or `None` if one of them is down.
    fn progress_of(&self, group: GroupId) -> Option<Vec<NodeProgress>> {
        let standing = |at: usize| {
            let hosted = self.nodes.get(at)?.groups.get(&group)?;
            let replica = self.nodes.get(at)?.replica(group)?;
            let now = Now { tick: Tick(Duration::ZERO), wall_ms: 0 };
            let executed = replica.status(now).tip.height;
            let store = &hosted.disk.store;
            let (flushed, sealed) = (store.tip().unwrap_or(0), store.sealed_tip());
            Some(NodeProgress { executed, flushed, sealed })
        };
        self.honest().filter(|at| self.nodes.hosts(*at, group)).map(standing).collect()
    }

    /// Runs the periodic checks and, after the heal, tests for the end of the run.
    pub(crate) fn periodic_check(&mut self) {
        self.queue.schedule(CHECK_INTERVAL_US, SimEvent::PeriodicCheck);
        self.retry_leader_faults();
        self.count_leading_time();
        self.update_batch_delay();
        self.check_overload();
        let honest: Vec<usize> = self.honest().collect();
        for at in honest {
            for group in self.groups_of(at) {
                self.check_bounds(at, group);
            }
        }
        let now_us = self.queue.now_us();
        let in_time = self.checks.groups.values().try_for_each(|chain| chain.fairness.check_deadline(now_us));
        self.record_result(in_time);
        if self.progress.is_healed() {
            self.check_finished();
        }
    }

    fn check_bounds(&mut self, at: usize, group: GroupId) {
        let (now, mempool) = (self.clocks(at), self.scenario.mempool());
        let records = self.nodes.hosted(at, group).disk.log_length();
        let Some(Process { host, .. }) = &self.nodes.node(at).process else { return };
        let Some(replica) = host.group(group) else { return };
        let bounds = Bounds {
            node: at,
            mempool,
            records,
            requests: host.requests().filter(|(_, of)| *of == group).count(),
        };
        let status = replica.status(now);
        let verdict = bounds.check(&status);
        let chain = self.checks.of(group);
        chain.views = chain.views.max(status.consensus.map_or(0, |engine| engine.view));
        self.record_group_result(group, verdict);
        // Simulated operators never force a recovery.
        if let Some(other) = status.broken_channels.first() {
            let what = format!("node {at} reports that it has acted on a dropped block of group {other}");
            self.record_group_result(group, Err(Failure { promise: Promise::Serializability, what }));
        }
    }

    /// Ends the run when the liveness deadline passes, or when all groups are healthy at the same moment, which means
    /// that nothing is in flight in any of them.
    fn check_finished(&mut self) {
        let (mut recovered, mut late, mut recovered_groups) = (true, Vec::new(), Vec::new());
        let live = self.live_groups();
        for (group, chain) in self.checks.groups.iter().filter(|(group, _)| live.contains(group)) {
            let (Some(liveness), Some(standings)) = (&chain.liveness, self.progress_of(*group)) else {
                return;
            };
            let reached = liveness.is_reached(&standings) && self.open_transactions(*group).is_empty();
            recovered &= reached;
            recovered_groups.extend(reached.then_some(*group));
            let in_time = liveness.check_deadline(self.queue.now_us(), &standings);
            // Prefer to blame a group that never recovered.
            let reached = reached || self.progress.has_recovered(*group);
            late.extend(in_time.err().map(|broken| (reached, *group, broken)));
        }
        self.progress.note_recovered(recovered_groups);
        let configured = self.check_configuration();
        recovered &= configured.is_ok();
        if !late.is_empty() && late.iter().all(|(reached, ..)| *reached) {
            late.extend(configured.err().map(|broken| (false, GroupId::ROOT, broken)));
        }
        // If only open transactions keep a group from finishing, report orphan locks instead of a liveness failure.
        for (reached, group, broken) in &mut late {
            let open = self.open_transactions(*group);
            if !*reached && !open.is_empty() && self.is_live(*group) {
                let what =
                    format!("still pending or locked after the liveness deadline: {}", open.join(", "));
                *broken = Failure { promise: Promise::NoOrphans, what };
            }
        }
        late.sort_by_key(|(reached, ..)| *reached);
        if let Some((_, _, broken)) =
            late.first_mut().filter(|_| self.scenario.has_epochs() && !self.scenario.recovers())
        {
            broken.what += &self.describe_epochs();
        }
        self.progress.conclude(recovered, !late.is_empty());
        late.into_iter().for_each(|(_, group, broken)| self.record_group_result(group, Err(broken)));
    }

    fn is_live(&self, group: GroupId) -> bool {
        let liveness = self.checks.groups.get(&group).and_then(|chain| chain.liveness.as_ref());
        liveness
            .zip(self.progress_of(group))
            .is_some_and(|(liveness, standings)| liveness.is_reached(&standings))
    }

    /// Lists a group's open cross-shard transactions on honest nodes: pending, or prepared and undecided.
    fn open_transactions(&self, group: GroupId) -> Vec<String> {
        let mut open = BTreeSet::new();
        for at in self.honest() {
            let hosted = self.nodes.get(at).and_then(|node| node.groups.get(&group));
            let Some(hosted) = hosted.filter(|_| self.scenario.shards > 1 || self.scenario.reshards()) else {
                continue;
            };
            let found = records::open_transactions(&hosted.disk.store);
            open.extend(found.into_iter().map(|(id, state)| format!("{id} {state} on node {at}")));
        }
        open.into_iter().collect()
    }

    /// Runs the final checks: serializability, lock durations, and durability and conservation on honest disks.
    pub(crate) fn final_checks(&mut self) {
        if self.scenario.recovers() {
            self.audit_timeline();
            let endings = self.recoveries.timeline.endings().map(|endings| self.checks.endings = endings);
            self.record_result(endings);
            self.record_result(
                self.recoveries.timeline.check_atomicity(&self.genesis, &self.checks.ownership),
            );
            self.check_mirrors_at_rest();
        }
        let result = self.checks.recorder.check_history();
        self.record_result(result);
        if self.scenario.has_moves() {
            self.record_result(self.checks.ownership.at_rest(self.directory.slots()));
        }
        if self.scenario.has_contracts() {
            self.record_result(self.check_contracts_at_rest());
        }
        // Random faults can stall a group for longer than any timeout, so lock durations are bounded only here.
        if matches!(*self.scenario.inner_plan(), Plan::CrashAt { .. }) {
            let locked = self.checks.locking.within(self.genesis.parameters.prepare_timeout_ms);
            self.record_result(locked);
        }
        let honest: Vec<usize> = self.honest().collect();
        for at in honest {
            for group in self.groups_of(at) {
                // A node may close its replica before it has caught up.
                if self.directory.is_retired(group) {
                    continue;
                }
                let store = self.nodes.hosted(at, group).disk.store.clone();
                let durable = self.checks.of(group).durability.at_end(at, &store);
                self.record_group_result(group, durable);
            }
            self.check_conservation(at);
        }
    }

    /// Checks conservation over all shards, using this node's store for each, or else that of the first honest node
    /// that hosts it.
    pub(crate) fn check_conservation(&mut self, at: usize) {
        let of = |at: usize, group: GroupId| self.nodes.get(at)?.groups.get(&group);
        let anywhere = |group| self.honest().find_map(|other| of(other, group));
        let hosted = self.directory.shards().filter_map(|group| of(at, group).or_else(|| anywhere(group)));
        let stores: Vec<&dyn Store> = hosted.map(|hosted| &hosted.disk.store as &dyn Store).collect();
        let verdict = self.checks.conservation.on_disks(at, &stores);
        self.record_result(verdict);
    }

    /// Builds the run's report.
    pub(crate) fn report(self) -> Report {
        Report {
            seed: self.scenario.seed,
            nodes: self.scenario.nodes,
            engine: self.scenario.engine,
            shards: self.scenario.shards,
            group_engines: self.scenario.other_engines(),
            replay: self.scenario.to_string(),
            attackers: self.scenario.attackers(),
            accusations: self.checks.accountability.accusations(),
            blocks: self.checks.groups.values().map(|chain| chain.agreement.newest()).sum(),
            views: self.checks.groups.values().map(|chain| chain.views).sum(),
            transactions: self.checks.groups.values().map(|chain| chain.durability.count()).sum(),
            batches: self.tally.batches,
            messages: self.tally.messages,
            crossings: self.tally.crossings,
            changes: self.changes(),
            epochs: self.epoch_counts(),
            moves: self.move_counts(),
            recoveries: self.recoveries.counts,
            reads: self.load.reads.counts,
            contracts: self.checks.contracts.counts,
            three_phase: self.checks.endings.counts,
            signers: self.signers.counts,
            participant_locks: self.checks.locking.of_participants,
            unsupported: self.plan.unsupported.clone(),
            across: self.checks.recorder.across(),
            beside_stall: self.plan.stall.beside,
            snapshots: self.checks.recorder.snapshots_read,
            longest_lock_ms: self.checks.locking.longest_ms,
            crashes: self.tally.crashes,
            pruned_blocks: self.tally.pruned_blocks,
            state_syncs: self.tally.state_syncs,
            resumed_syncs: self.tally.resumed_syncs,
            rejected_parts: self.tally.rejected_parts,
            faults: self.faults.counts,
            virtual_ms: self.queue.now_us() / 1_000,
            well_after_ms: self.progress.recovery_ms(self.queue.now_us()),
            counts: self.plan.counts,
            places: self.plan.crash_points.places,
            crashed: self.plan.crash_points.crashed,
            trace: self.trace.hash(),
            violation: self.violation,
            course: self.plan.course,
            prediction: self.plan.prediction,
            work: self.plan.meter.measured,
            overload: self.plan.overload.report,
            surge: self.plan.surge.report,
        }
    }
}
