//! Settings that the HTTP and WebSocket clients share.

use super::{REQUEST_TIMEOUT, TrustRoots};
use std::fmt;
use std::time::Duration;

/// Settings of a [`Client`](super::Client) or a [`Subscriber`](super::Subscriber).
#[derive(Clone)]
pub struct ClientOptions {
    pub(super) timeout: Duration,
    pub(super) token: Option<String>,
    pub(super) roots: Option<TrustRoots>,
}

impl Default for ClientOptions {
    /// [`REQUEST_TIMEOUT`], no token, and the system's root certificates.
    fn default() -> ClientOptions {
        ClientOptions { timeout: REQUEST_TIMEOUT, token: None, roots: None }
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
