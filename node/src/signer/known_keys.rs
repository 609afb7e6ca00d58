//! The node's record of its signer's public keys, with which it starts while the signer is down.

use crate::error::NodeError;
use crate::home::Home;
use witan_input::Document;
use witan_replica::SignerView;
use witan_types::{Hash, PublicKey};

const MAX_BYTES: u64 = 1024;

/// Reads a node's record of its signer's public keys: the current one and, during a rotation, the next.
///
/// # Errors
/// If the file exists but does not list them, one on each line.
pub fn read(home: &Home) -> Result<Option<Vec<PublicKey>>, NodeError> {
    let path = home.signer_keys_path();
    if !path.exists() {
        return Ok(None);
    }
    let parse = |document: Document| -> Option<Vec<PublicKey>> {
        document.text().split_whitespace().map(|word| Some(PublicKey(word.parse::<Hash>().ok()?.0))).collect()
    };
    let keys = Document::read(&path, MAX_BYTES).ok().and_then(parse);
    match keys.filter(|keys| (1..=SignerView::MAX_KEYS).contains(&keys.len())) {
        Some(keys) => Ok(Some(keys)),
        None => {
            let why = "it does not list one or two public keys: delete it, and start the node while its signer runs";
            Err(NodeError::Key { path, why: why.into() })
        }
    }
}

/// Replaces a node's record of its signer's public keys. The key folder may be read-only, so a failure is only logged.
pub fn write(home: &Home, keys: &[PublicKey]) {
    let (path, text) =
        (home.signer_keys_path(), keys.iter().map(|key| format!("{}\n", Hash(key.0))).collect::<String>());
    let staged = path.with_added_extension("new");
    let written = std::fs::write(&staged, text)
        .and_then(|()| std::fs::File::open(&staged)?.sync_all())
        .and_then(|()| std::fs::rename(&staged, &path));
    if let Err(error) = written {
        tracing::warn!(%error, path = %path.display(), "cannot record the signer's keys, so a start needs the signer");
    }
}
