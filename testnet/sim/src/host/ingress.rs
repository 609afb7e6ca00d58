//! The verification of a node's incoming messages. In runs with [`Overload`], they first wait in the real node's
//! queue, and each signature takes CPU time.

use super::node::Nodes;
use crate::scenario::Scenario;
use crate::scenario::plan::Plan;
use crate::workload::overload::Overload;
use crate::world::{Delivery, NodeEvent, Packet, World};
use witan_replica::host::inbound::{Inbound, InboundQueue, Kind, Size, Turn};
use witan_replica::{NoCache, Rejection, VerifiedMessage};
use witan_types::{NodeId, SignatureCounts};

/// A packet with the result of its verification.
pub(crate) type Verified = (Packet, Result<VerifiedMessage, Rejection>);

#[derive(Debug)]
struct Queued {
    sender: NodeId,
    packet: Packet,
    /// The group and the message, by which the queue recognizes a copy.
    frame: Vec<u8>,
}

impl Inbound for Queued {
    fn sender(&self) -> NodeId {
        self.sender
    }

    fn kind(&self) -> Kind<'_> {
        match self.packet.delivery {
            Delivery::OneWay => Kind::Frame(&self.frame),
            Delivery::Gossip | Delivery::Request(_) => Kind::Request(self.frame.len()),
            Delivery::Response(_) => Kind::Unbounded(self.frame.len()),
        }
    }
}

/// A process's queue, and its two verification threads.
#[derive(Debug, Default)]
pub(crate) struct Ingress {
    queue: InboundQueue<Queued>,
    small: Option<(Turn<Queued>, Vec<Verified>)>,
    large: Option<(Turn<Queued>, Vec<Verified>)>,
}

impl Ingress {
    /// The turn that a thread is working on, with its results.
    fn thread(&mut self, size: Size) -> &mut Option<(Turn<Queued>, Vec<Verified>)> {
        if size == Size::Small { &mut self.small } else { &mut self.large }
    }
}

impl Scenario {
    pub(crate) fn overload(&self) -> Option<Overload> {
        if let Plan::Overload(overload) = self.inner_plan() { Some(*overload) } else { None }
    }

    /// Whether nodes behave as release 0.1.1 did.
    pub(crate) fn is_unprotected(&self) -> bool {
        self.overload().is_some_and(|overload| overload.is_unprotected)
    }
}

impl Nodes {
    fn ingress(&mut self, at: usize) -> Option<&mut Ingress> {
        Some(&mut self.node(at).process.as_mut()?.ingress)
    }
}

impl World {
    /// Handles a message that has reached a node.
    pub(crate) fn receive(&mut self, at: usize, packet: Packet) {
        let Some(sender) = self.identities.id(packet.from) else { return };
        if self.scenario.overload().is_none() {
            let (verified, _) = self.verify(at, sender, packet);
            return self.deliver_verified(at, verified);
        }
        // A number of its own keeps the queue from dropping a copy.
        let tag = if self.scenario.is_unprotected() { self.queue.next_id() } else { packet.group.0.into() };
        let frame = [&tag.to_le_bytes()[..], &packet.bytes].concat();
        self.nodes.ingress(at).map(|ingress| ingress.queue.put(Queued { sender, packet, frame }));
        self.start_turns(at);
    }

    /// Gives each idle thread a turn, and schedules its end.
    fn start_turns(&mut self, at: usize) -> Option<()> {
        let overload = self.scenario.overload()?;
        for size in [Size::Small, Size::Large] {
            let ingress = self.nodes.ingress(at)?;
            if ingress.thread(size).is_some() || !ingress.queue.is_ready(size) {
                continue;
            }
            let (mut turn, mut results, mut signatures) = (ingress.queue.take(size), Vec::new(), 0);
            for Queued { sender, packet, .. } in std::mem::take(&mut turn.events) {
                let (verified, counts) = self.verify(at, sender, packet);
                results.extend(verified);
                signatures += if overload.is_unprotected { counts.presented } else { counts.verified };
            }
            *self.nodes.ingress(at)?.thread(size) = Some((turn, results));
            let cost_ns = signatures * overload.signature_ns;
            let takes = self.net.machines.occupy(self.queue.now_us(), self.home(at), cost_ns);
            self.schedule_node(takes, at, NodeEvent::Verified(size));
        }
        Some(())
    }

    /// Delivers the results of a thread's turn.
    pub(crate) fn end_turn(&mut self, at: usize, size: Size) {
        let Some(ingress) = self.nodes.ingress(at) else { return };
        let Some((turn, results)) = ingress.thread(size).take() else { return };
        ingress.queue.finish(&turn);
        self.deliver_verified(at, results);
        self.start_turns(at);
    }

    /// Verifies a packet if it is needed, after the messages that it releases. Also returns the signatures involved.
    fn verify(&mut self, at: usize, sender: NodeId, packet: Packet) -> (Vec<Verified>, SignatureCounts) {
        let is_triaged = packet.delivery == Delivery::OneWay && !self.scenario.is_unprotected();
        let process =
            self.nodes.node(at).process.as_ref().filter(|process| process.host.group(packet.group).is_some());
        let Some(verifier) = process.and_then(|process| process.verifiers.get(&packet.group)) else {
            return Default::default();
        };
        let (released, is_needed) = match is_triaged.then(|| verifier.triage(&sender, &packet.bytes)) {
            Some(triaged) => (triaged.released, triaged.is_needed),
            None => (Vec::new(), true),
        };
        let mut packets: Vec<Packet> =
            released.into_iter().map(|bytes| Packet { bytes: bytes.into(), ..packet.clone() }).collect();
        packets.extend(is_needed.then_some(packet));
        let before = verifier.signature_counts();
        let verify = |packet: Packet| {
            let result = verifier.verify(&NoCache, sender, &packet.bytes);
            (packet, result)
        };
        let (verified, mut counts) = (packets.into_iter().map(verify).collect(), verifier.signature_counts());
        counts.presented -= before.presented;
        counts.verified -= before.verified;
        self.plan.meter.work.signatures += counts.verified;
        (verified, counts)
    }
}
