//! State sync: a node that cannot or should not replay blocks fetches a snapshot from its peers.
//!
//! Nodes tell each other which blocks they hold. When [`StateSync`] decides on a snapshot, one peer chooses a recent
//! sealed height and up to three more export the same one. Each [`SnapshotServer`] then serves parts, which the
//! requester verifies one by one, so no peer is trusted. The replica keeps running until the snapshot is complete. The host
//! then closes it, installs the snapshot and opens it again, and block sync continues from there.

mod client;
mod download;
mod message;
mod policy;
mod server;
#[cfg(test)]
mod tests;

pub use client::{StateSync, SyncAction, SyncPhase, SyncProgress};
pub use message::{Holding, SyncRequest, SyncResponse};
pub use policy::SyncMode;
pub use server::SnapshotServer;

// A snapshot must hold the headers that an engine starts from.
const _: () =
    assert!(witan_ledger::snapshot::HEADERS_PER_MEMBER >= witan_consensus::engine::PROPOSERS_A_MEMBER);
