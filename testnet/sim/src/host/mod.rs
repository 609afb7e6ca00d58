//! The simulated host: it starts a node's process, opens its replicas and applies their effects in order.

pub(crate) mod disk;
pub(crate) mod hardware;
pub(crate) mod ledger_writer;
pub(crate) mod node;

use crate::checkers::{Order, WriteAhead};
#[cfg(feature = "planted-faults")]
use crate::engines::{open_with_fault, open_with_ledger_fault, open_with_replica_fault};
use crate::faults::crash_points::Step;
use crate::report::trace::TraceEvent;
use crate::scenario::{Disks, Relays};
use crate::world::{Delivery, Packet, ReplicaEvent, World};
use disk::SharedStore;
use node::{Process, Replica};
use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;
use std::time::Duration;
use witan_ledger::{LedgerError, Store as _};
use witan_replica::{
    Effects, Identity, LedgerWrite, Notice, Now, Open, Opened, Relay, Timer, Truncation, WriteSeq,
    open_group, open_group_screened,
};
use witan_types::{Envelope, GroupId, TxId, ValidatorIndex};

/// Duration of a sync on a slow disk, in microseconds.
const SLOW_SYNC: std::ops::RangeInclusive<u64> = 20_000..=400_000;
/// Delay multiplier for a late envelope.
const LATE_ENVELOPE: u64 = 100;

impl World {
    /// Starts a node's process from the state on its disks.
    pub(crate) fn start(&mut self, at: usize) {
        self.trace.event(self.now_us, at, TraceEvent::Start);
        self.node(at).process = Some(Process { started_us: self.now_us, connections: BTreeMap::new() });
        for group in self.groups_of(at) {
            self.open(at, group);
        }
    }

    /// Opens the node's replica of one group.
    fn open(&mut self, at: usize, group: GroupId) {
        let now = self.clocks(at);
        let home = self.home(at);
        let place = self.scenario.validator_index(group, home).map(ValidatorIndex);
        let validator = place.map(|place| (place, self.scenario.validator_key(home)));
        let Some(id) = self.ids.get(at).copied() else { return };
        let forgets = self.attackers.forgets(at);
        let hosted = self.hosted(at, group);
        if forgets {
            hosted.disk.lose_log();
        }
        let store = hosted.disk.store.clone();
        hosted.order = Order::starts(at, store.tip(), store.sealed_tip());
        let (records, batches) = (hosted.disk.records(), hosted.disk.batches());
        let stable = hosted.disk.stable;
        let open = Open {
            genesis: &self.genesis,
            group,
            identity: Identity { node: id, validator },
            store,
            records,
            stable,
            batches,
            mempool: self.scenario.mempool(),
            min_batch_bytes: self.scenario.min_batch_bytes(),
            seed: self.scenario.seed,
            scheme: self.scenario.scheme,
        };
        let (replica, verifier, effects) = match self.open_replica(at, open, now) {
            Ok(opened) => opened,
            Err(error) => panic!("node {at} cannot open group {group} from its disk: {error}"),
        };
        self.hosted(at, group).replica = Some(Replica::new(replica, verifier));
        self.apply_effects(at, group, effects);
    }

    fn open_replica(&self, at: usize, open: Open<'_, SharedStore>, now: Now) -> Result<Opened, LedgerError> {
        if self.scenario.is_slow_leader(open.identity.node) {
            return witan_replica::attack::open_slow_leader(open, now);
        }
        if let Some(size) = self.scenario.small_window() {
            return self.scenario.open_with_window(open, now, size);
        }
        #[cfg(feature = "planted-faults")]
        if let Some(fault) = self.scenario.rule_fault_of(open.group) {
            return open_with_fault(open, now, fault);
        }
        #[cfg(feature = "planted-faults")]
        if let Some(fault) = self.scenario.ledger_fault {
            return open_with_ledger_fault(open, now, fault);
        }
        #[cfg(feature = "planted-faults")]
        if let Some(fault) = self.scenario.replica_fault {
            return open_with_replica_fault(open, now, fault);
        }
        // Skip lost-record detection for attackers and faulty disks: their purpose is to vote without records.
        let detects_lost_records = self.is_honest(at) && self.scenario.disks.are_durable();
        if detects_lost_records { open_group_screened(open, now) } else { open_group(open, now) }
    }

    /// Applies a replica's effects in field order, stopping if the node crashes partway.
    pub(crate) fn apply_effects(&mut self, at: usize, group: GroupId, mut effects: Effects) {
        let incarnation = self.node(at).incarnation;
        self.queue_writes(at, group, &mut effects);
        if self.node(at).incarnation == incarnation {
            self.send_messages(at, group, &mut effects);
        }
        if self.node(at).incarnation == incarnation {
            self.apply_local_effects(at, group, effects);
        }
    }

