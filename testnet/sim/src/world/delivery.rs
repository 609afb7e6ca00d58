//! Event delivery to a node and its replicas.

use super::{Delivery, NodeEvent, Packet, ReplicaEvent, World, WriterEvent};
use crate::checkers::{Promise, ensure};
use crate::faults::crash_points::Step;
use crate::report::trace::TraceEvent;
use std::sync::Arc;
use witan_replica::{Event, NoCache, Source, Ticket, Timer, VerifiedMessage};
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
            event if self.faults.is_paused(self.home(at)) => self.node(at).paused_events.push(event),
            NodeEvent::Replica(group, ReplicaEvent::Envelope(envelope)) => self.envelope(at, group, envelope),
            NodeEvent::Message(Packet { group, bytes, .. })
                if self.message_crash_point(at, group, &bytes, true) => {}
            NodeEvent::Message(packet) => self.message(at, packet),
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
                self.trace.event_in(self.now_us, at, group, TraceEvent::RecordsDurable(seq));
                self.step(at, group, Event::Durable(seq));
            }
            ReplicaEvent::BatchesDurable(number) => {
                self.trace.event_in(self.now_us, at, group, TraceEvent::BatchesDurable(number));
                self.step(at, group, Event::BatchesDurable(number));
            }
            ReplicaEvent::Written(seq) => {
                self.trace.event_in(self.now_us, at, group, TraceEvent::LedgerWritten(seq));
                self.step(at, group, Event::Written(seq));
                self.crash_point(at, Step::BlockTold);
            }
            ReplicaEvent::LedgerDurable(seq) => {
                self.trace.event_in(self.now_us, at, group, TraceEvent::LedgerDurable(seq));
                self.step(at, group, Event::LedgerDurable(seq));
                self.crash_point(at, Step::LedgerTold);
            }
            ReplicaEvent::RequestExpired(id) => {
                let replica = self.hosted(at, group).replica.as_mut();
                let asked = replica.and_then(|replica| replica.requests.remove(&id));
                if let Some(peer) = asked.and_then(|peer| self.ids.get(peer).copied()) {
                    self.trace.event_in(self.now_us, at, group, TraceEvent::RequestFailed);
                    self.step(at, group, Event::RequestFailed(peer));
                }
            }
            ReplicaEvent::Load(list) => {
                let ticket = Ticket(self.next_id());
                self.step(at, group, Event::Submit(ticket, list));
            }
            ReplicaEvent::Submit(_) if self.crash_point(at, Step::Asked) => {}
            ReplicaEvent::Submit(transaction) => self.submit(at, group, transaction),
        }
    }

    /// Delivers an envelope from another local group, unless it triggers this node's planned crash.
    fn envelope(&mut self, at: usize, group: GroupId, envelope: Arc<Envelope>) {
        let incarnation = self.node(at).incarnation;
        self.count_crossing();
        if self.node(at).incarnation == incarnation {
            let line = TraceEvent::Envelope(envelope.source(), envelope.contents.first);
            self.trace.event_in(self.now_us, at, group, line);
            self.step(at, group, Event::Envelope(envelope));
        }
    }

    /// Steps one replica with an event and applies its effects.
    pub(crate) fn step(&mut self, at: usize, group: GroupId, event: Event) {
        let now = self.clocks(at);
        let Some(replica) = &mut self.hosted(at, group).replica else { return };
        let effects = replica.group.step(now, event);
        self.apply_effects(at, group, effects);
    }

    /// Steps every replica of a node with the same event.
    pub(crate) fn step_all(&mut self, at: usize, event: impl Fn() -> Event) {
        for group in self.groups_of(at) {
            self.step(at, group, event());
        }
    }

    fn message(&mut self, at: usize, packet: Packet) {
        let Packet { from, group, delivery, bytes } = packet;
        let line = TraceEvent::Message { from, delivery, bytes: Arc::clone(&bytes) };
        self.trace.event_in(self.now_us, at, group, line);
        self.messages += 1;
        let ticket = Ticket(self.next_id());
        let Some(sender) = self.ids.get(from).copied().filter(|_| self.hosts(at, group)) else { return };
        let Some(replica) = &mut self.hosted(at, group).replica else { return };
        let source = match delivery {
            Delivery::OneWay => Source::Node(sender),
            Delivery::Gossip => Source::Gossip(sender),
            Delivery::Request(id) => {
                replica.pending_replies.insert(ticket, (from, id));
                Source::Request(sender, ticket)
            }
            Delivery::Response(id) if replica.requests.remove(&id).is_some() => Source::Node(sender),
            Delivery::Response(_) => return,
        };
        match replica.verifier.verify(&NoCache, sender, &bytes) {
            Ok(message) => self.deliver_verified(at, group, source, message),
            Err(why) => {
                replica.pending_replies.remove(&ticket);
                let verdict = self.accountability.rejected(at, self.home(from), &why);
                self.record_group_result(group, verdict);
                // A rejected response counts as a failed request.
                if matches!(delivery, Delivery::Response(_)) {
                    self.step(at, group, Event::RequestFailed(sender));
                }
            }
        }
        let replica = self.hosted(at, group).replica.as_ref();
        let unanswered = replica.is_some_and(|replica| !replica.pending_replies.is_empty());
        self.record_group_result(
            group,
            ensure(Promise::Order, !unanswered, || format!("node {at} leaves a request open")),
        );
    }

    /// Delivers a verified message, unless it is a cross-group envelope that triggers this node's planned crash.
    fn deliver_verified(&mut self, at: usize, group: GroupId, source: Source, message: VerifiedMessage) {
        let incarnation = self.node(at).incarnation;
        if message.is_envelope() {
            self.count_crossing();
        }
        if self.node(at).incarnation == incarnation {
            self.step(at, group, Event::Message(source, message));
        }
    }

    fn timer(&mut self, at: usize, group: GroupId, timer: Timer, setting: u64) {
        let Some(replica) = &mut self.hosted(at, group).replica else { return };
        if replica.timers.get(&timer) != Some(&setting) {
            return;
        }
        replica.timers.remove(&timer);
        self.trace.event_in(self.now_us, at, group, TraceEvent::Timer(timer.clone()));
        self.step(at, group, Event::Timer(timer));
    }

    fn submit(&mut self, at: usize, group: GroupId, transaction: IdentifiedTransaction) {
        let id = transaction.id();
        self.trace.event_in(self.now_us, at, group, TraceEvent::Client(id));
        let ticket = Ticket(self.next_id());
        self.step(at, group, Event::Submit(ticket, vec![transaction.clone()]));
        let replica = self.hosted(at, group).replica.as_ref();
        let waits = replica.is_some_and(|replica| replica.group.is_pending(&id));
        let liveness = self.checkers(group).liveness.as_ref();
        // Retry if the transaction was not admitted, for example because the mempool is full.
        if !waits && liveness.is_some_and(|liveness| liveness.misses(at, &id)) {
            self.schedule_replica(RESUBMIT_AFTER_US, at, group, ReplicaEvent::Submit(transaction));
        }
    }
}
