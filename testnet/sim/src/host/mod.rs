//! The simulated host: it starts a node's process, opens its replicas and performs their actions.

mod admission;
pub(crate) mod disk;
pub(crate) mod following;
pub(crate) mod hardware;
mod hosting;
pub(crate) mod ingress;
pub(crate) mod ledger_writer;
mod member;
pub(crate) mod node;
pub(crate) mod signer;
pub(crate) mod state_sync;

use crate::checkers::{CheckResult, Durability, Order, Promise, WriteAhead, ensure};
use crate::faults::crash_points::Step;
use crate::report::trace::TraceEvent;
use crate::scenario::{Disks, Relays};
use crate::world::{Delivery, Packet, ReplicaEvent, World};
use node::Process;
use std::sync::Arc;
use std::time::Duration;
use witan_ledger::{Directory, Store as _};
use witan_replica::host::{Action, Host, LogWrite};
use witan_replica::{Event, Identity, LedgerWrite, Notice, Now, Open, Relay, Timer, WriteSeq};
use witan_types::{Envelope, Epoch, GroupId, Seal, TxId};

/// Duration of a sync on a slow disk, in microseconds.
const SLOW_SYNC: std::ops::RangeInclusive<u64> = 20_000..=400_000;
/// Delay multiplier for a late envelope.
const LATE_ENVELOPE: u64 = 100;
/// The time that a node takes to open or close a replica, in microseconds.
const RESHARD_US: u64 = 5_000;

impl World {
    /// Starts a node's process from the state on its disks.
    pub(crate) fn start(&mut self, at: usize) {
        self.trace.event(self.queue.now_us(), at, TraceEvent::Start);
        let Some(id) = self.identities.id(at) else { return };
        let directory = match self.scenario.has_epochs() {
            true => {
                let root = self.nodes.hosted(at, GroupId::ROOT).disk.store.clone();
                Arc::new(Directory::read(&self.genesis, &root))
            }
            false => Arc::clone(&self.directory),
        };
        // A response may arrive after a restart or at the other twin, so each process has its own request IDs.
        let host = Host::new(id, directory, self.queue.next_id() << 32);
        let (verifiers, timers, connections, rewinds) = Default::default();
        self.nodes.node(at).process = Some(Process {
            started_us: self.queue.now_us(),
            host,
            verifiers,
            timers,
            connections,
            rewinds,
            sync: None,
            ingress: Default::default(),
            window: Default::default(),
            unverified: Default::default(),
        });
        let known = self.directory_of(at);
        if self.scenario.recovers() {
            self.select_groups(at, &known);
        }
        for group in self.groups_of(at).into_iter().filter(|it| known.groups().any(|(group, _)| group == *it))
        {
            self.open(at, group);
        }
        if self.scenario.reshards() {
            self.reshard(at);
        }
        if self.scenario.prunes() || self.scenario.recovers() {
            self.start_state_sync(at);
        }
        self.connect_signer(at);
    }

    /// Makes a node's replicas match its directory.
    pub(crate) fn reshard(&mut self, at: usize) {
        self.with_host(at, |host, now| host.retired().into_iter().for_each(|group| host.retire(now, group)));
        let recovers = self.scenario.recovers();
        let Some(Process { host, verifiers, timers, connections, .. }) = &mut self.nodes.node(at).process
        else {
            return;
        };
        verifiers.retain(|group, _| host.group(*group).is_some());
        timers.retain(|(group, _), _| host.group(*group).is_some());
        if recovers {
            return self.host_joined_groups(at);
        }
        let missing: Vec<GroupId> =
            host.directory().shards().filter(|it| host.group(*it).is_none()).collect();
        let peers: Vec<usize> = connections.keys().copied().collect();
        for group in missing {
            if self.directory.group(group).is_none() {
                // An attacker is ahead of all honest nodes, from which the checkers learn.
                return self.schedule_replica(RESHARD_US, at, GroupId::ROOT, ReplicaEvent::Reshard);
            }
            self.open(at, group);
            for peer in peers.iter().filter_map(|peer| self.identities.id(*peer)).collect::<Vec<_>>() {
                self.identify(at, group, peer);
                self.step(at, group, Event::PeerUp(peer));
            }
        }
    }