    /// Queues the disk writes, unless the node crashes at a crash point first.
    fn queue_writes(&mut self, at: usize, group: GroupId, effects: &mut Effects) {
        let Effects { batches, forget_batches, persist, truncate, writes, .. } = effects;
        let steps = [
            (batches.is_empty(), Step::BatchToWrite),
            (forget_batches.is_empty(), Step::ForgetToWrite),
            (persist.is_empty(), Step::RecordsToWrite),
            (writes.is_empty(), Step::BlockToWrite),
        ];
        if steps.into_iter().any(|(is_none, step)| !is_none && self.crash_point(at, step)) {
            return;
        }
        self.write_batches(at, group, mem::take(batches), mem::take(forget_batches));
        self.persist(at, group, mem::take(persist), *truncate);
        self.write(at, group, mem::take(writes));
    }

    /// Sends the outgoing messages.
    fn send_messages(&mut self, at: usize, group: GroupId, effects: &mut Effects) {
        for outgoing in mem::take(&mut effects.send) {
            self.send(at, group, &outgoing);
        }
        for (node, message) in mem::take(&mut effects.requests) {
            self.request(at, group, node, &message);
        }
        for (ticket, message) in mem::take(&mut effects.replies) {
            let replica = self.hosted(at, group).replica.as_mut();
            let asked = replica.and_then(|replica| replica.pending_replies.remove(&ticket));
            if let Some((to, id)) = asked {
                let delivery = Delivery::Response(id);
                self.send_packet(to, Packet { from: at, group, delivery, bytes: message.bytes() });
            }
        }
        for relay in mem::take(&mut effects.relays) {
            self.relay(at, relay);
        }
        for message in mem::take(&mut effects.gossip) {
            self.gossip(at, group, &message);
        }
    }

    /// Applies the local effects: timers, admissions, notifications and equivocation reports.
    fn apply_local_effects(&mut self, at: usize, group: GroupId, effects: Effects) {
        for (timer, after) in effects.timers {
            self.set_timer(at, group, timer, after);
        }
        for (ticket, admissions) in effects.admissions {
            self.trace.number(ticket.0);
            admissions.iter().for_each(|admission| self.trace.admission(admission));
        }
        for notice in effects.notices {
            self.notify(at, group, &notice);
        }
        if let Some(height) = effects.signed_before {
            panic!(
                "node {at} reports lost records of group {group} because of block {height}, but its log is intact"
            );
        }
        for evidence in effects.accuse {
            let verdict = self.accountability.accused(at, &evidence);
            self.record_group_result(group, verdict);
        }
    }

    /// Delivers a cross-group envelope to the listed nodes, and to the target group's local replica if there is one.
    fn relay(&mut self, at: usize, relay: Relay) {
        let Relay { to, envelope, nodes } = &relay;
        if self.faults.drops_envelopes(envelope.source(), *to) {
            return;
        }
        let said = (at, *to, envelope.source(), envelope.seal.outcome.height);
        if self.scenario.relays == Relays::OfferOnce && !self.offered.insert(said) {
            return;
        }
        if !nodes.is_empty() {
            let packet = Packet { from: at, group: *to, delivery: Delivery::OneWay, bytes: relay.bytes() };
            let places: Vec<usize> = nodes.iter().filter_map(|node| self.index_of(node)).collect();
            places.into_iter().for_each(|place| self.send_packet(place, packet.clone()));
        }
        if self.hosts(at, *to) {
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
            let takes = self.random.within(self.delays.notification.clone()).saturating_mul(late);
            self.schedule_replica(takes, at, to, ReplicaEvent::Envelope(Arc::clone(envelope)));
        }
    }

    fn write_batches(
        &mut self,
        at: usize,
        group: GroupId,
        batches: Vec<(u64, Vec<u8>)>,
        forgotten: Vec<u64>,
    ) {
        if self.is_honest(at) {
            self.batches += batches.len() as u64;
        }
        for (number, batch) in &batches {
            self.trace.number(*number);
            self.trace.bytes(batch);
        }
        self.hosted(at, group).disk.write_batches(batches, forgotten);
    }

    fn persist(
        &mut self,
        at: usize,
        group: GroupId,
        records: Vec<(u64, Vec<u8>)>,
        truncate: Option<Truncation>,
    ) {
        for (seq, record) in &records {
            self.trace.number(*seq);
            self.trace.bytes(record);
        }
        let newest = records.last().map(|(seq, _)| *seq);
        self.hosted(at, group).disk.write_log(records, truncate);
        if let (Disks::ReportEarly, Some(seq)) = (self.scenario.disks, newest) {
            self.schedule_replica(50, at, group, ReplicaEvent::Durable(seq));
        }
        self.sync_log(at, group);
    }

    fn sync_log(&mut self, at: usize, group: GroupId) {
        if self.hosted(at, group).disk.start_log_sync() {
            let takes = self.sync_time(at);
            self.schedule_replica(takes, at, group, ReplicaEvent::LogSynced);
        }
    }

