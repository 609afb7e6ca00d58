//! Reads of blocks, state and history. They use the latest flushed state.

mod chain;
mod configuration;
mod consistent;
mod listing;
mod locks;
mod remote;
mod scan;
mod slot_load;
mod state;

pub(super) use consistent::Scanner;

use super::ledgers::Ledgers;
use std::sync::Arc;
use witan_storage::ConsensusLog;

/// Serves reads from the hosted ledgers, and verified ones from other nodes.
#[derive(Debug)]
pub(crate) struct Reader {
    pub(super) ledgers: Arc<Ledgers>,
    /// The source of equivocation evidence.
    pub(super) log: ConsensusLog,
}