    /// Opens the node's replica of one group.
    fn open(&mut self, at: usize, group: GroupId) {
        let Some(id) = self.identities.id(at) else { return };
        let now = self.clocks(at);
        let (forgets, detects_loss) = (self.attackers.forgets(at), self.detects_lost_records(at));
        let hosted = self.nodes.hosted(at, group);
        if forgets {
            hosted.disk.lose_log();
        }
        let store = hosted.disk.store.clone();
        hosted.order = Order::starts(at, store.tip(), store.sealed_tip());
        let (records, batches) = (hosted.disk.records(), hosted.disk.batches());
        let stable = hosted.disk.stable;
        let lost = detects_loss.then(|| hosted.disk.lost_records()).flatten();
        assert!(
            lost.is_none() || hosted.disk.loses_log() || hosted.disk.is_erased,
            "node {at} reports lost records of group {group}, but its log is intact"
        );
        hosted.opened_unmarked = hosted.disk.is_erased && hosted.disk.marker().is_none();
        let epoch = store.block_header(store.sealed_tip()).map_or(Epoch(1), |header| header.epoch);
        let members = self.directory.epoch(group, epoch).map_or(0, |entry| entry.members.len());
        let base = self.checks.of(group).epochs.base(epoch).unwrap_or(0);
        let has_proposers = Durability::at_restart(at, &store, base, members);
        let credentials = self.credentials(at, group, lost);
        let open = Open {
            genesis: &self.genesis,
            group,
            identity: Identity { node: id, validator: None },
            store,
            records,
            stable,
            batches,
            mempool: self.scenario.mempool(),
            min_batch_bytes: self.scenario.min_batch_bytes(),
            seed: self.scenario.seed,
            scheme: self.scenario.scheme,
        };
        let (replica, verifier, effects) = match self.scenario.open_member(open, credentials, now) {
            Ok(opened) => opened,
            Err(error) => return self.record_group_result(group, Durability::cannot_restart(at, &error)),
        };
        self.record_group_result(group, has_proposers);
        if let Some(process) = &mut self.nodes.node(at).process {
            process.verifiers.insert(group, verifier);
        }
        self.with_host(at, |host, now| host.add_group(now, group, replica, effects));
        if self.scenario.has_epochs() {
            self.retarget_attacker(at, group);
            self.step(at, group, Event::Upgradable(self.scenario.upgradable()));
        }
    }

    /// Attackers and faulty disks skip lost-record detection, because their purpose is to vote without records.
    fn detects_lost_records(&self, at: usize) -> bool {
        self.attackers.is_honest(at) && self.scenario.disks.are_durable()
    }

    /// Gives a running node's host an input and performs its actions, stopping if the node crashes partway.
    pub(crate) fn with_host<T>(
        &mut self,
        at: usize,
        input: impl FnOnce(&mut Host<(usize, u64)>, Now) -> T,
    ) -> Option<T> {
        let (now, incarnation) = (self.clocks(at), self.nodes.node(at).incarnation);
        let host = &mut self.nodes.node(at).process.as_mut()?.host;
        let result = input(host, now);
        for (group, action) in host.take_actions() {
            if self.nodes.node(at).incarnation == incarnation {
                self.perform(at, group, action);
            }
        }
        Some(result)
    }

