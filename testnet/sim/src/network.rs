//! The simulated network: connections between nodes and message delivery.

use crate::faults::scripted::{Sent, micros};
use crate::report::trace::Line;
use crate::world::{How, Matter, Parcel, What, World};
use std::sync::Arc;
use witan_checks::faults::Line as BadLine;
use witan_replica::attack::Letter;
use witan_replica::{Event, Message, Outgoing, Recipient};
use witan_types::{GroupId, NodeId};

/// Request timeout, in microseconds.
const REQUEST_TIMEOUT: u64 = 3_000_000;
/// Percentage of gossip that is lost, even without faults.
const GOSSIP_LOSS: u64 = 20;

impl World {
    pub(crate) fn send(&mut self, at: usize, group: GroupId, outgoing: &Outgoing) {
        if self.is_honest(at) {
            let place = self.scenario.place_in(group, at);
            let verdict = self.hosted(at, group).write_ahead.sends(at, place, &outgoing.bytes);
            self.note_in(group, verdict);
        }
        let parcel = Parcel { from: at, group, how: How::OneWay, bytes: Arc::clone(&outgoing.bytes) };
        match outgoing.to {
            Recipient::Validators => {
                for to in (0..self.scenario.nodes).filter(|to| *to != at) {
                    if self.scenario.place_in(group, to).is_some() {
                        self.carry(to, parcel.clone());
                    }
                }
            }
            Recipient::Node(node) => {
                if let Some(to) = self.place_of(&node) {
                    self.carry(to, parcel);
                }
            }
        }
    }

    pub(crate) fn place_of(&self, node: &NodeId) -> Option<usize> {
        self.ids.iter().position(|id| id == node)
    }

    pub(crate) fn request(&mut self, at: usize, group: GroupId, node: NodeId, message: &Message) {
        let Some(to) = self.place_of(&node) else { return };
        let id = self.number();
        if let Some(replica) = &mut self.hosted(at, group).replica {
            replica.requests.insert(id, to);
        }
        let fails_after = if self.link(at, to).is_some() { REQUEST_TIMEOUT } else { 5_000 };
        self.after_within(fails_after, at, group, Matter::RequestExpired(id));
        self.carry(to, Parcel { from: at, group, how: How::Request(id), bytes: message.bytes() });
    }

    pub(crate) fn gossip(&mut self, at: usize, group: GroupId, message: &Message) {
        let parcel = Parcel { from: at, group, how: How::Gossip, bytes: message.bytes() };
        for to in 0..self.scenario.all_nodes() {
            if !self.random.chance(GOSSIP_LOSS) {
                self.carry(to, parcel.clone());
            }
        }
    }

    /// Sends a message, after any Byzantine rewriting and twin routing.
    pub(crate) fn carry(&mut self, to: usize, parcel: Parcel) {
        let Parcel { from, group, how, .. } = parcel;
        let goes_down = self.passes_message(from, group, &parcel.bytes, false);
        // A node that crashed partway through a broadcast sends nothing to the remaining peers.
        if goes_down || self.node(from).process.is_none() || self.pipeline.loses(to, &parcel.bytes) {
            return;
        }
        self.trace.bytes(&parcel.bytes);
        let Some(to) = self.attackers.twins().hearer(self.now_us, from, to, how) else { return };
        let letter = Letter { to, bytes: Arc::clone(&parcel.bytes) };
        let Some(says) = self.attackers.say((self.home(from), group), &letter, &mut self.random) else {
            return self.travel(to, 0, &parcel);
        };
        for said in says {
            self.trace.bytes(&said.bytes);
            let how = if said.unasked { How::OneWay } else { how };
            self.travel(to, said.after_us, &Parcel { from, group, how, bytes: said.bytes });
        }
    }

