//! Reserves ports for a network across test processes, even while its nodes are down.

use crate::harness::network::is_free;
use std::net::TcpListener;
use std::ops::Range;
use std::sync::atomic::{AtomicU16, Ordering};

/// Below the ports of `--port-base 0`, of the default network, and of outgoing connections.
const PORTS: Range<u16> = 10_000..20_000;
/// Ports for ten nodes, ten apart.
const PER_NETWORK: u16 = 100;
/// Ports for four networks, and the one that marks the slot as taken.
const PER_SLOT: u16 = 4 * PER_NETWORK + 1;

/// A range of ports, reserved until this is dropped.
pub(crate) struct Slot {
    /// Listens just below the range. Unlike a lock file, it ends with its process and has the ports' scope.
    marker: TcpListener,
    next: AtomicU16,
}

impl Slot {
    /// Waits for a free range.
    pub(crate) fn take() -> Slot {
        loop {
            let first = PORTS.start + PER_SLOT * rand::random_range(0..(PORTS.end - PORTS.start) / PER_SLOT);
            if let Ok(marker) = TcpListener::bind(("127.0.0.1", first))
                && (first + 1..first + PER_SLOT).all(is_free)
            {
                return Slot { marker, next: AtomicU16::new(1) };
            }
            std::thread::sleep(crate::harness::wait::POLL);
        }
    }

    /// Returns the first port of another network.
    pub(crate) fn port_base(&self) -> u16 {
        let offset = self.next.fetch_add(PER_NETWORK, Ordering::Relaxed);
        assert!(offset < PER_SLOT, "the slot has no ports left: take another one");
        self.marker.local_addr().unwrap().port() + offset
    }
}