    fn perform(&mut self, at: usize, group: GroupId, action: Action<(usize, u64)>) {
        match action {
            Action::Store(log, writes) => self.store(at, group, log, writes),
            Action::Send(nodes, _, bytes) => self.send(at, group, &nodes, bytes),
            Action::Request(node, id, message) => self.request(at, group, node, id, &message),
            Action::Respond((to, id), message) => {
                let delivery = Delivery::Response(id);
                self.send_packet(to, Packet { from: at, group, delivery, bytes: message.bytes() });
            }
            Action::Relay(relay) => self.relay(at, relay),
            Action::Gossip(message) => self.gossip(at, group, &message),
            Action::SetTimer(timer, after) => self.set_timer(at, group, timer, after),
            Action::Notify(notice) => self.notify(at, group, &notice),
            Action::Verify(verifier) => {
                self.nodes
                    .node(at)
                    .process
                    .iter_mut()
                    .for_each(|it| drop(it.verifiers.insert(group, (*verifier).clone())));
                if self.scenario.has_epochs() && !self.attackers.is_honest(at) {
                    self.retarget_attacker(at, group);
                }
            }
            Action::Adopt(directory) => {
                self.nodes.adopt_in_state_sync(at, &directory);
                if self.scenario.reshards() || self.scenario.recovers() {
                    self.schedule_replica(RESHARD_US, at, group, ReplicaEvent::Reshard);
                }
            }
            Action::Rewind(height) => self.begin_rewind(at, group, Some(height)),
            Action::Discard => self.begin_rewind(at, group, None),
            Action::Forward(list) if self.scenario.recovers() => self.forward(group, list),
            // The node has yet to open a new shard.
            Action::Forward(list) => {
                list.into_iter().for_each(|tx| self.send_to_owner(tx, ReplicaEvent::Rerouted))
            }
            Action::Reported(report) => {
                self.trace.event(
                    self.queue.now_us(),
                    at,
                    TraceEvent::Fault(format!("group {group}: {report:?}")),
                );
                self.plan.epoch_faults.reports.insert((at, group), (report.epoch, report.view));
            }
            Action::Read(id, cut) => self.queue_answer(at, id, cut),
            Action::Sign(id, requests) => self.ask_signer(at, id, requests),
            Action::Unsupported(protocol) => self.on_unsupported(at, group, protocol),
        }
    }

    /// Queues the disk writes, unless the node crashes at a crash point first.
    fn store(&mut self, at: usize, group: GroupId, log: LogWrite, writes: Vec<(WriteSeq, LedgerWrite)>) {
        let steps = [
            (log.head.is_none(), Step::HeadToWrite),
            (log.batches.is_empty(), Step::BatchToWrite),
            (log.forget_batches.is_empty(), Step::ForgetToWrite),
            (log.records.is_empty(), Step::RecordsToWrite),
            (writes.is_empty(), Step::BlockToWrite),
        ];
        if steps.into_iter().any(|(is_none, step)| !is_none && self.crash_point(at, step)) {
            return;
        }
        if let Some(height) = log.signed_before {
            self.check_failed_screening(at, group, height);
        }
        for evidence in &log.evidence {
            let verdict = self.checks.accountability.accused(at, evidence, self.directory.epochs(group));
            self.record_group_result(group, verdict);
        }
        if self.attackers.is_honest(at) {
            self.tally.batches += log.batches.len() as u64;
        }
        for (number, bytes) in log.batches.iter().chain(&log.records) {
            self.trace.number(*number);
            self.trace.bytes(bytes);
        }
        if let (Disks::ReportEarly, Some((seq, _))) = (self.scenario.disks, log.records.last()) {
            self.schedule_replica(50, at, group, ReplicaEvent::Durable(*seq));
        }
        let disk = &mut self.nodes.hosted(at, group).disk;
        let stable = log.truncate.map(|truncation| truncation.stable);
        if self.scenario.has_epochs() {
            disk.write_head(log.head, stable);
        } else if let Some(head) = log.head {
            // Only an epoch change depends on when a head becomes durable, so other runs spend no sync on it.
            disk.store_head(*head, stable);
        }
        disk.write_batches(log.batches, log.forget_batches);
        disk.write_log(log.records, log.truncate);
        self.sync_log(at, group);
        self.write(at, group, writes);
    }

    /// Screening is the last defence, which only a backup without a signing marker needs, and only in the first epoch.
    fn check_failed_screening(&mut self, at: usize, group: GroupId, height: u64) {
        let is_first_epoch = self.checks.of(group).epochs.end_of_first().is_none_or(|last| height <= last);
        let is_expected = is_first_epoch && self.nodes.hosted(at, group).opened_unmarked;
        let promise = if self.scenario.has_epochs() { Promise::Epochs } else { Promise::NoPanic };
        let verdict = ensure(promise, is_expected, || {
            format!("node {at} passed the check for lost records, but failed screening at block {height}")
        });
        self.record_group_result(group, verdict);
    }

