//! Settings that the HTTP and WebSocket clients share.

use super::endpoint::Endpoint;
use super::{REQUEST_TIMEOUT, TrustRoots};
use std::fmt;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The default number of calls in flight. Each takes a connection, of which a node allows one address 128.
const MAX_CALLS: usize = 64;

/// Settings of a [`Client`](super::Client) or a [`Subscriber`](super::Subscriber).
#[derive(Clone)]
pub struct ClientOptions {
    pub(super) timeout: Duration,
    token: Option<String>,
    /// Tokens by the URL of their node.
    node_tokens: Vec<(String, String)>,
    pub(super) max_calls: usize,
    pub(super) roots: Option<TrustRoots>,
}

impl Default for ClientOptions {
    /// [`REQUEST_TIMEOUT`], no token, 64 calls in flight, and the system's root certificates.
    fn default() -> ClientOptions {
        ClientOptions {
            timeout: REQUEST_TIMEOUT,
            token: None,
            node_tokens: Vec::new(),
            max_calls: MAX_CALLS,
            roots: None,
        }
    }
}

impl ClientOptions {
    /// Sets the time limit of a request.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> ClientOptions {
        ClientOptions { timeout, ..self }
    }

    /// Sets the bearer token for a node with `rpc.auth`.
    #[must_use]
    pub fn token(self, token: Option<&str>) -> ClientOptions {
        ClientOptions { token: token.map(str::to_owned), ..self }
    }

    /// Sets the token of the node at `url`, instead of the common one. No other node receives it.
    #[must_use]
    pub fn node_token(mut self, url: &str, token: &str) -> ClientOptions {
        self.node_tokens.push((url.to_owned(), token.to_owned()));
        self
    }

    /// Sets how many HTTP calls may be in flight, at least one. Further calls wait, and their time limit starts later.
    #[must_use]
    pub fn max_calls(self, calls: usize) -> ClientOptions {
        ClientOptions { max_calls: calls.clamp(1, Semaphore::MAX_PERMITS), ..self }
    }

    pub(super) fn token_of(&self, url: &str) -> Option<&str> {
        let own = self.node_tokens.iter().rfind(|(node, _)| Endpoint::is_same(node, url));
        own.map(|(_, token)| token).or(self.token.as_ref()).map(String::as_str)
    }

    /// Sets the certificates that https and wss trust. `None` means the system's, or those that `SSL_CERT_FILE` and
    /// `SSL_CERT_DIR` name.
    #[must_use]
    pub fn roots(self, roots: Option<TrustRoots>) -> ClientOptions {
        ClientOptions { roots, ..self }
    }
}

impl fmt::Debug for ClientOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientOptions").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}
