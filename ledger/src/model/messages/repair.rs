//! The messages that repair the channels between two shards.

use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::action::MAX_REPAIR_COMMITS;
use witan_types::codec::bounded;
use witan_types::{Epoch, GroupId, TxId};

/// A step of a repair.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum RepairMessage {
    /// From the root group to a participant: apply these prepared transactions, whose decisions are lost.
    Commit {
        /// Their coordinator.
        coordinator: GroupId,
        /// The transactions.
        #[borsh(deserialize_with = "bounded::<MAX_REPAIR_COMMITS, _, _>")]
        ids: Vec<TxId>,
    },
    /// From the root group to both shards: resume the channels with the other.
    Resume {
        /// The other shard.
        other: GroupId,
        /// Its latest epoch.
        epoch: Epoch,
        /// The position below which the messages to it are skipped.
        outgoing: u64,
        /// The position below which the messages from it are skipped.
        incoming: u64,
    },
    /// From a participant to the coordinator: abort this attempt, unless it is still running.
    Inquire {
        /// The transaction.
        id: TxId,
        /// The attempt that holds locks at the participant.
        attempt: u64,
        /// The position of the next message that the participant consumes. The coordinator may not have resumed yet, and
        /// a reply below it would be skipped.
        consumed: u64,
    },
}
