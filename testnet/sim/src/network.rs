//! The simulated network: connections between nodes and message delivery.

use crate::faults::active::Sent;
use crate::report::trace::TraceEvent;
use crate::world::{Delivery, NodeEvent, Packet, ReplicaEvent, World};
use std::sync::Arc;
use witan_checks::faults::Line;
use witan_checks::micros;
use witan_replica::attack::Letter;
use witan_replica::{Event, Message};
use witan_types::{GroupId, NodeId};

/// Request timeout, in microseconds.
const REQUEST_TIMEOUT: u64 = 3_000_000;
/// Percentage of gossip that is lost, even without faults.
const GOSSIP_LOSS: u64 = 20;

impl World {
    pub(crate) fn send(&mut self, at: usize, group: GroupId, nodes: &[NodeId], bytes: Arc<[u8]>) {
        if let Some(id) = self.identities.id(at).filter(|_| {
            self.attackers.is_honest(at) && !self.recoveries.is_stale(&self.checks, at, group, &bytes)
        }) {
            if self.scenario.has_epochs() {
                self.check_epoch_send(at, group, &bytes);
            }
            let directory = self.signed_directory();
            let verdict = self.nodes.hosted(at, group).write_ahead.check_send((at, id), &bytes, &directory);
            self.record_group_result(group, verdict);
        }
        self.send_to_all(nodes, &Packet { from: at, group, delivery: Delivery::OneWay, bytes });
    }

    pub(crate) fn send_to_all(&mut self, nodes: &[NodeId], packet: &Packet) {
        for node in nodes {
            if let Some(to) = self.identities.index_of(node) {
                self.send_packet(to, packet.clone());
            }
        }
    }

    pub(crate) fn request(&mut self, at: usize, group: GroupId, node: NodeId, id: u64, message: &Message) {
        let Some(to) = self.identities.index_of(&node) else { return };
        let fails_after = if self.link(at, to).is_some() { REQUEST_TIMEOUT } else { 5_000 };
        self.schedule_replica(fails_after, at, group, ReplicaEvent::RequestExpired(id));
        self.send_packet(
            to,
            Packet { from: at, group, delivery: Delivery::Request(id), bytes: message.bytes() },
        );
    }

    pub(crate) fn gossip(&mut self, at: usize, group: GroupId, message: &Message) {
        let packet = Packet { from: at, group, delivery: Delivery::Gossip, bytes: message.bytes() };
        for to in 0..self.scenario.all_nodes() {
            if !self.random.chance(GOSSIP_LOSS) {
                self.send_packet(to, packet.clone());
            }
        }
    }

    /// Sends a message, after any Byzantine rewriting and twin routing.
    pub(crate) fn send_packet(&mut self, to: usize, packet: Packet) {
        let Packet { from, group, delivery, .. } = packet;
        let goes_down = self.message_crash_point(from, group, &packet.bytes, false);
        // A node that crashed partway through a broadcast sends nothing to the remaining peers.
        if goes_down
            || self.nodes.node(from).process.is_none()
            || self.plan.crash_points.loses(to, &packet.bytes)
        {
            return;
        }
        self.trace.bytes(&packet.bytes);
        self.plan.meter.work.messages += 1;
        let Some(to) = self.attackers.twins().route(self.queue.now_us(), from, to, delivery) else { return };
        let letter = Letter { to, bytes: Arc::clone(&packet.bytes) };
        let Some(says) = self.attackers.say((self.home(from), group), &letter, &mut self.random) else {
            return self.transmit(to, 0, &packet);
        };
        for said in says {
            self.trace.bytes(&said.bytes);
            let delivery = if said.unasked { Delivery::OneWay } else { delivery };
            self.transmit(to, said.after_us, &Packet { from, group, delivery, bytes: said.bytes });
        }
    }

