//! Why a stored ledger can't be opened.

use witan_types::{ChainId, GroupId, Hash, Height, Key};

/// The reason for which a ledger cannot be opened. Each is a fault of this node's disk or setup, and stops the node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LedgerError {
    /// The stored state is not the one that was signed for the stored block.
    #[error("the stored state at height {height} has root {found}, but the block's outcome has {expected}")]
    Corrupt {
        /// Height of the newest stored block.
        height: Height,
        /// The root in the stored outcome.
        expected: Hash,
        /// The root of the stored entries.
        found: Hash,
    },
    /// A block that must be stored is not.
    #[error("the {what} at height {height} is missing from the store, whose tip is at {tip}")]
    Missing {
        /// What is missing.
        what: &'static str,
        /// Where.
        height: Height,
        /// Height of the newest stored block.
        tip: Height,
    },
    /// A record under a reserved key that can't be read.
    #[error("can't decode the record under the reserved key {key:?}: {why}")]
    Record {
        /// Which.
        key: Key,
        /// What is wrong with it.
        why: String,
    },
    /// The stored ledger belongs to another network or group.
    #[error(
        "the store belongs to chain {chain}, group {group}, which does not match this node's configuration"
    )]
    OtherChain {
        /// The stored chain.
        chain: ChainId,
        /// The stored group.
        group: GroupId,
    },
    /// The genesis has no such group.
    #[error("genesis has no group {0}")]
    UnknownGroup(GroupId),
}