    pub(crate) fn sync_time(&mut self, at: usize) -> u64 {
        let home = self.home(at);
        let slow = self.faults.has_slow_disk(home) || self.scenario.disks == Disks::ReportEarly;
        let takes = self.random.within(if slow { SLOW_SYNC } else { self.delays.sync.clone() });
        takes.saturating_add(self.faults.sync_delay(home))
    }

    pub(crate) fn log_synced(&mut self, at: usize, group: GroupId) {
        let content = self.hosted(at, group).disk.sync_content();
        if self.sync_crash_point(at, content, false) {
            return;
        }
        let World { nodes, random, .. } = self;
        let hosted = nodes.get_mut(at).and_then(|node| node.groups.get_mut(&group));
        let Some(hosted) = hosted else { return };
        let synced = hosted.disk.finish_log_sync(random);
        hosted.write_ahead.synced(&synced);
        if self.sync_crash_point(at, content, true) {
            return;
        }
        if let Some((number, _)) = synced.batches.last() {
            let delay = self.random.within(self.delays.notification.clone());
            self.schedule_replica(delay, at, group, ReplicaEvent::BatchesDurable(*number));
        }
        if let Some((seq, _)) = synced.records.last().filter(|_| self.scenario.disks != Disks::ReportEarly) {
            let delay = self.random.within(self.delays.notification.clone());
            self.schedule_replica(delay, at, group, ReplicaEvent::Durable(*seq));
        }
        self.sync_log(at, group);
    }

    fn write(&mut self, at: usize, group: GroupId, writes: Vec<(WriteSeq, LedgerWrite)>) {
        if self.is_honest(at) {
            writes.iter().for_each(|(seq, write)| self.check_write(at, group, *seq, write));
        }
        let now = self.clocks(at).tick;
        self.node(at).stretch.wrote(group, now);
        self.hosted(at, group).disk.queue_ledger_writes(writes);
        self.write_ledgers(at);
    }

    fn check_write(&mut self, at: usize, group: GroupId, seq: WriteSeq, write: &LedgerWrite) {
        let verdict = self.hosted(at, group).order.writes(seq);
        self.record_group_result(group, verdict);
        match write {
            LedgerWrite::Block(commit) => {
                self.trace.bytes(commit.outcome.block_id.0.as_bytes());
                let ascends = self.hosted(at, group).order.executes(commit.outcome.height);
                let agrees = self.checkers(group).agreement.executed(at, &commit.outcome);
                self.record_group_result(group, agrees.and(ascends));
            }
            LedgerWrite::Seal(seal) => {
                self.trace.number(seal.outcome.height);
                let ascends = self.hosted(at, group).order.seals(seal.outcome.height);
                let chain = self.checkers(group);
                let valid = chain.seals.sealed(at, seal, &chain.agreement);
                self.record_group_result(group, valid.and(ascends));
            }
        }
    }

    fn set_timer(&mut self, at: usize, group: GroupId, timer: Timer, after: Duration) {
        let setting = self.next_id();
        let us = u64::try_from(after.as_micros()).unwrap_or(u64::MAX);
        self.trace.number(us);
        if let Some(replica) = &mut self.hosted(at, group).replica {
            replica.timers.insert(timer.clone(), setting);
        }
        self.schedule_replica(us, at, group, ReplicaEvent::Timer { timer, setting });
    }

    /// Feeds a client notification to the checkers. A commit notification acknowledges the block's transactions.
    fn notify(&mut self, at: usize, group: GroupId, notice: &Notice) {
        if !self.is_honest(at) {
            return;
        }
        let hosted = self.hosted(at, group);
        let durable = WriteAhead::check_notice(at, notice, &hosted.disk.store);
        let ascends = match notice {
            Notice::Committed(commit) => hosted.order.notifies_committed(commit.outcome.height),
            Notice::Sealed(sealed) => hosted.order.notifies_sealed(sealed.header.height),
            Notice::Expired(_) => Ok(()),
        };
        self.record_group_result(group, durable.and(ascends));
        if let Notice::Committed(commit) = notice {
            self.trace.number(commit.outcome.height);
            let chain = self.checkers(group);
            let once = chain.durability.acknowledge(commit);
            if let Some(liveness) = &mut chain.liveness {
                commit.receipts.iter().for_each(|receipt| liveness.committed(at, &receipt.id));
            }
            let executed: Vec<TxId> = commit.receipts.iter().map(|receipt| receipt.id).collect();
            let carried = commit.block.payload.transactions().count();
            let fair = chain.fairness.committed(commit.outcome.height, carried, &executed);
            self.record_group_result(group, once.and(fair));
            self.locking.committed(commit);
            let stalled = self.faults.stalled();
            self.stall.committed(commit, stalled);
            for receipt in &commit.receipts {
                let told = self.recorder.complete(self.now_us, self.conservation.issued, receipt);
                self.record_group_result(group, told);
            }
            self.meter_commit(at, commit);
        }
    }
}
