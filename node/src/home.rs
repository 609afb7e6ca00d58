//! The node's home directory, which contains all of its files.
//!
//! ```text
//! config.toml          node-local settings
//! genesis.json         the parameters on which all validators agree
//! tokens.json          the named RPC tokens, if there are any
//! incarnation          in a local network, the ID that a revert or a reset changes
//! keys/node.key        the network identity key
//! keys/validator.key   the consensus signing key; a node without one is a follower
//! keys/validator-next.key   the key that replaces it, during a rotation
//! keys/validator.pub   with a remote signer, its public keys, in place of those two
//! data/                the databases, the process lock and the admin socket
//! ```

pub use crate::genesis_file::{MAX_GENESIS_BYTES, read_genesis};

use crate::config::{Config, Overrides};
use crate::error::NodeError;
use crate::keys::{self, Access, PasswordSource};
use std::fs::{DirBuilder, File, TryLockError};
use std::io::{Read as _, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use witan_rpc::server::TlsIdentity;
use witan_rpc::server::Token;
use witan_rpc::view::Incarnation;
use witan_types::{Genesis, NodeId, SecretKey};

/// The file name of [`Home::snapshot_marker_path`].
pub(crate) const SNAPSHOT_MARKER: &str = "LAST-SNAPSHOT";
const MAX_CERTIFICATE_BYTES: u64 = 1024 * 1024;
const MAX_INCARNATION_BYTES: u64 = 64;

/// A node's home directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Home {
    root: PathBuf,
    access: Access,
}

/// A node's secret keys.
#[derive(Debug, Clone)]
pub struct Keys {
    /// The network identity key.
    pub node: SecretKey,
    /// The consensus signing key; `None` for a follower.
    pub validator: Option<SecretKey>,
}

impl Keys {
    /// Returns the node id, which is the public network identity key.
    pub fn node_id(&self) -> NodeId {
        NodeId(witan_types::Hash(self.node.public().0))
    }

    /// Returns whether these keys belong to a validator of the chain.
    ///
    /// # Errors
    /// [`NodeError::NotAdmitted`] if a permissioned network does not list the node, or [`NodeError::NoValidatorKey`] if
    /// it is listed as a validator but lacks the matching key.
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

/// An exclusive lock on a data directory, released on drop or when the process ends, even by a crash.
#[derive(Debug)]
pub struct DataLock {
    _file: File,
}

impl Home {
    /// Creates a handle for the home at `root`, which need not exist yet.
    pub fn new(root: impl Into<PathBuf>) -> Home {
        Home { root: root.into(), access: Access::Owner }
    }

    /// Returns the same home, whose key and token files may grant `access`.
    #[must_use]
    pub fn with_access(&self, access: Access) -> Home {
        Home { root: self.root.clone(), access }
    }

    /// Returns the home's path.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the path of the configuration file.
    pub fn config_path(&self) -> PathBuf {
        self.root.join("config.toml")
    }

    /// Returns the path of the genesis file.
    pub fn genesis_path(&self) -> PathBuf {
        self.root.join("genesis.json")
    }

    /// Returns the path of the list of named RPC tokens.
    pub fn tokens_path(&self) -> PathBuf {
        self.root.join("tokens.json")
    }

    /// Returns the path of the key directory.
    pub fn keys_path(&self) -> PathBuf {
        self.root.join("keys")
    }

    /// Returns the path of the network identity key.
    pub fn node_key_path(&self) -> PathBuf {
        self.keys_path().join("node.key")
    }

    /// Returns the path of the consensus signing key.
    pub fn validator_key_path(&self) -> PathBuf {
        self.keys_path().join("validator.key")
    }

    /// Returns the path of the key that replaces the consensus signing key during a rotation.
    pub fn next_validator_key_path(&self) -> PathBuf {
        self.keys_path().join("validator-next.key")
    }

