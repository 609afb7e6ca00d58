//! In-process nodes on the loopback address, and helpers that wait for their events.

use std::collections::VecDeque;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use witan_p2p::{
    Limits, Network, NetworkConfig, NetworkEvent, PeerAddress, Priority, RequestError, ResponseToken, Topic,
    node_id, start,
};
use witan_types::{ChainId, GroupId, Hash, NodeId};

/// The timeout of every wait, long enough for a busy machine. Reaching it fails the test.
pub const DEADLINE: Duration = Duration::from_secs(60);
pub const GROUP: GroupId = GroupId(1);

pub async fn within<T>(what: &str, future: impl Future<Output = T>) -> T {
    tokio::time::timeout(DEADLINE, future).await.unwrap_or_else(|_| panic!("{what}: not within the deadline"))
}

pub fn frame(text: &str) -> Arc<[u8]> {
    Arc::from(text.as_bytes())
}

/// The id of the node with this number.
pub fn id(number: u8) -> NodeId {
    node_id([number; 32]).unwrap()
}

pub fn ids(numbers: &[u8]) -> Vec<NodeId> {
    numbers.iter().map(|number| id(*number)).collect()
}

/// The configuration of node `number`, with no allowlist and no configured peers.
pub fn config(number: u8, validators: &[u8]) -> NetworkConfig {
    NetworkConfig {
        identity_seed: [number; 32],
        listen: "127.0.0.1:0".parse().unwrap(),
        peers: Vec::new(),
        chain: ChainId(Hash([9; 32])),
        validators: ids(validators),
        allowed: None,
        groups: vec![GROUP],
        member_of: Vec::new(),
        limits: Limits::default(),
    }
}

/// A running network with its events. Events that one wait skips are kept for later waits.
pub struct Node {
    pub id: NodeId,
    pub network: Network,
    events: mpsc::Receiver<NetworkEvent>,
    skipped: VecDeque<NetworkEvent>,
}

impl Node {
    pub fn start(config: NetworkConfig) -> Node {
        let id = node_id(config.identity_seed).unwrap();
        let (network, events) = start(config, &Handle::current()).unwrap();
        Node { id, network, events, skipped: VecDeque::new() }
    }

    pub fn discovering(config: NetworkConfig, discovery: witan_p2p::DiscoveryConfig) -> Node {
        let (network, events) = witan_p2p::start_discovering(config, discovery, &Handle::current()).unwrap();
        Node { id: network.node(), network, events, skipped: VecDeque::new() }
    }

    pub fn address(&self) -> PeerAddress {
        PeerAddress::new(self.id, self.socket())
    }

    pub fn socket(&self) -> SocketAddr {
        self.network.listen_address()
    }

    pub fn send(&self, to: &Node, priority: Priority, text: &str) -> bool {
        self.network.send(to.id, priority, frame(text))
    }

    /// Consumes the first buffered or future event for which `wanted` returns `Some`, and returns that value.
    pub async fn find<T>(&mut self, what: &str, mut wanted: impl FnMut(&NetworkEvent) -> Option<T>) -> T {
        if let Some((index, found)) =
            self.skipped.iter().enumerate().find_map(|(at, event)| Some((at, wanted(event)?)))
        {
            self.skipped.remove(index);
            return found;
        }
        within(what, async {
            loop {
                let event =
                    self.events.recv().await.unwrap_or_else(|| panic!("{what}: the network has ended"));
                if let Some(found) = wanted(&event) {
                    return found;
                }
                self.skipped.push_back(event);
            }
        })
        .await
    }

    pub async fn connected(&mut self, node: NodeId) {
        self.find("connected", |event| {
            matches!(event, NetworkEvent::Connected(who) if *who == node).then_some(())
        })
        .await;
    }

    pub async fn disconnected(&mut self, node: NodeId) {
        self.find("disconnected", |event| {
            matches!(event, NetworkEvent::Disconnected(who) if *who == node).then_some(())
        })
        .await;
    }

    /// The next frame from `node`, as text.
    pub async fn frame(&mut self, node: NodeId) -> String {
        self.find("a frame", |event| match event {
            NetworkEvent::Frame { from, bytes, .. } if *from == node => {
                Some(String::from_utf8(bytes.clone()).unwrap())
            }
            _ => None,
        })
        .await
    }

    pub async fn gossip(&mut self) -> (Topic, Vec<u8>) {
        self.find("gossip", |event| match event {
            NetworkEvent::Gossip { topic, bytes, .. } => Some((*topic, bytes.clone())),
            _ => None,
        })
        .await
    }

    /// Forwards all received gossip until the future is dropped.
    pub async fn forward_gossip(&mut self) {
        while let Some(event) = self.events.recv().await {
            if let NetworkEvent::Gossip { token, .. } = &event {
                self.network.pass_on(token.clone());
            }
            self.skipped.push_back(event);
        }
    }

    /// Waits for the next inbound request. Returns its sender, the token needed to respond, and its payload.
    pub async fn request(&mut self) -> (NodeId, ResponseToken, Vec<u8>) {
        loop {
            match within("a request", self.events.recv()).await.expect("the network has ended") {
                NetworkEvent::Request { from, token, bytes } => return (from, token, bytes),
                other => self.skipped.push_back(other),
            }
        }
    }

    pub async fn response(&mut self) -> (NodeId, u64, Result<Vec<u8>, RequestError>) {
        self.find("a response", |event| match event {
            NetworkEvent::Response { from, id, result } => Some((*from, *id, result.clone())),
            _ => None,
        })
        .await
    }

    /// Whether any event that has been received but not consumed matches `wanted`.
    pub fn saw(&mut self, wanted: impl Fn(&NetworkEvent) -> bool) -> bool {
        while let Ok(event) = self.events.try_recv() {
            self.skipped.push_back(event);
        }
        self.skipped.iter().any(wanted)
    }

    /// Discards events until the network has stopped and closed the channel.
    pub async fn drained(&mut self) {
        within("the last event", async { while self.events.recv().await.is_some() {} }).await;
    }
}

/// Starts validators numbered from 1, each dialing all earlier validators, and waits until all are connected.
pub async fn validators(count: u8) -> Vec<Node> {
    let numbers: Vec<u8> = (1..=count).collect();
    let mut nodes: Vec<Node> = Vec::new();
    for number in &numbers {
        let peers = nodes.iter().map(Node::address).collect();
        nodes.push(Node::start(NetworkConfig { peers, ..config(*number, &numbers) }));
    }
    for node in &mut nodes {
        let others = numbers.iter().map(|number| id(*number)).filter(|other| *other != node.id);
        for other in others.collect::<Vec<_>>() {
            node.connected(other).await;
        }
    }
    nodes
}
