//! Recently seen peers of other chains, for diagnosing why a network's nodes do not connect.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use witan_types::{ChainId, NodeId};

/// Maximum number of entries. Beyond it, the least recently seen node is evicted.
const MAX_OTHERS: usize = 64;
/// How long a node stays listed after it was last seen. This is longer than the default ban duration, so that a banned
/// node stays listed until it can reconnect.
const RETENTION: Duration = Duration::from_secs(90);

/// A node of another chain, or of another version of the protocol.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OtherChain {
    /// The peer's node id.
    pub node: NodeId,
    /// The remote address of the peer's last connection.
    pub address: SocketAddr,
    /// The peer's chain, or `None` if it uses another version of the wire protocol.
    pub chain: Option<ChainId>,
    /// The number of times that the peer has connected with the wrong chain or version.
    pub times: u64,
}

/// The peers of other chains, each with the time at which it was last seen.
#[derive(Debug, Default)]
pub(crate) struct OtherChains(Mutex<BTreeMap<NodeId, (OtherChain, Instant)>>);

impl OtherChains {
    /// Records that a peer has identified itself with another chain or wire protocol version.
    pub(crate) fn record(&self, node: NodeId, address: SocketAddr, chain: Option<ChainId>, now: Instant) {
        let mut others = self.lock();
        let times = others.get(&node).map_or(0, |(other, _)| other.times).saturating_add(1);
        others.insert(node, (OtherChain { node, address, chain, times }, now));
        if others.len() > MAX_OTHERS
            && let Some(last) = others.iter().min_by_key(|(_, (_, at))| *at).map(|(node, _)| *node)
        {
            others.remove(&last);
        }
    }

    /// Removes a peer that has now identified itself with this chain.
    pub(crate) fn forget(&self, node: NodeId) {
        self.lock().remove(&node);
    }

    /// The peers seen within [`RETENTION`], ordered by node id.
    pub(crate) fn list(&self, now: Instant) -> Vec<OtherChain> {
        let is_recent = |at: &Instant| now.saturating_duration_since(*at) < RETENTION;
        self.lock().values().filter(|(_, at)| is_recent(at)).map(|(other, _)| other.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, (OtherChain, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    fn node(number: u8) -> NodeId {
        NodeId(Hash([number; 32]))
    }

    fn address() -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], 1))
    }

    #[test]
    fn a_peer_of_another_chain_is_counted_until_it_is_forgotten() {
        let (others, now) = (OtherChains::default(), Instant::now());
        let chain = Some(ChainId(Hash([7; 32])));
        others.record(node(1), address(), None, now);
        others.record(node(1), address(), chain, now);
        let record = OtherChain { node: node(1), address: address(), chain, times: 2 };
        assert_eq!(others.list(now), [record]);
        others.forget(node(1));
        assert_eq!(others.list(now), []);
    }

    #[test]
    fn entries_expire_and_their_number_is_bounded() {
        let (others, start) = (OtherChains::default(), Instant::now());
        for number in 0..=u8::try_from(MAX_OTHERS).unwrap() {
            others.record(node(number), address(), None, start + Duration::from_secs(u64::from(number)));
        }
        let now = start + Duration::from_secs(MAX_OTHERS as u64);
        let listed = others.list(now);
        assert_eq!(listed.len(), MAX_OTHERS);
        assert!(listed.iter().all(|other| other.node != node(0)), "the oldest made room");
        assert_eq!(others.list(now + RETENTION), []);
    }
}
