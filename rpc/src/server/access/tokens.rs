//! The tokens that a running server accepts, and the sessions that depend on them.

use super::auth::Token;
use super::grant::Grant;
use crate::error::RpcError;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use tokio::sync::watch;
use witan_types::Hash;

static FULL: LazyLock<Arc<Grant>> = LazyLock::new(|| Arc::new(Grant::full()));

#[derive(Default, Debug)]
struct Table {
    primary: Option<Token>,
    named: Option<BTreeMap<Hash, Arc<Grant>>>,
}

impl Table {
    fn grant(&self, token: Option<&Token>) -> Option<&Arc<Grant>> {
        if self.primary.is_none() && self.named.is_none() {
            return Some(&*FULL);
        }
        let token = token?;
        if self.primary.as_ref() == Some(token) {
            Some(&*FULL)
        } else {
            self.named.as_ref()?.get(&token.digest())
        }
    }
}

/// The tokens of a server. Clones share them, and a change also applies to open connections.
///
/// The server needs no token until one of the setters is called, and always needs one afterwards.
#[derive(Clone, Default, Debug)]
pub struct Tokens(watch::Sender<Table>);

impl Tokens {
    /// Replaces the token that grants everything. Returns whether it changed.
    pub fn set_primary(&self, token: Token) -> bool {
        self.0.send_if_modified(|table| table.primary.replace(token) != table.primary)
    }

    /// Replaces the other tokens, each given by its [`Token::digest`]. Returns whether they changed.
    pub fn set_named(&self, tokens: impl IntoIterator<Item = (Hash, Grant)>) -> bool {
        let named = tokens.into_iter().map(|(digest, grant)| (digest, Arc::new(grant))).collect();
        self.0.send_if_modified(|table| table.named.replace(named) != table.named)
    }
}

/// The token of an HTTP request or a WebSocket. Both can outlast a revocation, so every call looks it up again.
#[derive(Clone)]
pub(crate) struct Session {
    tokens: Tokens,
    token: Option<Token>,
}

impl Session {
    pub(crate) fn anonymous(tokens: Tokens) -> Session {
        Session { tokens, token: None }
    }

    pub(crate) fn with_token(&self, token: Option<Token>) -> Session {
        Session { tokens: self.tokens.clone(), token }
    }

    pub(crate) fn grant(&self) -> Result<Arc<Grant>, RpcError> {
        self.tokens.0.borrow().grant(self.token.as_ref()).cloned().ok_or(RpcError::Unauthorized)
    }

    /// Completes once the token is invalid, or grants something else than at the time of this call.
    pub(crate) fn changed(&self) -> impl Future<Output = ()> {
        let (mut table, before) = (self.tokens.0.subscribe(), self.grant().ok());
        async move {
            let differs =
                |table: &Table| before.is_none() || table.grant(self.token.as_ref()) != before.as_ref();
            // The session holds a sender, so this cannot fail.
            drop(table.wait_for(differs).await);
        }
    }
}
