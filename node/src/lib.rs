//! A Witan node: it connects the pure replicas of `witan-replica` to RocksDB, libp2p and JSON-RPC.
//!
//! One thread, the event loop, owns the replica of every group that the node hosts. Worker threads verify peer messages and
//! client signatures before the loop sees them. The loop steps a replica and hands its effects to the network and to two disk
//! writers, whose acknowledgements come back as events. RPC threads read the ledger directly, so a slow client never delays
//! consensus.
//!
//! Each module depends only on those below it:
//!
//! | Module | Responsibility |
//! |---|---|
//! | `run` | startup, its dry run ([`preflight`]), wiring and shutdown |
//! | `api` | answers to clients, the owner and peers |
//! | `ingress` | verification of incoming messages and transactions |
//! | `remote` | proved reads and forwarded transactions for groups hosted elsewhere |
//! | `state_sync` | fetching snapshots from peers, and serving them |
//! | [`signer`] | the remote signer's process, and the node's connection to it |
//! | `runtime` | the event loop, disk writers, tree checkpoints and outgoing messages |
//! | [`maintenance`] | snapshot files, disk usage and verification |
//! | [`prune`] | deletion of old blocks |
//! | `chaos` | fault injection on devnets |
//! | `health` | disk latency, progress and metrics |
//! | `certificate` | validity and renewal of the TLS certificate |
//! | `os` | clock, signals, thread priorities and logging |
//! | [`tokens`], [`home`], [`genesis_file`], [`keys`], [`config`] | the files of a node |
//!
//! A program runs a node from a home that `witan init` has made:
//!
//! ```no_run
//! use std::path::Path;
//! use witan_node::config::Overrides;
//! use witan_node::keys::PasswordSource;
//!
//! let mut overrides = Overrides::default();
//! overrides.set("rpc.listen", "127.0.0.1:9001");
//! // Returns after SIGTERM or Ctrl-C.
//! witan_node::run(Path::new("witan-home"), &overrides, &PasswordSource::choose(None))?;
//! # Ok::<(), witan_node::NodeError>(())
//! ```

mod api;
mod certificate;
mod chaos;
pub mod config;
mod error;
#[cfg(test)]
mod fixtures;
pub mod genesis_file;
mod health;
pub mod home;
mod ingress;
pub mod keys;
mod log_keys;
pub mod maintenance;
mod os;
pub mod prune;
mod remote;
mod run;
mod runtime;
pub mod signer;
mod state_sync;
pub mod tokens;
mod topology;
mod wire;

pub use api::epoch_view::epoch_view;
pub use certificate::CertificateStatus;
pub use error::NodeError;
pub use run::{preflight, run};
pub use witan_consensus::equivocation;
pub use witan_p2p::is_node_id;
pub use witan_storage::supported_formats;
