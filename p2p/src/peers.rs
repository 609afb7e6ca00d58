//! The table of connected peers. It is shared between the `Network` handles and the task that runs the libp2p swarm.

use crate::PeerInfo;
use crate::stream::SendQueue;
use crate::suspicion::Detector;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant, SystemTime};
use witan_types::NodeId;

/// One connected peer.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) address: SocketAddr,
    pub(crate) inbound: bool,
    pub(crate) validator: bool,
    pub(crate) rtt: Option<Duration>,
    pub(crate) version: String,
    pub(crate) state_sync: bool,
    pub(crate) outcomes: bool,
    pub(crate) protocol: Option<u32>,
    pub(crate) since: SystemTime,
    pub(crate) detector: Detector,
    /// The queue of outbound frames, if both this node and the peer are validators.
    pub(crate) queue: Option<Arc<SendQueue>>,
}

/// The connected peers. The lock is only ever held briefly.
#[derive(Default, Debug)]
pub(crate) struct PeerTable(RwLock<BTreeMap<NodeId, Peer>>);

impl PeerTable {
    pub(crate) fn insert(&self, node: NodeId, peer: Peer) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(node, peer);
    }

    pub(crate) fn remove(&self, node: NodeId) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).remove(&node);
    }

    /// Updates a peer's entry, if the peer is connected.
    pub(crate) fn change(&self, node: NodeId, change: impl FnOnce(&mut Peer)) {
        if let Some(peer) = self.0.write().unwrap_or_else(PoisonError::into_inner).get_mut(&node) {
            change(peer);
        }
    }

    pub(crate) fn queue(&self, node: NodeId) -> Option<Arc<SendQueue>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(&node)?.queue.clone()
    }

    pub(crate) fn list(&self) -> Vec<PeerInfo> {
        let peers = self.0.read().unwrap_or_else(PoisonError::into_inner);
        peers.iter().map(|(node, peer)| peer.info(*node)).collect()
    }
}

impl Peer {
    fn info(&self, node: NodeId) -> PeerInfo {
        let (queued_frames, queued_bytes) = self.queue.as_ref().map_or((0, 0), |queue| queue.waiting());
        PeerInfo {
            node,
            address: self.address,
            validator: self.validator,
            inbound: self.inbound,
            rtt: self.rtt,
            version: self.version.clone(),
            state_sync: self.state_sync,
            outcomes: self.outcomes,
            protocol: self.protocol,
            queued_frames,
            queued_bytes,
            connected_since: self.since,
            suspicion: self.detector.level(Instant::now()),
        }
    }
}
