//! Outgoing messages of the replicas: framing and priorities.

use crate::chaos::injector::{Delivery, Injector};
use crate::wire;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_ledger::Directory;
use witan_p2p::{Network, Priority, ResponseToken, Topic};
use witan_replica::{Class, Message, Relay};
use witan_types::{GroupId, NodeId};

/// A non-blocking sender. A message that cannot be queued is dropped; replicas tolerate loss and retransmit as needed.
pub(crate) struct Outbound {
    /// The nodes of each group's members, in committee order.
    members: BTreeMap<GroupId, Vec<NodeId>>,
    network: Network,
    injector: Injector,
    /// The sync frames that wait for [`Outbound::release_sync`], by recipient.
    held: Option<BTreeMap<NodeId, Vec<Arc<[u8]>>>>,
}

impl Outbound {
    pub(crate) fn new(
        members: BTreeMap<GroupId, Vec<NodeId>>,
        network: Network,
        injector: Injector,
    ) -> Outbound {
        Outbound { members, network, injector, held: None }
    }

    /// Holds sync frames back, so that a peer gets the heartbeats of all groups in one packet.
    pub(super) fn hold_sync(&mut self) {
        self.held = Some(BTreeMap::new());
    }

    pub(super) fn release_sync(&mut self) {
        for (node, frames) in self.held.take().unwrap_or_default() {
            frames.into_iter().for_each(|frame| self.send_frame(node, Priority::Sync, frame));
        }
    }

    pub(super) fn adopt(&mut self, directory: &Arc<Directory>) {
        self.members = directory.groups().map(|(group, _)| (group, directory.nodes(group))).collect();
        self.injector.adopt(directory);
    }

    pub(super) fn network(&self) -> &Network {
        &self.network
    }

    /// Sends a one-way message to these nodes.
    pub(super) fn send(&mut self, group: GroupId, to: &[NodeId], class: Class, bytes: &Arc<[u8]>) {
        let priority = match class {
            Class::Consensus => Priority::Vote,
            Class::Transactions => Priority::Batch,
            Class::Sync => Priority::Sync,
        };
        let members = members_of(&self.members, group);
        let Some(deliveries) = self.injector.intercept(group, members, to, bytes) else {
            return self.send_to_all(to, priority, group, bytes);
        };
        for Delivery { to, bytes, delay } in deliveries {
            if delay.is_zero() {
                self.send_to_all(&[to], priority, group, &bytes);
            } else {
                self.network.send_later(to, priority, wire::frame(group, &bytes).into(), delay);
            }
        }
    }

    pub(super) fn request(&mut self, group: GroupId, to: NodeId, id: u64, message: &Message) {
        let bytes = self.injector.rewrite(group, members_of(&self.members, group), to, message.bytes());
        self.network.request(to, id, wire::frame(group, &bytes));
    }

    pub(super) fn respond(&mut self, group: GroupId, token: ResponseToken, message: &Message) {
        let bytes =
            self.injector.rewrite(group, members_of(&self.members, group), token.asker(), message.bytes());
        self.network.respond(token, wire::frame(group, &bytes));
    }

    /// Sends an envelope to the nodes that the relay names. Returns false if its channel is blocked, in which case the
    /// receiving group on this node must not get it either.
    pub(super) fn relay(&mut self, from: GroupId, relay: &Relay) -> bool {
        let is_open = !self.injector.blocks_channel(from, relay.to);
        if is_open && !relay.nodes.is_empty() {
            self.send_to_all(&relay.nodes, Priority::Sync, relay.to, &relay.bytes());
        }
        is_open
    }

    pub(super) fn gossip(&self, group: GroupId, message: &Message) {
        let topic = match message {
            Message::Transactions(_) => Topic::Transactions(group),
            _ => Topic::SealedHeaders(group),
        };
        self.network.publish(topic, wire::frame(group, &message.bytes()));
    }

    fn send_to_all(&mut self, nodes: &[NodeId], priority: Priority, group: GroupId, bytes: &[u8]) {
        let frame: Arc<[u8]> = wire::frame(group, bytes).into();
        for node in nodes {
            match self.held.as_mut().filter(|_| priority == Priority::Sync) {
                Some(held) => held.entry(*node).or_default().push(Arc::clone(&frame)),
                None => self.send_frame(*node, priority, Arc::clone(&frame)),
            }
        }
    }

    fn send_frame(&self, node: NodeId, priority: Priority, frame: Arc<[u8]>) {
        if !self.network.send(node, priority, frame) {
            tracing::trace!(%node, ?priority, "frame not sent");
        }
    }
}

fn members_of(members: &BTreeMap<GroupId, Vec<NodeId>>, group: GroupId) -> &[NodeId] {
    members.get(&group).map(Vec::as_slice).unwrap_or_default()
}