    /// Delivers a cross-group envelope to the listed nodes, and to the target group's local replica if there is one.
    fn relay(&mut self, at: usize, relay: Relay) {
        let Relay { to, envelope, nodes } = &relay;
        if self.faults.drops_envelopes(envelope.source(), *to) {
            return;
        }
        let key = (at, *to, envelope.source(), envelope.seal.outcome.height);
        if self.scenario.relays == Relays::OfferOnce && !self.plan.offered.insert(key) {
            return;
        }
        if !nodes.is_empty() {
            let packet = Packet { from: at, group: *to, delivery: Delivery::OneWay, bytes: relay.bytes() };
            self.send_to_all(nodes, &packet);
        }
        if self.nodes.hosts(at, *to) {
            self.relay_locally(at, *to, envelope);
        }
    }

    /// Delivers an envelope within a node, with random loss, duplication and reordering.
    fn relay_locally(&mut self, at: usize, to: GroupId, envelope: &Arc<Envelope>) {
        let times = match self.random.below(10) {
            0 => 0,
            1 => 2,
            _ => 1,
        };
        for _ in 0..times {
            let late = if self.random.chance(10) { LATE_ENVELOPE } else { 1 };
            let takes = self.random.within(self.net.delays.notification.clone()).saturating_mul(late);
            self.schedule_replica(takes, at, to, ReplicaEvent::Envelope(Arc::clone(envelope)));
        }
    }

    fn sync_log(&mut self, at: usize, group: GroupId) {
        if self.nodes.hosted(at, group).disk.start_log_sync() {
            self.plan.meter.work.log_syncs += 1;
            let takes = self.sync_time(at);
            self.schedule_replica(takes, at, group, ReplicaEvent::LogSynced);
        }
    }

    pub(crate) fn sync_time(&mut self, at: usize) -> u64 {
        let home = self.home(at);
        let slow = self.faults.has_slow_disk(home) || self.scenario.disks == Disks::ReportEarly;
        let takes = self.random.within(if slow { SLOW_SYNC } else { self.net.delays.sync.clone() });
        takes.saturating_add(self.faults.sync_delay(home))
    }

    pub(crate) fn log_synced(&mut self, at: usize, group: GroupId) {
        let content = self.nodes.hosted(at, group).disk.sync_content();
        if self.sync_crash_point(at, content, false) {
            return;
        }
        let directory = self.signed_directory();
        let World { nodes, random, .. } = self;
        let hosted = nodes.get_mut(at).and_then(|node| node.groups.get_mut(&group));
        let Some(hosted) = hosted else { return };
        let synced = hosted.disk.finish_log_sync(random);
        hosted.write_ahead.synced(&synced, &directory);
        if self.sync_crash_point(at, content, true) {
            return;
        }
        if let Some((number, _)) = synced.batches.last() {
            let delay = self.random.within(self.net.delays.notification.clone());
            self.schedule_replica(delay, at, group, ReplicaEvent::BatchesDurable(*number));
        }
        if let Some((seq, _)) = synced.records.last().filter(|_| self.scenario.disks != Disks::ReportEarly) {
            let delay = self.random.within(self.net.delays.notification.clone());
            self.schedule_replica(delay, at, group, ReplicaEvent::Durable(*seq));
        }
        self.sync_log(at, group);
    }

    fn write(&mut self, at: usize, group: GroupId, writes: Vec<(WriteSeq, LedgerWrite)>) {
        if self.attackers.is_honest(at) {
            writes.iter().for_each(|(seq, write)| self.check_write(at, group, *seq, write));
        }
        self.nodes.hosted(at, group).disk.queue_ledger_writes(writes);
        self.write_ledgers(at);
    }

    fn check_write(&mut self, at: usize, group: GroupId, seq: WriteSeq, write: &LedgerWrite) {
        let verdict = self.nodes.hosted(at, group).order.writes(seq);
        self.record_group_result(group, verdict);
        match write {
            LedgerWrite::Block(commit) if self.checks.is_dropped(&commit.outcome) => {
                let ascends = self.nodes.hosted(at, group).order.executes(commit.outcome.height);
                let agrees = self.checks.of(group).agreement.executed_dropped(at, &commit.outcome);
                self.record_group_result(group, agrees.and(ascends));
            }
            LedgerWrite::Block(commit) => {
                self.trace.bytes(commit.outcome.block_id.0.as_bytes());
                if self.scenario.has_epochs() {
                    self.check_epoch_block(at, commit);
                }
                if self.scenario.reads() {
                    self.load.reads.checker.executed(commit, |key| self.checks.ownership.serves(group, key));
                }
                let ascends = self.nodes.hosted(at, group).order.executes(commit.outcome.height);
                let agrees = self.checks.of(group).agreement.executed(at, &commit.outcome);
                self.record_group_result(group, agrees.and(ascends));
            }
            LedgerWrite::Seal(seal) => {
                self.trace.number(seal.outcome.height);
                let ascends = self.nodes.hosted(at, group).order.seals(seal.outcome.height);
                let valid = self.check_seal(at, seal);
                self.record_group_result(group, valid.and(ascends));
            }
        }
    }