    /// Applies network faults and schedules delivery. Any message may be lost; one-way messages and gossip may also be
    /// duplicated.
    fn travel(&mut self, to: usize, after_us: u64, parcel: &Parcel) {
        let (sender, receiver) = (self.home(parcel.from), self.home(to));
        let is_cut = self.faults.is_cut(sender, receiver) || self.faults.is_stalled(parcel.group);
        if self.link(parcel.from, to).is_none() || is_cut {
            return;
        }
        let twice =
            matches!(parcel.how, How::OneWay | How::Gossip) && self.random.chance(self.faults.duplication());
        for _ in 0..=u64::from(twice) {
            if !self.random.chance(self.faults.loss()) {
                let late = self.random.below(self.faults.delay());
                let carried = self.machines.carry(self.now_us, (sender, receiver), parcel.bytes.len());
                let takes = self.random.within(self.pace.travel.clone()).saturating_add(late);
                let takes = takes.saturating_add(carried).saturating_add(after_us);
                match self.faults.staged.line(sender, receiver, &|at, group| self.leads(at, group)) {
                    Some(line) => self.travel_badly(to, takes, parcel, &line),
                    None => self.after_at(takes, to, What::Message(parcel.clone())),
                }
            }
        }
    }

    /// Schedules delivery over a link that a scenario file has degraded.
    fn travel_badly(&mut self, to: usize, takes_us: u64, parcel: &Parcel, line: &BadLine) {
        if self.random.chance(u64::from(line.loss_percent)) {
            return;
        }
        let twice = matches!(parcel.how, How::OneWay | How::Gossip)
            && self.random.chance(u64::from(line.duplicate_percent));
        for _ in 0..=u64::from(twice) {
            let sent = Sent {
                now_us: self.now_us,
                takes_us: takes_us.saturating_add(self.random.below(micros(line.jitter.0))),
                bytes: parcel.bytes.len(),
                overtaken: self.random.chance(u64::from(line.reorder_percent)),
            };
            let arrives = self.faults.staged.arrives((parcel.from, to), line, sent);
            self.after_at(arrives, to, What::Message(parcel.clone()));
        }
    }

    /// Returns the ID of the connection between two nodes, if it is up.
    fn link(&self, a: usize, b: usize) -> Option<u64> {
        let (a, b) = (self.home(a), self.home(b));
        self.links.get(&(a.min(b), a.max(b))).copied()
    }

    /// Opens and closes connections to match the processes and faults. A crash closes all of a node's connections, even
    /// if it restarts at once.
    pub(crate) fn follow_links(&mut self) {
        let nodes = self.scenario.all_nodes();
        for a in 0..nodes {
            for b in a + 1..nodes {
                let runs = |at: usize| self.nodes.get(at).is_some_and(|node| node.process.is_some());
                let wanted = runs(a) && runs(b) && !self.faults.is_disconnected(a, b);
                if wanted == self.links.contains_key(&(a, b)) {
                    continue;
                }
                if wanted {
                    let number = self.number();
                    self.links.insert((a, b), number);
                } else {
                    self.links.remove(&(a, b));
                }
                let second = |at: usize| self.attackers.twins().second(at);
                let twins = [second(a).map(|at| (at, b)), second(b).map(|at| (at, a))];
                for (at, peer) in [(a, b), (b, a)].into_iter().chain(twins.into_iter().flatten()) {
                    let heard = 10 * self.random.within(self.pace.hearing.clone());
                    self.after_at(heard, at, What::PeerChanged(peer));
                }
            }
        }
    }

    /// Notifies all groups of a node if its connection to `peer` has changed.
    pub(crate) fn peer_changed(&mut self, at: usize, peer: usize) {
        let (link, Some(id)) = (self.link(at, peer), self.ids.get(peer).copied()) else { return };
        let Some(process) = &mut self.node(at).process else { return };
        let known = process.told.get(&peer).copied();
        match link {
            Some(number) => process.told.insert(peer, number),
            None => process.told.remove(&peer),
        };
        if known.is_some() && known != link {
            self.trace.event(self.now_us, at, Line::PeerDown(peer));
            self.step_all(at, || Event::PeerDown(id));
        }
        if link.is_some() && known != link {
            self.trace.event(self.now_us, at, Line::PeerUp(peer));
            self.step_all(at, || Event::PeerUp(id));
        }
    }
}
