//! `witan-p2p`.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::mpsc::Receiver;
use witan_p2p::{
    Limits, Misbehaviour, Network, NetworkConfig, NetworkError, NetworkEvent, PeerAddress, PeerInfo,
    Priority, ResponseToken, Topic, node_id, start,
};
use witan_types::{ChainId, GroupId, NodeId};

built!(NetworkConfig {
    identity_seed: [u8; 32], listen: SocketAddr, peers: Vec<PeerAddress>, chain: ChainId, validators: Vec<NodeId>,
    allowed: Option<Vec<NodeId>>, groups: Vec<GroupId>, member_of: Vec<GroupId>, limits: Limits,
});
built!(Limits {
    queued_frames: usize,
    queued_bytes: usize,
    queued_events: usize,
    queued_event_bytes: usize,
    queued_gossip: usize,
    pending_inbound: usize,
    pending_inbound_per_address: usize,
    inbound: usize,
    inbound_per_address: usize,
    inbound_loopback: usize,
    connections_per_node: usize,
    requests_per_peer: usize,
    requests: usize,
    answer_bytes: usize,
    peer_bytes_per_second: usize,
    ban: Duration,
    validator_ban: Duration,
});
built!(PeerAddress { node: NodeId, host: String, port: u16 });
read!(PeerInfo { node: NodeId, address: SocketAddr, validator: bool, rtt: Option<Duration>, version: String });

signatures! {
    start => fn(NetworkConfig, &Handle) -> Result<(Network, Receiver<NetworkEvent>), NetworkError>;
    node_id => fn([u8; 32]) -> Result<NodeId, NetworkError>;
    PeerAddress::new => fn(NodeId, SocketAddr) -> PeerAddress;
    Topic::Transactions => fn(GroupId) -> Topic;
    Network::send => fn(&Network, NodeId, Priority, Arc<[u8]>) -> bool;
    Network::publish => fn(&Network, Topic, Vec<u8>);
    Network::request => fn(&Network, NodeId, u64, Vec<u8>);
    Network::respond => fn(&Network, ResponseToken, Vec<u8>);
    Network::report => fn(&Network, NodeId, Misbehaviour);
    Network::peers => fn(&Network) -> Vec<PeerInfo>;
    Network::add_peer => fn(&Network, PeerAddress) -> Result<(), NetworkError>;
    Network::set_members => fn(&Network, &[NodeId], Option<&[NodeId]>) -> Result<(), NetworkError>;
    Network::listen_address => fn(&Network) -> SocketAddr;
}

fn payload(event: NetworkEvent) -> Option<(NodeId, Vec<u8>)> {
    match event {
        NetworkEvent::Frame { from, bytes, room: _ }
        | NetworkEvent::Gossip { topic: _, from, token: _, bytes }
        | NetworkEvent::Request { from, token: _, bytes }
        | NetworkEvent::Response { from, id: 0u64.., result: Ok(bytes) } => Some((from, bytes)),
        _ => None,
    }
}
