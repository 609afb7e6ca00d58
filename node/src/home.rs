//! The home of a node: one folder with all that it owns.
//!
//! ```text
//! config.toml          what this node decides for itself
//! genesis.json         what all validators agree on
//! keys/node.key        its identity on the network
//! keys/validator.key   what it signs votes with; a node without one follows and has no vote
//! data/                the databases, the lock that keeps a second process out, and the owner's socket
//! ```

pub use crate::genesis_file::{MAX_GENESIS_BYTES, read_genesis};

use crate::config::{Config, Overrides};
use crate::error::NodeError;
use crate::keys::{self, Access, PasswordSource};
use std::fs::{DirBuilder, File, TryLockError};
use std::io::{Read as _, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use witan_rpc::server::Token;
use witan_types::{Genesis, NodeId, SecretKey};

/// A node's folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Home {
    root: PathBuf,
    access: Access,
}

/// The secrets of a node.
#[derive(Debug, Clone)]
pub struct Keys {
    /// Its identity on the network.
    pub node: SecretKey,
    /// What it votes with; none for a node without a vote.
    pub validator: Option<SecretKey>,
}

impl Keys {
    /// The node's name on the network.
    pub fn node_id(&self) -> NodeId {
        NodeId(witan_types::Hash(self.node.public().0))
    }

    /// Whether they are those of a validator of this chain.
    ///
    /// # Errors
    /// [`NodeError::NotAdmitted`] if no other node would talk to this one, [`NodeError::NoValidatorKey`] if it should vote and can't.
    pub fn are_of_validator(&self, genesis: &Genesis) -> Result<bool, NodeError> {
        let node = self.node_id();
        if genesis.admitted().is_some_and(|admitted| !admitted.contains(&node)) {
            return Err(NodeError::NotAdmitted { node });
        }
        let Some(listed) = genesis.validators.iter().find(|listed| listed.node == node) else {
            return Ok(false);
        };
        match &self.validator {
            Some(key) if key.public() == listed.key => Ok(true),
            _ => Err(NodeError::NoValidatorKey { name: listed.name.clone() }),
        }
    }
}

/// Keeps other processes out of a data directory for as long as it lives, and no longer: the system releases it when
/// the process ends, however it ends.
#[derive(Debug)]
pub struct DataLock {
    _file: File,
}

impl Home {
    /// The home in this folder, which need not exist yet.
    pub fn new(root: impl Into<PathBuf>) -> Home {
        Home { root: root.into(), access: Access::Owner }
    }

    /// Returns the same home, whose key and token files may grant `access`.
    #[must_use]
    pub fn with_access(&self, access: Access) -> Home {
        Home { root: self.root.clone(), access }
    }

    /// The folder.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The configuration file.
    pub fn config_path(&self) -> PathBuf {
        self.root.join("config.toml")
    }

    /// The genesis file.
    pub fn genesis_path(&self) -> PathBuf {
        self.root.join("genesis.json")
    }

    /// The folder of the key files.
    pub fn keys_path(&self) -> PathBuf {
        self.root.join("keys")
    }

    /// The key of the node's network identity.
    pub fn node_key_path(&self) -> PathBuf {
        self.keys_path().join("node.key")
    }

    /// The key the node votes with.
    pub fn validator_key_path(&self) -> PathBuf {
        self.keys_path().join("validator.key")
    }

    /// The folder of the databases.
    pub fn data_path(&self) -> PathBuf {
        self.root.join("data")
    }

    /// The socket for who runs the node, in a folder that lets nobody else in.
    pub fn admin_socket(&self) -> PathBuf {
        self.data_path().join("admin.sock")
    }

    /// Makes the folders, for their owner alone (0700). Existing ones stay as they are.
    ///
    /// # Errors
    /// If one can't be made.
    pub fn create(&self) -> Result<(), NodeError> {
        for path in [self.root.clone(), self.keys_path(), self.data_path()] {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&path)
                .map_err(NodeError::file("make", &path))?;
        }
        Ok(())
    }

    /// Refuses a folder that lacks what a node can't start without.
    ///
    /// # Errors
    /// [`NodeError::NoHome`] with the first missing file, or [`NodeError::Missing`] if the folder was a home; or if the system can't tell.
    pub fn require(&self) -> Result<(), NodeError> {
        if !exists(&self.genesis_path())? {
            return Err(NodeError::NoHome { home: self.root.clone(), missing: "genesis.json" });
        }
        let key = self.node_key_path();
        match exists(&key)? {
            true => Ok(()),
            false if exists(&self.validator_key_path())? => Err(NodeError::Missing { path: key }),
            false => Err(NodeError::NoHome { home: self.root.clone(), missing: "keys/node.key" }),
        }
    }

    /// The configuration: the home's file, if there is one, under the environment and `overrides`.
    ///
    /// # Errors
    /// Every problem of the configuration.
    pub fn config(&self, overrides: &Overrides) -> Result<Config, NodeError> {
        let path = self.config_path();
        // A broken link must be an error, not a node that runs on defaults.
        let file = (path.exists() || path.is_symlink()).then_some(path.as_path());
        Ok(Config::load(file, overrides)?)
    }

    /// The genesis, checked.
    ///
    /// # Errors
    /// If the file can't be read or breaks a rule.
    pub fn genesis(&self) -> Result<Genesis, NodeError> {
        read_genesis(&self.genesis_path())
    }

    /// The node's keys. `password` is asked only if a key is encrypted.
    ///
    /// # Errors
    /// If a key file can't be used.
    pub fn keys(&self, password: &PasswordSource) -> Result<Keys, NodeError> {
        let validator = self.validator_key_path();
        Ok(Keys {
            node: keys::load_with(&self.node_key_path(), password, self.access)?,
            validator: exists(&validator)?
                .then(|| keys::load_with(&validator, password, self.access))
                .transpose()?,
        })
    }

    /// The bearer token in a file of the home, or elsewhere if the path is absolute.
    ///
    /// # Errors
    /// If the file can't be read, others may read it, or it holds no token.
    pub fn token(&self, path: &Path) -> Result<Token, NodeError> {
        let path = self.root.join(path);
        let document = keys::read_secret(&path, self.access)?;
        Token::parse(document.text()).map_err(|source| NodeError::Token { path, source })
    }

    /// Takes the data directory for this process.
    ///
    /// # Errors
    /// [`NodeError::Locked`] with the process that has it.
    pub fn lock(&self) -> Result<DataLock, NodeError> {
        let data = self.data_path();
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&data)
            .map_err(NodeError::file("make", &data))?;
        let path = data.join("LOCK");
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let mut file = options.open(&path).map_err(NodeError::file("open", &path))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(NodeError::Locked { holder: holder(&mut file), path });
            }
            Err(TryLockError::Error(error)) => return Err(NodeError::file("lock", &path)(error)),
        }
        file.set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| write!(file, "{}", std::process::id()))
            .map_err(NodeError::file("write", &path))?;
        Ok(DataLock { _file: file })
    }
}

fn exists(path: &Path) -> Result<bool, NodeError> {
    path.try_exists().map_err(NodeError::file("read", path))
}

/// What the holder of a lock wrote: its process id.
fn holder(file: &mut File) -> String {
    let mut text = String::new();
    match file.take(20).read_to_string(&mut text) {
        Ok(_) if !text.is_empty() => text,
        _ => "of unknown id".into(),
    }
}

#[cfg(test)]
mod tests;
