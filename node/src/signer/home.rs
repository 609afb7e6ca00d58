//! A signer's home directory.
//!
//! ```text
//! genesis.json              the one chain that it serves
//! keys/validator.key        the consensus signing key
//! keys/validator-next.key   the key that replaces it, during a rotation
//! keys/signer.key           its identity in TLS
//! data/                     the guard's state, the process lock and the socket
//! ```

use crate::error::NodeError;
use crate::home::Home;
use std::path::PathBuf;
use witan_storage::{SignerStore, StorageError};
use witan_types::ChainId;

/// A signer's home directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignerHome(Home);

impl SignerHome {
    /// Creates a handle for the home at `root`, which need not exist yet.
    pub fn new(root: impl Into<PathBuf>) -> SignerHome {
        SignerHome(Home::new(root))
    }

    /// The files that have the same place as in a node's home: the genesis, the validator keys and the lock.
    pub fn files(&self) -> &Home {
        &self.0
    }

    /// Returns the path of the key that identifies the signer in TLS.
    pub fn identity_path(&self) -> PathBuf {
        self.0.keys_path().join("signer.key")
    }

    /// Returns the path of the socket that the signer always serves.
    pub fn socket_path(&self) -> PathBuf {
        self.0.data_path().join("signer.sock")
    }

    /// Returns the path of the guard's state.
    pub fn state_path(&self) -> PathBuf {
        self.0.data_path().join("state")
    }

    /// Creates an empty state, which remembers no signature.
    ///
    /// # Errors
    /// If there is a state already, the signer is running, or the disk fails.
    pub fn create_state(&self, chain: ChainId) -> Result<(), NodeError> {
        let (_lock, path) = (self.0.lock()?, self.state_path());
        if path.exists() {
            let why = "nothing was changed. Move it away only if the signer reports it as corrupt or as a stale copy";
            return Err(NodeError::Signer(format!("{} already exists: {why}", path.display())));
        }
        Ok(SignerStore::open(&path, chain).map(drop)?)
    }

    pub(super) fn open_state(&self, chain: ChainId) -> Result<SignerStore, NodeError> {
        let (path, see) = (self.state_path(), "see \"If the signer's state is lost\" in docs/signer.md");
        if !SignerStore::exists(&path) {
            let text = format!(
                "{} is missing, so the signer could contradict its earlier signatures: {see}",
                path.display()
            );
            return Err(NodeError::Signer(text));
        }
        SignerStore::open(&path, chain).map_err(|error| match error {
            StorageError::Copied { .. } => NodeError::Signer(format!(
                "{} is a copy, which may lack later signatures. If the home was only moved and no signer has run \
                 since, delete the file ORIGINAL in that folder. If it comes from a backup, {see}",
                path.display()
            )),
            error => error.into(),
        })
    }
}
