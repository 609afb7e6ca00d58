//! The addresses that the swarm listens on.

use socket2::{Domain, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

/// Checks that `address` is free, and resolves port 0 to a free port. libp2p binds with `SO_REUSEPORT`, so a second
/// node on the same port would silently take half of the connections; a plain bind fails instead.
pub(crate) fn free_address(address: SocketAddr) -> io::Result<SocketAddr> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if address.ip() == Ipv6Addr::UNSPECIFIED {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(1)?;
    socket.local_addr()?.as_socket().ok_or_else(|| io::ErrorKind::AddrNotAvailable.into())
}

/// The listeners that serve `address`. libp2p's IPv6 sockets are IPv6-only, so `[::]` needs a second one for IPv4.
pub(crate) fn listeners(address: SocketAddr) -> impl Iterator<Item = SocketAddr> {
    let is_dual_stack = address.ip() == Ipv6Addr::UNSPECIFIED;
    let ipv4 = is_dual_stack.then(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.port())));
    std::iter::once(canonical(address)).chain(ipv4)
}

/// Converts an IPv4-mapped address to IPv4, since an IPv6-only socket can neither bind nor dial it.
pub(crate) fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
