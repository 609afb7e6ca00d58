//! The RPC tokens of a home: the one in the file `rpc.auth`, and the named ones in `tokens.json`.

mod list;

pub use list::{NamedToken, TokenList};

use crate::config::Rpc;
use crate::error::NodeError;
use crate::home::Home;
use std::fs::File;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use witan_rpc::server::Tokens;

/// An empty file in the data directory. It keeps a node closed after the loss of its list.
const MARKER: &str = "TOKENS-REQUIRED";

pub(crate) const LIST_IS_MISSING: &str = "tokens.json is missing, so no named token is valid, and calls still need a \
    token: restore the file or run `witan token add`. To stop using named tokens, delete data/TOKENS-REQUIRED and restart";

/// Validates a home's token files, and returns whether its node requires a token. A pipe is left for the node to read.
///
/// # Errors
/// If a file is unusable.
pub fn check(home: &Home, rpc: &Rpc) -> Result<bool, NodeError> {
    if let Some(path) = rpc.auth.0.as_ref().filter(|path| !home.is_stream(path)) {
        home.token(path)?;
    }
    Ok(TokenList::read(home)?.is_some() || rpc.auth.0.is_some() || has_marker(home))
}

pub(crate) fn is_list_missing(home: &Home) -> bool {
    home.data_path().join(MARKER).exists() && matches!(TokenList::read(home), Ok(None))
}

fn has_marker(home: &Home) -> bool {
    home.data_path().join(MARKER).try_exists().unwrap_or(true)
}

fn write_marker(home: &Home) -> Result<(), NodeError> {
    if has_marker(home) {
        return Ok(());
    }
    let path = home.data_path().join(MARKER);
    File::create(&path)
        .and_then(|_| File::open(home.data_path())?.sync_all())
        .map_err(NodeError::file("create", &path))
}

/// Keeps a server's tokens equal to the files. While a file is unusable, its last valid content applies.
pub(crate) struct TokenFiles {
    home: Home,
    /// `rpc.auth`, unless it is a pipe.
    primary: Option<PathBuf>,
    tokens: Tokens,
    /// Whether the node has ever had a list. Locked during a reload, so that a slower one cannot undo a revocation.
    is_closed: Mutex<bool>,
}

impl TokenFiles {
    pub(crate) fn open(home: &Home, rpc: &Rpc) -> Result<TokenFiles, NodeError> {
        let tokens = Tokens::default();
        let primary = rpc.auth.0.clone().filter(|path| !home.is_stream(path));
        if let Some(path) = &rpc.auth.0 {
            tokens.set_primary(home.token(path)?);
        }
        let files =
            TokenFiles { home: home.clone(), primary, tokens, is_closed: Mutex::new(has_marker(home)) };
        files.reload_named()?;
        Ok(files)
    }

    pub(crate) fn tokens(&self) -> Tokens {
        self.tokens.clone()
    }

    pub(crate) fn reload_primary(&self) -> Result<(), NodeError> {
        if let Some(path) = self.primary.as_ref().filter(|path| !self.home.is_stream(path))
            && self.tokens.set_primary(self.home.token(path)?)
        {
            tracing::info!("loaded a new rpc.auth token");
        }
        Ok(())
    }

    /// Returns the names of the tokens in force.
    pub(crate) fn reload_named(&self) -> Result<Vec<String>, NodeError> {
        let mut is_closed = self.is_closed.lock().unwrap_or_else(PoisonError::into_inner);
        let list = match TokenList::read(&self.home) {
            Ok(Some(list)) => list,
            Ok(None) => {
                if *is_closed && self.tokens.set_named([]) {
                    tracing::warn!("{LIST_IS_MISSING}");
                }
                return Ok(Vec::new());
            }
            Err(error) => {
                // Even an unusable file shows that the operator wants the node closed.
                if !*is_closed && self.home.tokens_path().symlink_metadata().is_ok() {
                    *is_closed = true;
                    self.tokens.set_named([]);
                    write_marker(&self.home)?;
                }
                return Err(error);
            }
        };
        *is_closed = true;
        let names: Vec<String> = list.tokens().iter().map(|token| token.name.clone()).collect();
        if self.tokens.set_named(list.grants()) {
            tracing::info!(count = names.len(), names = %names.join(","), "loaded the named RPC tokens");
        }
        write_marker(&self.home)?;
        Ok(names)
    }
}

#[cfg(test)]
mod tests;