    /// Returns the path of the list of a remote signer's public keys.
    pub fn signer_keys_path(&self) -> PathBuf {
        self.keys_path().join("validator.pub")
    }

    /// Returns whether the node has a validator key, here or at a remote signer.
    pub fn has_validator_key(&self) -> bool {
        self.validator_key_path().exists()
            || self.signer_keys_path().exists()
            || self.config(&Overrides::default()).is_ok_and(|config| config.signer.address.0.is_some())
    }

    /// Returns the path of the file that makes a validator ask for its vote back when it starts.
    pub fn rejoin_request_path(&self) -> PathBuf {
        self.data_path().join("REJOIN")
    }

    /// Returns the path of the validators' discovered addresses.
    pub fn address_book_path(&self) -> PathBuf {
        self.data_path().join("addresses")
    }

    /// Returns the path of an empty file whose modification time is that of the latest `witan snapshot create`.
    pub fn snapshot_marker_path(&self) -> PathBuf {
        self.data_path().join(SNAPSHOT_MARKER)
    }

    /// Returns the path of the data directory.
    pub fn data_path(&self) -> PathBuf {
        self.root.join("data")
    }

    /// Returns the path of the admin socket, inside the owner-only data directory.
    pub fn admin_socket(&self) -> PathBuf {
        self.data_path().join("admin.sock")
    }

    /// Creates the directories with mode 0700. Existing ones are left unchanged.
    ///
    /// # Errors
    /// If a directory cannot be created.
    pub fn create(&self) -> Result<(), NodeError> {
        for path in [self.root.clone(), self.keys_path(), self.data_path()] {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&path)
                .map_err(NodeError::file("create", &path))?;
        }
        Ok(())
    }

    /// Checks that the files required for startup exist.
    ///
    /// # Errors
    /// [`NodeError::NoHome`] with the first missing file, [`NodeError::Missing`] if a validator's home lacks its node
    /// key, or [`NodeError::File`] if the check itself fails.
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

    /// Loads the home's configuration file, if present, then applies the environment and `overrides`.
    ///
    /// # Errors
    /// Returns every problem in the configuration.
    pub fn config(&self, overrides: &Overrides) -> Result<Config, NodeError> {
        let path = self.config_path();
        // A dangling symlink must be an error, not a silent fallback to the defaults.
        let file = (path.exists() || path.is_symlink()).then_some(path.as_path());
        Ok(Config::load(file, overrides)?)
    }

    /// Reads and validates the genesis.
    ///
    /// # Errors
    /// If the file cannot be read or is invalid.
    pub fn genesis(&self) -> Result<Genesis, NodeError> {
        read_genesis(&self.genesis_path())
    }

    /// Reads the incarnation, which only the homes of a local network have.
    pub(crate) fn incarnation(&self) -> Result<Option<Incarnation>, NodeError> {
        let path = self.root.join("incarnation");
        if !exists(&path)? {
            return Ok(None);
        }
        let mut text = String::new();
        let invalid =
            |why| std::io::Error::other(format!("{why}: copy the file from the local network's directory"));
        File::open(&path)
            .and_then(|file| file.take(MAX_INCARNATION_BYTES).read_to_string(&mut text))
            .and_then(|_| text.trim().parse().map(Some).map_err(invalid))
            .map_err(NodeError::file("read", &path))
    }

    /// Loads the node's keys. `password` is used only for encrypted keys.
    ///
    /// # Errors
    /// If a key file is unusable.
    pub fn keys(&self, password: &PasswordSource) -> Result<Keys, NodeError> {
        let validator = self.validator_key_path();
        Ok(Keys {
            node: keys::load_with(&self.node_key_path(), password, self.access)?,
            validator: exists(&validator)?
                .then(|| keys::load_with(&validator, password, self.access))
                .transpose()?,
        })
    }

