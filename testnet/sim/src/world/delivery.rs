//! Event delivery to a node and its replicas.

use super::{Delivery, NodeEvent, Packet, ReplicaEvent, World, WriterEvent};
use crate::checkers::{Promise, ensure};
use crate::faults::crash_points::Step;
use crate::host::ingress::Verified;
use crate::host::state_sync::STATE_SYNC;
use crate::report::trace::TraceEvent;
use std::sync::Arc;
use witan_replica::{Event, Origin, Source, Timer};
use witan_types::{Envelope, GroupId, IdentifiedTransaction};

/// Retry delay for a submission that is rejected after the heal, in microseconds.
const RESUBMIT_AFTER_US: u64 = 300_000;

impl World {
    /// Dispatches an event to a node. Disk operations continue while the process is paused; all other events are
    /// queued.
    pub(crate) fn deliver(&mut self, at: usize, event: NodeEvent) {
        match event {
            NodeEvent::Replica(_, ReplicaEvent::LogSynced)
            | NodeEvent::Disk(WriterEvent::LedgerWritten | WriterEvent::LedgerSynced)
                if self.exits_on_disk_fault(at) => {}
            NodeEvent::Disk(work) => self.ledger_writer_event(at, work),
            NodeEvent::Replica(group, ReplicaEvent::LogSynced) => self.log_synced(at, group),
            event if self.faults.is_paused(self.home(at)) => self.nodes.node(at).paused_events.push(event),
            // The replica would take the sender for connected, and no disconnect would follow.
            NodeEvent::Message(Packet { from, .. })
                if self.recoveries.absent.contains(&from)
                    && self
                        .nodes
                        .node(at)
                        .process
                        .as_ref()
                        .is_none_or(|it| !it.connections.contains_key(&from)) => {}
            NodeEvent::Signer(news) => self.on_signer_news(at, news),
            NodeEvent::Sync(event) => self.sync_event(at, event),
            NodeEvent::Message(packet) if packet.group == STATE_SYNC => self.sync_message(at, packet),
            NodeEvent::Replica(group, ReplicaEvent::Envelope(envelope)) => self.envelope(at, group, envelope),
            NodeEvent::Message(Packet { group, bytes, .. })
                if self.message_crash_point(at, group, &bytes, true) => {}
            NodeEvent::Message(packet) => self.message(at, packet),
            NodeEvent::Verified(size) => self.end_turn(at, size),
            NodeEvent::PeerChanged(peer) => self.peer_changed(at, peer),
            NodeEvent::Replica(group, event) => self.deliver_to_replica(at, group, event),
        }
    }

    fn deliver_to_replica(&mut self, at: usize, group: GroupId, event: ReplicaEvent) {
        match event {
            // Handled in `deliver`.
            ReplicaEvent::LogSynced | ReplicaEvent::Envelope(_) => {}
            ReplicaEvent::Timer { timer, setting } => self.timer(at, group, timer, setting),
            ReplicaEvent::Durable(seq) => {
                self.trace.event_in(self.queue.now_us(), at, group, TraceEvent::RecordsDurable(seq));
                self.step(at, group, Event::Durable(seq));
            }
            ReplicaEvent::BatchesDurable(number) => {
                self.trace.event_in(self.queue.now_us(), at, group, TraceEvent::BatchesDurable(number));
                self.step(at, group, Event::BatchesDurable(number));
            }
            ReplicaEvent::Written(seq) => {
                self.trace.event_in(self.queue.now_us(), at, group, TraceEvent::LedgerWritten(seq));
                self.step(at, group, Event::Written(seq));
                self.crash_point(at, Step::BlockTold);
            }
            ReplicaEvent::LedgerDurable(seq) => {
                self.trace.event_in(self.queue.now_us(), at, group, TraceEvent::LedgerDurable(seq));
                self.step(at, group, Event::LedgerDurable(seq));
                self.crash_point(at, Step::LedgerTold);
            }
            ReplicaEvent::RequestExpired(id) => {
                if self.nodes.is_outstanding(at, id) {
                    self.trace.event_in(self.queue.now_us(), at, group, TraceEvent::RequestFailed);
                    self.with_host(at, |host, now| host.on_request_failed(now, id));
                }
            }
            ReplicaEvent::Rejoin => {
                self.trace.event_in(
                    self.queue.now_us(),
                    at,
                    group,
                    TraceEvent::Fault("asks to rejoin".into()),
                );
                self.step(at, group, Event::Rejoin);
            }
            ReplicaEvent::Answer { id, cut, .. } if self.scenario.shape().is_some() => {
                self.on_scan(at, id, *cut)
            }
            ReplicaEvent::Answer { id, cut, clock_ms } => self.on_answer(at, id, *cut, clock_ms),
            ReplicaEvent::Reshard => self.reshard(at),
            ReplicaEvent::Rewinding { was_idle } => self.continue_rewind(at, group, was_idle),
            ReplicaEvent::Load(list) => self.begin_load(at, group, list),
            ReplicaEvent::LoadVerified { id, .. } => self.finish_load(at, group, id),
            ReplicaEvent::Forwarded(list) => drop(self.admit(at, group, Origin::Local, list)),
            ReplicaEvent::Submit(_) | ReplicaEvent::Rerouted(_) if self.crash_point(at, Step::Asked) => {}
            ReplicaEvent::Submit(transaction) => self.submit(at, group, transaction, false),
            ReplicaEvent::Rerouted(transaction) => self.submit(at, group, transaction, true),
        }
    }

