//! Errors of local network operations.

use super::command;
use std::path::{Path, PathBuf};
use witan_types::{EngineKind, GenesisError};

/// An error from a local network. Its message states the problem, the value involved and the
/// remedy.
#[derive(Debug, thiserror::Error)]
pub enum LocalError {
    /// A file operation failed.
    #[error("cannot {what} {}: {source}", path.display())]
    File {
        /// The operation attempted.
        what: &'static str,
        /// The file's path.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// No network has this name.
    #[error("there is no network {name:?} in {}: create one with `{}`, or select another with --dir and --name", dir.display(), command(&dir.join(name), "dev"))]
    Missing {
        /// The requested name.
        name: String,
        /// The directory searched.
        dir: PathBuf,
    },
    /// A network with this name already exists.
    #[error("{} already contains a network: resume it with `{}`, or add --reset to recreate it", folder.display(), command(folder, "testnet up"))]
    Exists {
        /// The existing network's folder.
        folder: PathBuf,
    },
    /// One of the network's files is invalid.
    #[error(
        "{} is not a valid network file: {why}; recreate the network with `{}`",
        path.display(),
        command(path.parent().unwrap_or(path), "dev --reset")
    )]
    Description {
        /// The file's path.
        path: PathBuf,
        /// The cause.
        why: String,
    },
    /// The network specification is invalid.
    #[error("{0}")]
    Spec(String),
    /// The operation is not possible in the network's current state.
    #[error("{0}")]
    Unable(String),
    /// A crash-fault-tolerant engine was requested for a network that is not permissioned.
    #[error(
        "{0} does not tolerate Byzantine nodes, so it needs a permissioned network: add --permissioned, \
         or use hotstuff or pbft"
    )]
    NeedsPermission(EngineKind),
    /// A permissioned network has no spare node identity left in its genesis.
    #[error(
        "{node} cannot join: the permissioned genesis has no spare node identity left; recreate the \
         network with `{}`, or use an open network",
        command(folder, "dev --reset --permissioned")
    )]
    NoSpare {
        /// The name of the node to add.
        node: String,
        /// The network's folder.
        folder: PathBuf,
    },
    /// The generated genesis is invalid.
    #[error(transparent)]
    Genesis(#[from] GenesisError),
    /// No node has this name.
    #[error("there is no node {name:?}: the network has {known}")]
    NoNode {
        /// The requested name.
        name: String,
        /// The names of the existing nodes.
        known: String,
    },
    /// Another program is using a node's port.
    #[error(
        "port {port} of {node} is in use by another program: stop that program, or select free ports with --port-base 0"
    )]
    PortTaken {
        /// The node's name.
        node: String,
        /// The port in use.
        port: u16,
    },
    /// No range of free ports was found.
    #[error("cannot find {wanted} consecutive free ports")]
    NoPorts {
        /// The number of consecutive ports needed.
        wanted: u16,
    },
    /// A process could not be started or stopped.
    #[error("{node}: {why}")]
    Process {
        /// The node's name.
        node: String,
        /// The cause.
        why: String,
    },
    /// A node exited unexpectedly.
    #[error("{node} exited unexpectedly; last lines of {}:\n{tail}", log.display())]
    Ended {
        /// The node's name.
        node: String,
        /// The path of the node's log.
        log: PathBuf,
        /// The log's last lines.
        tail: String,
    },
    /// Nodes did not become ready before the timeout.
    #[error("not ready after {seconds} s: {nodes}; see `{}`", command(folder, "testnet logs"))]
    NotReady {
        /// The network's folder.
        folder: PathBuf,
        /// The time waited.
        seconds: u64,
        /// The state of each node that is not ready.
        nodes: String,
    },
}

impl LocalError {
    /// Returns a `map_err` closure that adds the operation and path to an I/O error.
    pub(crate) fn file(what: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> LocalError {
        let path = path.to_owned();
        move |source| LocalError::File { what, path, source }
    }
}
