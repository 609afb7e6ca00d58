//! A test peer that is built from libp2p alone. Like Witan 0.1.0, it uses libp2p's default yamux settings and default
//! limits on gossipsub control messages.

use crate::harness::{GROUP, Node, config};
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::swarm::NetworkBehaviour;
use libp2p::{Multiaddr, Swarm, SwarmBuilder, noise, ping, tcp, yamux};

/// The test node number of the peer that is built from libp2p alone. The peer's key is derived from this number.
pub const PLAIN: u8 = 99;

/// Combines a behaviour with ping, because a node disconnects peers that do not answer pings.
#[derive(NetworkBehaviour)]
pub struct Pinged<B: NetworkBehaviour> {
    pub inner: B,
    ping: ping::Behaviour,
}

/// The name of a protocol or topic on the test chain.
pub fn name(protocol: &str) -> String {
    format!("/witan/1/{}/{protocol}", config(PLAIN, &[]).chain)
}

pub fn transactions_topic() -> String {
    name(&format!("transactions/{GROUP}"))
}

/// A swarm that dials `node` once it is polled.
pub fn dialing<B: NetworkBehaviour>(node: &Node, inner: B) -> Swarm<Pinged<B>> {
    let mut swarm = SwarmBuilder::with_existing_identity(Keypair::ed25519_from_bytes([PLAIN; 32]).unwrap())
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .unwrap()
        .with_behaviour(|_| Pinged { inner, ping: ping::Behaviour::default() })
        .unwrap()
        .with_swarm_config(|swarm| swarm.with_idle_connection_timeout(crate::harness::DEADLINE))
        .build();
    swarm.dial(Multiaddr::from(node.socket().ip()).with(Protocol::Tcp(node.socket().port()))).unwrap();
    swarm
}