    fn check_seal(&mut self, at: usize, seal: &Seal) -> CheckResult {
        if self.checks.is_dropped(&seal.outcome) {
            // Only a node that was absent during the recovery can bring such a seal back.
            return ensure(Promise::Durability, self.recoveries.had_stale_node, || {
                format!("node {at} sealed a block that a recovery dropped: {:?}", seal.outcome)
            });
        }
        let chain = self.checks.of(seal.outcome.group);
        chain.seals.sealed(at, seal, &chain.agreement)
    }

    fn set_timer(&mut self, at: usize, group: GroupId, timer: Timer, after: Duration) {
        let setting = self.queue.next_id();
        let us = u64::try_from(after.as_micros()).unwrap_or(u64::MAX);
        self.trace.number(us);
        if let Some(process) = &mut self.nodes.node(at).process {
            process.timers.insert((group, timer.clone()), setting);
        }
        self.schedule_replica(us, at, group, ReplicaEvent::Timer { timer, setting });
    }

    /// Feeds a client notification to the checkers. A commit notification acknowledges the block's transactions.
    fn notify(&mut self, at: usize, group: GroupId, notice: &Notice) {
        if matches!(notice, Notice::Committed(_)) {
            self.report_backlog(at, group);
        }
        if !self.attackers.is_honest(at) {
            return;
        }
        let recovers = self.scenario.recovers();
        let hosted = self.nodes.hosted(at, group);
        let durable = WriteAhead::check_notice(at, notice, &hosted.disk.store);
        let ascends = match notice {
            Notice::Committed(commit) => hosted.order.notifies_committed(commit.outcome.height),
            Notice::Sealed(sealed) => hosted.order.notifies_sealed(sealed.header.height),
            Notice::Expired(ids) if recovers => {
                self.recoveries.timeline.expired.extend(ids);
                Ok(())
            }
            Notice::Expired(ids) => ids.iter().try_for_each(|id| self.checks.recorder.report(*id, false)),
            Notice::Dropped(_) => Ok(()),
        };
        self.record_group_result(group, durable.and(ascends));
        if let Notice::Committed(commit) = notice
            && !self.checks.is_dropped(&commit.outcome)
        {
            self.trace.number(commit.outcome.height);
            // After a move, a transaction ends in another group than the one that it was made for.
            for liveness in self.checks.groups.values_mut().filter_map(|chain| chain.liveness.as_mut()) {
                commit.receipts.iter().for_each(|receipt| liveness.committed(at, &receipt.id));
            }
            let chain = self.checks.of(group);
            let once = chain.durability.acknowledge(commit);
            let executed: Vec<TxId> = commit.receipts.iter().map(|receipt| receipt.id).collect();
            let carried = commit.block.payload.transactions().count();
            let fair = chain.fairness.committed(commit.outcome.height, carried, &executed);
            self.record_group_result(group, once.and(fair));
            if recovers {
                return self.recoveries.timeline.acknowledged(self.queue.now_us(), &commit.outcome);
            }
            self.checks.locking.committed(commit);
            self.plan.overload.committed(commit);
            let was_accepted = self.plan.surge.committed(self.queue.now_us(), commit);
            self.record_group_result(group, was_accepted);
            let stalled = self.faults.stalled();
            self.plan.stall.committed(commit, stalled);
            for receipt in &commit.receipts {
                let issued = self.checks.conservation.issued;
                let verdict = self.checks.recorder.complete(self.queue.now_us(), issued, receipt);
                self.record_group_result(group, verdict);
            }
            self.meter_commit(at, commit);
            self.follow_up(commit);
        }
    }
}