    /// Loads the next consensus signing key, if a rotation has made one.
    ///
    /// # Errors
    /// If the key file is unusable.
    pub fn next_validator_key(&self, password: &PasswordSource) -> Result<Option<SecretKey>, NodeError> {
        let path = self.next_validator_key_path();
        exists(&path)?.then(|| keys::load_with(&path, password, self.access)).transpose()
    }

    /// Returns whether the certificate or its key can be read only once, and opening it may block.
    pub fn has_tls_pipe(&self, rpc: &crate::config::Rpc) -> bool {
        rpc.tls.0.iter().chain(&rpc.tls_key.0).any(|path| self.is_stream(path))
    }

    pub(crate) fn is_stream(&self, path: &Path) -> bool {
        self.root.join(path).metadata().is_ok_and(|file| !file.is_file() && !file.is_dir())
    }

    /// Reads the RPC server's certificate and key, if the configuration names them.
    ///
    /// # Errors
    /// If a file is unusable, or other users have access to the key.
    pub fn tls_identity(&self, rpc: &crate::config::Rpc) -> Result<Option<TlsIdentity>, NodeError> {
        let Some(chain) = rpc.tls.0.as_ref().map(|path| self.root.join(path)) else { return Ok(None) };
        let refuse = |why: String| NodeError::Tls { path: chain.clone(), why };
        let certificates = witan_input::Document::read(&chain, MAX_CERTIFICATE_BYTES).map_err(|error| {
            // Only a decoding error has a position.
            refuse(match error.problems.iter().any(|problem| problem.position.is_some()) {
                true => "it is not text: convert a DER or PKCS #12 file to PEM".into(),
                false => error.details(),
            })
        })?;
        if !certificates.text().contains("CERTIFICATE-----") {
            return Err(refuse("found no certificate in PEM format".into()));
        }
        let key_path = match &rpc.tls_key.0 {
            Some(path) => self.root.join(path),
            None if certificates.text().contains("PRIVATE KEY") => chain.clone(),
            None => return Err(refuse("it has no private key: set rpc.tls_key to the key's file".into())),
        };
        let key = keys::read_secret(&key_path, self.access)?;
        TlsIdentity::from_pem(certificates.text(), key.text())
            .map(Some)
            .map_err(|error| refuse(format!("{error} (key file: {})", key_path.display())))
    }

    /// Reads the bearer token from `path`, which is relative to the home unless absolute.
    ///
    /// # Errors
    /// If the file cannot be read, its mode is too permissive, or it contains no valid token.
    pub fn token(&self, path: &Path) -> Result<Token, NodeError> {
        let path = self.root.join(path);
        let document = keys::read_secret(&path, self.access)?;
        Token::parse(document.text()).map_err(|source| NodeError::Token { path, source })
    }

    /// Checks that no process holds the data directory's lock, without writing anything.
    ///
    /// # Errors
    /// [`NodeError::Locked`] if one does.
    pub fn require_stopped(&self) -> Result<(), NodeError> {
        let path = self.data_path().join("LOCK");
        let Ok(mut file) = File::open(&path) else { return Ok(()) };
        match file.try_lock_shared() {
            Err(TryLockError::WouldBlock) => Err(NodeError::Locked { holder: holder(&mut file), path }),
            Ok(()) | Err(TryLockError::Error(_)) => Ok(()),
        }
    }

    /// Locks the data directory for this process.
    ///
    /// # Errors
    /// [`NodeError::Locked`] if another process holds the lock, or [`NodeError::File`] on an I/O error.
    pub fn lock(&self) -> Result<DataLock, NodeError> {
        let data = self.data_path();
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&data)
            .map_err(NodeError::file("create", &data))?;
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

/// Reads the holder's process id from the lock file.
fn holder(file: &mut File) -> String {
    let mut text = String::new();
    match file.take(20).read_to_string(&mut text) {
        Ok(_) if !text.is_empty() => text,
        _ => "(unknown id)".into(),
    }
}

#[cfg(test)]
mod tests;
