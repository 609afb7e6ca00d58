//! The RPC tokens of a home: the one in the file `rpc.auth`, and the named ones in `tokens.json`.

mod list;

pub use list::{NamedToken, TokenList};

use crate::config::Rpc;
use crate::error::NodeError;
use crate::home::Home;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use witan_rpc::server::Tokens;

/// Validates a home's token files, and returns whether its node requires a token. A pipe is left for the node to read.
///
/// # Errors
/// If a file is unusable.
pub fn check(home: &Home, rpc: &Rpc) -> Result<bool, NodeError> {
    if let Some(path) = rpc.auth.0.as_ref().filter(|path| !is_stream(home, path)) {
        home.token(path)?;
    }
    Ok(TokenList::read(home)?.is_some() || rpc.auth.0.is_some())
}

/// Whether a file can be read only once, and opening it may block.
fn is_stream(home: &Home, path: &Path) -> bool {
    home.root().join(path).metadata().is_ok_and(|file| !file.is_file() && !file.is_dir())
}

/// Keeps a server's tokens equal to the files. While a file is unusable, its last valid content applies.
pub(crate) struct TokenFiles {
    home: Home,
    /// `rpc.auth`, unless it is a pipe.
    primary: Option<PathBuf>,
    tokens: Tokens,
    /// Whether a list is in force. Locked during a reload, so that a slower one cannot undo a revocation.
    had_list: Mutex<bool>,
}

impl TokenFiles {
    pub(crate) fn open(home: &Home, rpc: &Rpc) -> Result<TokenFiles, NodeError> {
        let tokens = Tokens::default();
        let primary = rpc.auth.0.clone().filter(|path| !is_stream(home, path));
        if let Some(path) = &rpc.auth.0 {
            tokens.set_primary(home.token(path)?);
        }
        let files = TokenFiles { home: home.clone(), primary, tokens, had_list: Mutex::new(false) };
        files.reload_named()?;
        Ok(files)
    }

    pub(crate) fn tokens(&self) -> Tokens {
        self.tokens.clone()
    }

    pub(crate) fn reload_primary(&self) -> Result<(), NodeError> {
        if let Some(path) = self.primary.as_ref().filter(|path| !is_stream(&self.home, path))
            && self.tokens.set_primary(self.home.token(path)?)
        {
            tracing::info!("loaded a new rpc.auth token");
        }
        Ok(())
    }

    /// Returns the names of the tokens in force.
    pub(crate) fn reload_named(&self) -> Result<Vec<String>, NodeError> {
        let mut had_list = self.had_list.lock().unwrap_or_else(PoisonError::into_inner);
        let list = match TokenList::read(&self.home) {
            Ok(None) if !*had_list => return Ok(Vec::new()),
            // Deleting the file revokes its tokens, but never opens a running node.
            Ok(None) => {
                *had_list = false;
                self.tokens.set_named([]);
                tracing::warn!(
                    "tokens.json was deleted, so its tokens are revoked; without rpc.auth, RPC is open after a restart"
                );
                return Ok(Vec::new());
            }
            Ok(Some(list)) => list,
            Err(error) => {
                // Even an unusable file shows that the operator wants the node closed.
                if !*had_list && self.home.tokens_path().symlink_metadata().is_ok() {
                    self.tokens.set_named([]);
                }
                return Err(error);
            }
        };
        *had_list = true;
        let names: Vec<String> = list.tokens().iter().map(|token| token.name.clone()).collect();
        if self.tokens.set_named(list.grants()) {
            tracing::info!(count = names.len(), names = %names.join(","), "loaded the named RPC tokens");
        }
        Ok(names)
    }
}

#[cfg(test)]
mod tests;
