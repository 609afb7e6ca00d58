//! Resolves a peer's host name to the addresses to dial.

use crate::address::PeerAddress;
use futures::future::BoxFuture;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// How long the lookup of a host name may take.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of addresses dialed per host name. libp2p tries eight at a time.
const MAX_ADDRESSES: usize = 64;

type Lookup = dyn Fn(String, u16) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> + Send + Sync;

/// A host name resolver, which tests can replace.
#[derive(Clone)]
pub(crate) struct Resolver(Arc<Lookup>);

impl Resolver {
    /// The operating system's resolver.
    pub(crate) fn system() -> Resolver {
        Resolver(Arc::new(|host, port| {
            Box::pin(async move { Ok(tokio::net::lookup_host((host, port)).await?.collect()) })
        }))
    }

    /// The distinct addresses of the peer's name, in the resolver's order; none if the lookup fails.
    pub(crate) async fn resolve(&self, peer: PeerAddress) -> Vec<SocketAddr> {
        let found = tokio::time::timeout(LOOKUP_TIMEOUT, (self.0)(peer.host, peer.port)).await;
        let mut distinct = Vec::new();
        for socket in found.ok().and_then(Result::ok).unwrap_or_default() {
            if distinct.len() < MAX_ADDRESSES && !distinct.contains(&socket) {
                distinct.push(socket);
            }
        }
        distinct
    }
}

#[cfg(test)]
mod tests;
