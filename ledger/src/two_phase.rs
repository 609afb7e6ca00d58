//! Two-phase commit over consensus: the group of a transaction's first key coordinates it, and its chain is the
//! coordinator's log, so that no crash of a node blocks anything (Gray and Lamport, "Consensus on Transaction Commit",
//! 2006, section 1). Read `coordinator` first, then `participant`; what each remembers is in the table beside it.

mod coordinator;
mod coordinator_table;
mod ended;
mod faults;
mod message;
mod part;
mod participant;
mod participant_table;
mod route;
#[cfg(test)]
mod tests;

pub(crate) use coordinator::PREPARE_BYTES;
pub(crate) use coordinator_table::CoordinatorTable;
pub use coordinator_table::{CoordinatorRecord, CoordinatorStage};
pub use ended::Expiry;
pub(crate) use ended::{EndedIds, EndedRecord, MAX_ENDED_AT_ONCE};
pub(crate) use faults::Planted;
pub use faults::PlantedFault;
pub use message::{Answer, Decision, Message, Refusal};
pub(crate) use participant::Prepare;
pub(crate) use participant_table::ParticipantTable;
pub use participant_table::{ParticipantRecord, ParticipantStage};
pub use route::Route;
pub(crate) use route::Routes;

use crate::locks::Mode;
use std::collections::BTreeMap;
use witan_types::{GroupId, Key, Op, Transaction};

/// The keys that a transaction uses of a group, with their modes.
pub(crate) type Modes = BTreeMap<Key, Mode>;

/// Where a transaction executes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Place {
    /// In this group alone.
    Here,
    /// Here and in these groups, ascending; this one coordinates.
    Across(Vec<GroupId>),
    /// Another group is its first key's.
    Elsewhere,
}

/// Whether a transaction changes nothing.
pub(crate) fn only_reads(transaction: &Transaction) -> bool {
    transaction.ops.iter().all(|op| matches!(op, Op::Get { .. }))
}
