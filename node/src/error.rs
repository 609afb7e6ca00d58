//! The errors that prevent a node from starting or force it to stop.

use crate::config::ConfigError;
use std::path::{Path, PathBuf};
use witan_ledger::LedgerError;
use witan_p2p::NetworkError;
use witan_rpc::RpcStartError;
use witan_rpc::server::TokenError;
use witan_storage::StorageError;
use witan_types::{GenesisError, NodeId};

/// A node failure. Its message names the problem, the file or value involved, and the remedy.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A file or directory operation failed.
    #[error("can't {what} {}: {source}", path.display())]
    File {
        /// The operation, such as "read", "write" or "create".
        what: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The directory is not a node home.
    #[error("{} is not a node's home directory ({missing} is missing): create one with `witan init --home {}`", home.display(), home.display())]
    NoHome {
        /// The directory.
        home: PathBuf,
        /// The first missing file.
        missing: &'static str,
    },
    /// A file to be created already exists.
    #[error("{} already exists: nothing was changed; choose another --home, or move it away", path.display())]
    Exists {
        /// The existing file.
        path: PathBuf,
    },
    /// Another process holds the lock on the data directory.
    #[error("{} is in use by process {holder}: stop it first, because two nodes sharing a home would sign conflicting votes", path.display())]
    Locked {
        /// The lock file.
        path: PathBuf,
        /// The process id recorded in the lock file.
        holder: String,
    },
    /// The node is a validator on a system where fsynced writes may not survive a power loss.
    #[error(
        "a validator can't run on {system}: RocksDB's syncs do not flush the disk's cache there, so a power loss could erase \
         votes; run it on Linux (followers and devnets run here)"
    )]
    NoDurableSync {
        /// The operating system.
        system: &'static str,
    },
    /// The genesis file cannot be parsed.
    #[error("{} is not a valid genesis file: {why}", path.display())]
    GenesisFile {
        /// The genesis file.
        path: PathBuf,
        /// The parse error.
        why: String,
    },
    /// The genesis fails validation.
    #[error("{}: {source}", path.display())]
    Genesis {
        /// The genesis file.
        path: PathBuf,
        /// The violated rule.
        source: GenesisError,
    },
    /// A key file is unusable.
    #[error("key file {}: {why}", path.display())]
    Key {
        /// The key file.
        path: PathBuf,
        /// The problem and its remedy.
        why: String,
    },
    /// A token file contains no valid token.
    #[error("token file {}: {source}; generate a token with `openssl rand -hex 32`", path.display())]
    Token {
        /// The token file.
        path: PathBuf,
        /// The parse error.
        source: TokenError,
    },
    /// A storage operation failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The ledger on disk is inconsistent.
    #[error("{0}: move the data folder away and start again, and the node fetches everything from its peers")]
    Ledger(#[from] LedgerError),
    /// The light client verifier cannot be built from the genesis.
    #[error(transparent)]
    Light(#[from] witan_light::LightError),
    /// The peer-to-peer network failed to start.
    #[error("{0}{remedy}", remedy = network_remedy(.0))]
    Network(#[from] NetworkError),
    /// The JSON-RPC server failed to start.
    #[error(transparent)]
    Rpc(#[from] RpcStartError),
    /// The metrics server failed to start.
    #[error("can't serve metrics: {0}; choose another metrics.listen, or \"off\"")]
    Metrics(String),
    /// The operating system could not create a thread or runtime.
    #[error("can't start a thread: {0}")]
    Thread(#[source] std::io::Error),
    /// The event loop panicked, because of a bug or a forked chain.
    #[error(
        "the event loop panicked; see the message above. If it reports two different blocks, the chain has \
         forked: see \"A forked chain\" in docs/recovery.md. Otherwise this is a bug in Witan: please \
         report it with the log"
    )]
    Panicked,
    /// Genesis lists the validator key with a different node id.
    #[error(
        "the ledger lists this validator key with node id {listed}, but keys/node.key is {own}: restore that node key, \
         or set node.newcomer = true if it has been rotated"
    )]
    OtherNode {
        /// The node id in genesis.
        listed: NodeId,
        /// The node id of this home.
        own: NodeId,
    },
    /// Genesis lists the node as a validator, but its validator key is missing or does not match.
    #[error(
        "the ledger lists this node as validator {name}, but keys/validator.key is missing or is a different \
         key: restore the listed key together with signed/. A non-voting node needs its own home (`witan \
         init --follower`). If the key has been rotated, set node.newcomer = true"
    )]
    NoValidatorKey {
        /// The validator's name in genesis.
        name: String,
    },
    /// The genesis of a permissioned network does not list this node.
    #[error(
        "the network is permissioned, and the ledger lists node {node} neither in validators nor in \
         followers, so no member would accept its connections. Use the home of a listed node, or set \
         node.newcomer = true if the operators have added or rotated this key since"
    )]
    NotAdmitted {
        /// This node's id.
        node: NodeId,
    },
    /// The chain has moved to a protocol version that this release lacks.
    #[error(
        "the network has moved to protocol version {needed}, but this release (witan {}) supports only up to \
         version {}: install a release that supports version {needed} and start the node again. Its data is intact",
        env!("CARGO_PKG_VERSION"),
        witan_types::NEWEST_PROTOCOL
    )]
    UnsupportedProtocol {
        /// The version of the next epoch.
        needed: u32,
    },
    /// An existing home lacks a file that must be restored from a backup.
    #[error("{} is missing: restore that file, and start again", path.display())]
    Missing {
        /// The missing file.
        path: PathBuf,
    },
    /// `node.follow` names a shard that this node does not know.
    #[error(
        "node.follow lists group {unknown}, but the shards are {}. List a shard that was added later once this node has synced",
        list(groups)
    )]
    NoGroup {
        /// The configured group id.
        unknown: u32,
        /// The group ids of all shards.
        groups: Vec<u32>,
    },
    /// A snapshot file is invalid.
    #[error("cannot use the snapshot {}: {why}", path.display())]
    Snapshot {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// A snapshot could not be created.
    #[error("cannot create the snapshot {}: {why}", path.display())]
    CreateSnapshot {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// Blocks could not be copied to a file.
    #[error("cannot copy the blocks of group {group}: {why}")]
    WriteBlocks {
        /// The group.
        group: witan_types::GroupId,
        /// The reason.
        why: String,
    },
    /// The verification of a ledger could not finish.
    #[error("cannot verify the ledger: {0}")]
    Verify(String),
    /// The node has never run.
    #[error("{} has no ledger yet: start the node, or restore a snapshot", home.display())]
    NoLedger {
        /// The home directory.
        home: PathBuf,
    },
    /// No usable password could be obtained.
    #[error("no password: {0}")]
    Password(String),
    /// The certificate or key of `rpc.tls` is unusable.
    #[error("cannot use {} for rpc.tls: {why}", path.display())]
    Tls {
        /// The certificate file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// The trace exporter failed to start.
    #[error("can't export traces: check tracing.endpoint and the OTEL_EXPORTER_OTLP_* environment variables")]
    Tracing,
    /// The list of named tokens is unusable.
    #[error("token list {}: {why}", path.display())]
    TokenList {
        /// The file.
        path: PathBuf,
        /// The problems.
        why: String,
    },
    /// A remote signer cannot start, or a node cannot start with its signer. The text has the cause and the remedy.
    #[error("{0}")]
    Signer(String),
}

fn network_remedy(error: &NetworkError) -> &'static str {
    match error {
        NetworkError::Listen { .. } => "; choose another p2p.listen, or stop the process that uses the port",
        NetworkError::NoKey(_) => "; correct this node id in p2p.peers or genesis.json",
        NetworkError::Libp2p(_) => "",
    }
}

fn list(groups: &[u32]) -> String {
    groups.iter().map(u32::to_string).collect::<Vec<_>>().join(", ")
}

impl NodeError {
    /// Returns a `map_err` adapter for a failed operation `what` on `path`.
    pub(crate) fn file(what: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> NodeError {
        let path = path.to_owned();
        move |source| NodeError::File { what, path, source }
    }
}
