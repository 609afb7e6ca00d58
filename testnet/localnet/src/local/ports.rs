//! Port assignment for a local network.

use super::error::LocalError;
use std::io;
use std::net::Ipv4Addr;
use tokio::net::TcpSocket;

/// The distance between the first ports of consecutive nodes.
const STRIDE: u16 = 10;
/// The ports per node: peer-to-peer, RPC and metrics.
const PER_NODE: u16 = 3;
/// The range searched for free ports, below the kernel's ephemeral port range.
const FREE: std::ops::Range<u16> = 20_000..32_000;
/// The maximum number of base ports tried.
const ATTEMPTS: usize = 1_000;

/// Assigns ports to `nodes` nodes, starting node `i` at `base + 10 * i`. A `base` of 0 selects free
/// ports.
pub(super) fn assign(base: u16, nodes: usize) -> Result<Vec<[u16; 3]>, LocalError> {
    if base == 0 {
        return find(nodes, &[]);
    }
    let ports =
        (0..nodes).map(|index| at(base, u16::try_from(index).ok()?, STRIDE)).collect::<Option<Vec<_>>>();
    ports.ok_or_else(|| {
        LocalError::Spec(format!(
            "{nodes} nodes starting at port {base} need ports above 65535: lower --port-base"
        ))
    })
}

fn at(base: u16, index: u16, stride: u16) -> Option<[u16; 3]> {
    let first = base.checked_add(index.checked_mul(stride)?)?;
    Some([first, first.checked_add(1)?, first.checked_add(2)?])
}

/// Finds consecutive free ports from a random base, so that networks created concurrently rarely
/// collide. It skips the ports in `avoided`.
pub(super) fn find(nodes: usize, avoided: &[u16]) -> Result<Vec<[u16; 3]>, LocalError> {
    let wanted = u16::try_from(nodes).unwrap_or(u16::MAX).saturating_mul(PER_NODE);
    let refuse = || LocalError::NoPorts { wanted };
    let last = FREE.end.checked_sub(wanted).filter(|last| *last > FREE.start).ok_or_else(refuse)?;
    for _ in 0..ATTEMPTS {
        let base = rand::random_range(FREE.start..last);
        if (base..base.saturating_add(wanted)).all(|port| !avoided.contains(&port) && is_free(port)) {
            let nodes = (0..).zip(0..nodes).map(|(index, _)| at(base, index, PER_NODE));
            return nodes.collect::<Option<_>>().ok_or_else(refuse);
        }
    }
    Err(refuse())
}

/// Whether nothing listens on this loopback port. The test socket binds without listening, so
/// neither a concurrent test nor a copy inherited between fork and exec makes the port look taken.
pub(super) fn is_free(port: u16) -> bool {
    let bind = || -> io::Result<()> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::LOCALHOST, port).into())
    };
    bind().is_ok()
}
