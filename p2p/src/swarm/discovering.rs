//! Connects the swarm task to peer discovery: passes libp2p events to discovery, and discovered addresses to the
//! dialer.

use super::Driver;
use crate::address::{PeerAddress, node_of, peer_of};
use crate::behaviour::{KADEMLIA, protocol_name};
use libp2p::{PeerId, identify, kad};
use tokio::time::Instant;
use witan_types::NodeId;

impl Driver {
    pub(super) fn discover_members(&mut self) {
        let (Some(discovery), Some(kademlia)) =
            (&mut self.discovery, self.swarm.behaviour_mut().kademlia.as_mut())
        else {
            return;
        };
        let known = discovery.set_members(kademlia, &self.members);
        let validators = &self.members.validators;
        self.dialer.retain_discovered(|node| peer_of(node).is_some_and(|peer| validators.contains(&peer)));
        known.into_iter().for_each(|address| self.dial_discovered(address));
    }

    fn dial_discovered(&mut self, address: PeerAddress) {
        let is_connected = self.peers.contains_key(&address.node);
        self.dialer.discover(address, is_connected, Instant::now());
    }

    pub(super) fn discover_through(&mut self, node: NodeId, info: &identify::Info) {
        let (Some(discovery), Some(kademlia)) =
            (&mut self.discovery, self.swarm.behaviour_mut().kademlia.as_mut())
        else {
            return;
        };
        let name = protocol_name(self.chain, KADEMLIA);
        let peer = self.peers.get(&node).filter(|_| info.protocols.iter().any(|it| it.as_ref() == name));
        let Some((id, connection)) = peer.and_then(|peer| Some((peer.id, peer.connections.back()?))) else {
            return;
        };
        // A non-validator that dialed this node is not trusted. It is not added to the routing table, and its report of
        // this node's address is ignored.
        if self.members.validators.contains(&id) || (!connection.inbound && self.members.lists(&id)) {
            discovery.on_identified(kademlia, (id, connection.address), &info.observed_addr);
        }
    }

    pub(super) fn forget_neighbour(&mut self, peer: &PeerId) {
        if let (Some(discovery), Some(kademlia)) =
            (&mut self.discovery, self.swarm.behaviour_mut().kademlia.as_mut())
        {
            discovery.on_disconnected(kademlia, peer);
        }
    }

    pub(super) fn look_up_validators(&mut self, now: Instant) {
        if let (Some(discovery), Some(kademlia)) =
            (&mut self.discovery, self.swarm.behaviour_mut().kademlia.as_mut())
        {
            discovery.on_time(kademlia, now, |node| self.peers.contains_key(node));
        }
    }

    pub(super) fn on_kademlia(&mut self, event: kad::Event) {
        let (Some(discovery), Some(kademlia)) =
            (&mut self.discovery, self.swarm.behaviour_mut().kademlia.as_mut())
        else {
            return;
        };
        let is_local = |id: &PeerId| {
            let peer = node_of(id).and_then(|node| self.peers.get(&node));
            peer.is_some_and(|peer| {
                peer.connections.iter().any(|it| it.address.ip().to_canonical().is_loopback())
            })
        };
        if let Some(address) = discovery.on_event(kademlia, event, is_local) {
            self.dial_discovered(address);
        }
    }
}
