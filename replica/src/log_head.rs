//! The stored identity of a consensus log, and the part in a group that follows from it.

use borsh::{BorshDeserialize, BorshSerialize};
use witan_consensus::engine::Seq;
use witan_ledger::configuration::Certificate;
use witan_types::{Epoch, LogId, Wire};

/// The facts about a group's consensus log that outlive its records.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct LogHead {
    /// The log's ID.
    pub id: LogId,
    pub(crate) grant: Grant,
    /// The epoch of the records above `start`.
    pub epoch: Epoch,
    /// The last sequence number of earlier epochs or of lost records. Numbers ascend across epochs, so that one witness
    /// detects any loss.
    pub start: Seq,
    /// The latest recovery of the root group that this node accepted. The ledger has it only after its first block.
    pub(crate) recovery: Option<Certificate>,
}

impl Wire for LogHead {
    const MAX_BYTES: usize = 64 + Certificate::MAX_BYTES;
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) enum Grant {
    /// An epoch has listed the ID.
    Granted,
    /// The ID is new, and the node does not ask for it to be listed unless it is a joiner.
    Drawn,
    /// The node asks until an epoch lists the ID.
    Requested,
}

/// A node's part in a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// It is not a member.
    Follower,
    /// The operators have added it, and it becomes a member once it has caught up.
    Joining,
    /// It is a member with the right to vote.
    Voter,
    /// It is a member whose log is not the listed one, and waits for its operator to ask for a rejoin.
    Lost,
    /// It is a member that has asked for its vote back.
    Rejoining,
}
