//! The node's status and health, and the explanation of what is wrong.

mod explain;
mod membership;
mod moves;
mod network;

use super::Handles;
use super::ledgers::{Ledgers, UnguardedStores};
use crate::chaos::faults::Faults;
use crate::health::disk::DiskWatch;
use explain::LockCache;
use std::sync::Arc;
use witan_p2p::Network;
use witan_storage::ConsensusLog;

/// Reports on the node and its network. It changes nothing.
#[derive(Debug)]
pub(crate) struct Diagnosis {
    ledgers: Arc<Ledgers>,
    /// Operators and recovery planners need the heights of withheld ledgers too.
    unguarded: UnguardedStores,
    name: String,
    mempool: witan_ledger::Limits,
    network: Network,
    disk: Arc<DiskWatch>,
    faults: Arc<Faults>,
    /// The source of equivocation evidence.
    log: ConsensusLog,
    lock_cache: LockCache,
}

impl Diagnosis {
    pub(super) fn new(ledgers: Arc<Ledgers>, unguarded: UnguardedStores, handles: &Handles) -> Diagnosis {
        Diagnosis {
            ledgers,
            unguarded,
            name: handles.name.clone(),
            mempool: handles.mempool,
            network: handles.network.clone(),
            disk: Arc::clone(&handles.disk),
            faults: Arc::clone(&handles.faults),
            log: handles.log.clone(),
            lock_cache: LockCache::default(),
        }
    }
}