    /// Delivers an envelope from another local group, unless it triggers this node's planned crash.
    fn envelope(&mut self, at: usize, group: GroupId, envelope: Arc<Envelope>) {
        let incarnation = self.nodes.node(at).incarnation;
        self.count_crossing();
        if self.nodes.node(at).incarnation == incarnation {
            let line = TraceEvent::Envelope(envelope.source(), envelope.contents.first);
            self.trace.event_in(self.queue.now_us(), at, group, line);
            self.step(at, group, Event::Envelope(envelope));
        }
    }

    pub(crate) fn step(&mut self, at: usize, group: GroupId, event: Event) {
        self.with_host(at, |host, now| host.step(now, group, event));
    }

    fn message(&mut self, at: usize, packet: Packet) {
        let line = TraceEvent::Message {
            from: packet.from,
            delivery: packet.delivery,
            bytes: Arc::clone(&packet.bytes),
        };
        self.trace.event_in(self.queue.now_us(), at, packet.group, line);
        self.tally.messages += 1;
        if !matches!(packet.delivery, Delivery::Response(id) if !self.nodes.is_outstanding(at, id)) {
            self.receive(at, packet);
        }
    }

    /// Delivers verified messages in order, unless the node crashes partway.
    pub(crate) fn deliver_verified(&mut self, at: usize, all: Vec<Verified>) {
        let incarnation = self.nodes.node(at).incarnation;
        for verified in all {
            if self.nodes.node(at).incarnation == incarnation {
                self.on_verified(at, verified);
            }
        }
    }

    fn on_verified(&mut self, at: usize, (Packet { from, group, delivery, .. }, result): Verified) {
        let Some(sender) = self.identities.id(from) else { return };
        let message = match result {
            Ok(message) => message,
            Err(why) => {
                let verdict = self.checks.accountability.rejected(at, self.home(from), &why);
                self.record_group_result(group, verdict);
                if let Delivery::Response(id) = delivery {
                    self.with_host(at, |host, now| host.on_request_failed(now, id));
                }
                return;
            }
        };
        // A cross-group envelope may trigger this node's planned crash.
        let incarnation = self.nodes.node(at).incarnation;
        if message.is_envelope() {
            self.count_crossing();
        }
        match delivery {
            _ if self.nodes.node(at).incarnation != incarnation => {}
            Delivery::OneWay => self.step(at, group, Event::Message(Source::Node(sender), message)),
            Delivery::Gossip => self.step(at, group, Event::Message(Source::Gossip(sender), message)),
            Delivery::Response(id) => {
                self.with_host(at, |host, now| host.on_response(now, id, message));
            }
            Delivery::Request(id) => {
                let responded =
                    self.with_host(at, |host, now| host.on_request(now, sender, (from, id), message));
                let verdict = ensure(Promise::Order, responded != Some(false), || {
                    format!("node {at} did not answer a request")
                });
                self.record_group_result(group, verdict);
            }
        }
    }

    fn timer(&mut self, at: usize, group: GroupId, timer: Timer, setting: u64) {
        let Some(process) = &mut self.nodes.node(at).process else { return };
        let key = (group, timer);
        if process.timers.get(&key) == Some(&setting) {
            process.timers.remove(&key);
            self.trace.event_in(self.queue.now_us(), at, group, TraceEvent::Timer(key.1.clone()));
            self.step(at, group, Event::Timer(key.1));
        }
    }

    fn submit(&mut self, at: usize, group: GroupId, transaction: IdentifiedTransaction, is_rerouted: bool) {
        let id = transaction.id();
        self.trace.event_in(self.queue.now_us(), at, group, TraceEvent::Client(id));
        if is_rerouted {
            self.admit(at, group, Origin::Local, vec![transaction.clone()]);
        } else {
            self.submit_as_client(at, group, vec![transaction.clone()]);
        }
        let waits = self.nodes.node(at).process.as_ref().is_some_and(|process| process.host.is_pending(&id));
        let liveness = self.checks.of(group).liveness.as_ref();
        // Retry if the transaction was not admitted, for example because the mempool is full.
        if !waits && liveness.is_some_and(|liveness| liveness.misses(at, &id)) {
            self.schedule_replica(RESUBMIT_AFTER_US, at, group, ReplicaEvent::Submit(transaction));
        }
    }
}