    /// Applies network faults and schedules delivery. Any message may be lost; one-way messages and gossip may also be
    /// duplicated.
    pub(crate) fn transmit(&mut self, to: usize, after_us: u64, packet: &Packet) {
        let (sender, receiver) = (self.home(packet.from), self.home(to));
        let is_cut = self.faults.is_cut(sender, receiver) || self.faults.is_stalled(packet.group);
        if self.link(packet.from, to).is_none() || is_cut {
            return;
        }
        let twice = matches!(packet.delivery, Delivery::OneWay | Delivery::Gossip)
            && self.random.chance(self.faults.duplication());
        for _ in 0..=u64::from(twice) {
            if !self.random.chance(self.faults.loss()) {
                let late = self.random.below(self.faults.delay());
                let carried =
                    self.net.machines.carry(self.queue.now_us(), (sender, receiver), packet.bytes.len());
                let takes = self.random.within(self.net.delays.latency.clone()).saturating_add(late);
                let takes = takes.saturating_add(carried).saturating_add(after_us);
                match self.faults.line(sender, receiver, &|at, group| self.leads(at, group)) {
                    Some(line) => self.transmit_degraded(to, takes, packet, &line),
                    None => self.schedule_node(takes, to, NodeEvent::Message(packet.clone())),
                }
            }
        }
    }

    /// Schedules delivery over a link that a scenario file has degraded.
    fn transmit_degraded(&mut self, to: usize, takes_us: u64, packet: &Packet, line: &Line) {
        if self.random.chance(u64::from(line.loss_percent)) {
            return;
        }
        let twice = matches!(packet.delivery, Delivery::OneWay | Delivery::Gossip)
            && self.random.chance(u64::from(line.duplicate_percent));
        for _ in 0..=u64::from(twice) {
            let sent = Sent {
                now_us: self.queue.now_us(),
                takes_us: takes_us.saturating_add(self.random.below(micros(line.jitter.0))),
                bytes: packet.bytes.len(),
                reordered: self.random.chance(u64::from(line.reorder_percent)),
            };
            let arrives = self.faults.arrives((packet.from, to), line, sent);
            self.schedule_node(arrives, to, NodeEvent::Message(packet.clone()));
        }
    }

    /// Returns the ID of the connection between two nodes, if it is up.
    fn link(&self, a: usize, b: usize) -> Option<u64> {
        let (a, b) = (self.home(a), self.home(b));
        self.net.links.get(&(a.min(b), a.max(b))).copied()
    }

    /// Opens and closes connections to match the processes and faults. A crash closes all of a node's connections, even
    /// if it restarts at once.
    pub(crate) fn update_connections(&mut self) {
        let nodes = self.scenario.all_nodes();
        for a in 0..nodes {
            for b in a + 1..nodes {
                let runs = |at: usize| self.nodes.get(at).is_some_and(|node| node.process.is_some());
                let wanted = runs(a) && runs(b) && !self.faults.is_disconnected(a, b);
                if wanted == self.net.links.contains_key(&(a, b)) {
                    continue;
                }
                if wanted {
                    let number = self.queue.next_id();
                    self.net.links.insert((a, b), number);
                } else {
                    self.net.links.remove(&(a, b));
                }
                let twin_of = |at: usize| self.attackers.twins().twin_of(at);
                let twins = [twin_of(a).map(|at| (at, b)), twin_of(b).map(|at| (at, a))];
                for (at, peer) in [(a, b), (b, a)].into_iter().chain(twins.into_iter().flatten()) {
                    let delay = 10 * self.random.within(self.net.delays.notification.clone());
                    self.schedule_node(delay, at, NodeEvent::PeerChanged(peer));
                }
            }
        }
    }

    /// Notifies all groups of a node if its connection to `peer` has changed.
    pub(crate) fn peer_changed(&mut self, at: usize, peer: usize) {
        let (link, Some(id)) = (self.link(at, peer), self.identities.id(peer)) else { return };
        let Some(process) = &mut self.nodes.node(at).process else { return };
        let known = process.connections.get(&peer).copied();
        match link {
            Some(number) => process.connections.insert(peer, number),
            None => process.connections.remove(&peer),
        };
        if known.is_some() && known != link {
            self.trace.event(self.queue.now_us(), at, TraceEvent::PeerDown(peer));
            self.with_host(at, |host, now| host.step_all(now, || Event::PeerDown(id)));
        }
        if link.is_some() && known != link {
            self.trace.event(self.queue.now_us(), at, TraceEvent::PeerUp(peer));
            self.identify(at, GroupId::ROOT, id);
            self.with_host(at, |host, now| host.step_all(now, || Event::PeerUp(id)));
        }
    }
}
