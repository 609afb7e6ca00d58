//! The node's status and health, and the explanation of what is wrong.

mod explain;
mod membership;
mod moves;
mod network;

pub(super) use explain::LockCache;

use super::ledgers::Ledgers;
use crate::chaos::faults::Faults;
use crate::health::disk::DiskWatch;
use std::sync::Arc;
use witan_p2p::Network;
use witan_storage::ConsensusLog;

/// Reports on the node and its network. It changes nothing.
#[derive(Debug)]
pub(crate) struct Diagnosis {
    pub(super) ledgers: Arc<Ledgers>,
    pub(super) name: String,
    pub(super) mempool: witan_ledger::Limits,
    pub(super) network: Network,
    pub(super) disk: Arc<DiskWatch>,
    pub(super) faults: Arc<Faults>,
    /// The source of equivocation evidence.
    pub(super) log: ConsensusLog,
    pub(super) lock_cache: LockCache,
}
