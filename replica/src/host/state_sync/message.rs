//! The requests and responses of state sync.

use borsh::{BorshDeserialize, BorshSerialize};
use witan_ledger::snapshot::{Part, PartId, RootLink};
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUPS;
use witan_types::{Epoch, GroupId, Height, Wire};

/// The maximum number of links in a response, which bounds the time to verify it.
pub(super) const MAX_LINKS: usize = 1_024;

/// A node's claim about its ledger of one group. It only selects peers to ask.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Holding {
    /// The group.
    pub group: GroupId,
    /// The oldest block that the node can serve.
    pub floor: Height,
    /// The latest sealed block.
    pub sealed: Height,
}

/// A request.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum SyncRequest {
    /// Asks for the peer's holdings.
    Holdings,
    /// Asks for a snapshot at a height in an inclusive range. The peer exports one unless it already has one.
    Prepare {
        /// The group.
        group: GroupId,
        /// The lowest and the highest acceptable height.
        heights: (Height, Height),
    },
    /// Asks for a part of the snapshot of a group at a height.
    Part(GroupId, Height, PartId),
    /// Asks the peer to keep that snapshot, and the blocks after it, for a while longer.
    Retain(GroupId, Height),
    /// Asks for the links after an epoch, from the head of the root group's snapshot at a height.
    Links(Height, Epoch),
}

/// A response.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum SyncResponse {
    /// One holding for each hosted group.
    Holdings(#[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")] Vec<Holding>),
    /// The snapshot at this height is being exported.
    Preparing(Height),
    /// The snapshot at this height can be fetched.
    Ready(Height),
    /// The requested part.
    Part(Part),
    /// The peer has no such snapshot and cannot export it.
    Unavailable,
    /// The peer is at its rate limit, or is exporting another snapshot.
    Busy,
    /// The first of the requested links.
    Links(#[borsh(deserialize_with = "bounded::<MAX_LINKS, _, _>")] Vec<RootLink>),
}

impl Wire for SyncRequest {
    const MAX_BYTES: usize = 64;
}

impl Wire for SyncResponse {
    const MAX_BYTES: usize = 1 + Part::MAX_BYTES;
}
