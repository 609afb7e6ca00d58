//! Client addresses behind trusted reverse proxies.

use super::shares::{Full, Share, Shares};
use super::source::Source;
use crate::server::transport::headers;
use hyper::header::{HeaderMap, HeaderName};
use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

/// The only header that is read. A proxy passes on the others, such as `Forwarded`, as the client wrote them.
const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// The most entries of that header that are examined.
const MAX_HOPS: usize = 32;

/// The trusted proxies, and the connections that their clients occupy.
pub(crate) struct Proxies {
    trusted: Vec<IpNet>,
    connections: Arc<Shares>,
}

impl Proxies {
    pub(crate) fn new(trusted: Vec<IpNet>, max_connections: usize) -> Proxies {
        Proxies { trusted, connections: Shares::new(max_connections) }
    }

    /// Returns the source that a new connection is charged to. A proxy serves many clients, so like loopback it has no quota of its
    /// own; [`Proxies::occupy`] charges each client instead.
    pub(crate) fn connection_source(&self, peer: IpAddr) -> Source {
        Source::of(if self.trusts(peer) { Ipv4Addr::LOCALHOST.into() } else { peer })
    }

    /// Returns the client that a trusted proxy forwards a request for: the rightmost address that is not a trusted proxy.
    /// Entries to the left of it come from the client and prove nothing.
    pub(crate) fn client(&self, peer: IpAddr, headers: &HeaderMap) -> Option<Source> {
        if !self.trusts(peer) || !headers.contains_key(X_FORWARDED_FOR) {
            return None;
        }
        let mut client = peer;
        for entry in headers::list(headers, X_FORWARDED_FOR).rev().take(MAX_HOPS) {
            // An entry such as `unknown` is charged to the proxy that wrote it.
            let Some(address) = parse_entry(entry) else { break };
            client = address;
            if !self.trusts(address) {
                break;
            }
        }
        Some(Source::forwarded(client))
    }

    /// Charges a client for the proxy's connection, for the duration of a request or a WebSocket.
    ///
    /// # Errors
    /// If the client, or all clients together, have used up their quota.
    pub(crate) fn occupy(&self, client: Source) -> Result<Share, Full> {
        self.connections.take(client, 1)
    }

    fn trusts(&self, address: IpAddr) -> bool {
        let spellings = [address, address.to_canonical()];
        self.trusted.iter().any(|network| spellings.iter().any(|address| network.contains(address)))
    }
}

/// Parses an address. Some proxies add the client's port, or brackets.
fn parse_entry(entry: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(entry).ok()?;
    let with_port = text.parse::<SocketAddr>().map(|address| address.ip());
    with_port.or_else(|_| text.trim_matches(['[', ']']).parse()).ok()
}

#[cfg(test)]
mod tests;
