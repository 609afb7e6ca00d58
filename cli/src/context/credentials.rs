//! The files of `--rpc-token` and `--rpc-ca`.

use crate::error::CliError;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use witan_input::Document;
use witan_rpc::TrustRoots;

/// The largest token file, in bytes.
const MAX_TOKEN_FILE_BYTES: u64 = 16 * 1024;
/// The largest CA file, in bytes. A bundle of all public roots has about 250 KiB.
const MAX_CA_FILE_BYTES: u64 = 4 * 1024 * 1024;

/// An optional file that is read on first use and never again, since it may be a pipe.
pub(super) struct ReadOnce<T> {
    path: Option<PathBuf>,
    content: OnceLock<Result<T, String>>,
}

impl<T: Clone> ReadOnce<T> {
    pub(super) fn new(path: Option<PathBuf>) -> ReadOnce<T> {
        ReadOnce { path, content: OnceLock::new() }
    }

    pub(super) fn get(&self, read: fn(&Path) -> Result<T, String>) -> Result<Option<T>, CliError> {
        let content = self.path.as_deref().map(|path| self.content.get_or_init(|| read(path)).clone());
        content.transpose().map_err(CliError::failed)
    }
}

/// Reads a bearer token. Errors never quote it.
pub(super) fn read_token(path: &Path) -> Result<String, String> {
    let document = Document::read(path, MAX_TOKEN_FILE_BYTES).map_err(|error| {
        // A value that does not look like a path may be the token itself.
        let has_folder = path.parent().is_some_and(|folder| folder.file_name().is_some() && folder.is_dir());
        match has_folder || path.exists() {
            true => format!("--rpc-token {error}"),
            false => format!("--rpc-token takes the path of a file with the token: {}", error.details()),
        }
    })?;
    let token = document.text().trim();
    let problem = match token {
        "" => "the file is empty",
        _ if token.bytes().all(|byte| byte.is_ascii_graphic()) => return Ok(token.to_owned()),
        _ => "expected the token alone: one line of visible ASCII characters without spaces",
    };
    Err(format!("--rpc-token {}: {problem}", path.display()))
}

/// Reads CA certificates in PEM.
pub(super) fn read_roots(path: &Path) -> Result<TrustRoots, String> {
    let document = Document::read(path, MAX_CA_FILE_BYTES)
        .map_err(|error| format!("--rpc-ca {error}; expected certificates in PEM"))?;
    TrustRoots::from_pem(document.text()).map_err(|error| format!("--rpc-ca {}: {error}", path.display()))
}

#[cfg(test)]
mod tests;
