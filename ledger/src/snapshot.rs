//! Snapshots: a group's state at a sealed height, in parts that each verify against a seal.
//!
//! A snapshot has three kinds of [`Part`]:
//!
//! - the [`Head`], the sealed block whose state it holds;
//! - [`StateChunk`]s, which together cover the state tree;
//! - the [`PastBlock`]s that a node needs in order to continue: one transaction lifetime of receipts for replay
//!   protection, the recent proposers, and the seals that the state still refers to.
//!
//! [`Export`] produces the parts from a store in bounded memory, and [`SnapshotVerifier`] checks them in any order.
//! Snapshot files and state sync both use these two.

mod cut;
mod export;
mod links;
mod sort;
#[cfg(test)]
mod tests;
mod verify;

pub use crate::tree::chunk::{Position, StateChunk, Subtree};
pub use cut::{Outline, Progress, cut_state};
pub use export::Export;
pub use links::{HeadAssembler, RootLink};
pub use sort::Scratch;
pub use verify::SnapshotVerifier;

use crate::model::configuration::EpochRecord;
use crate::model::records::Record;
use crate::model::slots::SLOTS;
use crate::model::value::{Entry, Receipt};
use crate::tables::directory::Directory;
use crate::tables::reading::configuration as reading;
use crate::tree::{SlotMarker, SlotState, Tree};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::codec::bounded;
use witan_types::{
    BlockId, ChainId, Epoch, GroupId, Header, Height, Key, Scheme, SealedBlock, SealedHeader, Wire,
};

/// The number of blocks below its tip for which a store can reproduce the whole state, reserved keys included.
pub const STATE_WINDOW: u64 = 256;
/// The size at which a part is split, unless it holds a single entry or block.
pub const PART_BYTES: usize = 512 * 1024;
/// The number of recent headers that a snapshot holds for each member, from whose proposers engines derive leaders.
pub const HEADERS_PER_MEMBER: usize = 2;
/// The maximum number of blocks in a part, which bounds the time to verify its seals.
const MAX_PAST_BLOCKS: usize = 256;
/// The maximum number of receipts in a block, given the minimum size of one.
const MAX_RECEIPTS: usize = crate::execute::MAX_RECEIPT_BYTES / 32;

/// The first part of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Head {
    /// The block after which the state was taken.
    pub block: SealedBlock,
    /// The number of keys. No seal covers it, so it serves only to show progress.
    pub keys: u64,
    /// For the root group: the steps from its first epoch to the block's. Encoded only if that is a later one.
    pub links: Vec<RootLink>,
}

/// The sealed header of the snapshot's block or an earlier one.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct PastBlock {
    /// The header and its seal.
    pub sealed: SealedHeader,
    /// The block's receipts. Empty for an older block, of which only the seal is needed.
    #[borsh(deserialize_with = "bounded::<MAX_RECEIPTS, _, _>")]
    pub receipts: Vec<Receipt>,
}

/// The unit in which a snapshot is stored, transferred and verified.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Part {
    /// The head.
    Head(Box<Head>),
    /// A subtree of the state.
    State(StateChunk),
    /// Past blocks, by descending height.
    History(#[borsh(deserialize_with = "bounded::<MAX_PAST_BLOCKS, _, _>")] Vec<PastBlock>),
}

impl Wire for Part {
    const MAX_BYTES: usize = 6 * 1024 * 1024;
}

const _: () = assert!(SealedBlock::MAX_BYTES + 16 <= Part::MAX_BYTES);

/// Selects a part by something that it contains, so that a requester need not know how the snapshot is split.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum PartId {
    /// The head.
    Head,
    /// The chunk that covers this position.
    State(Position),
    /// The part with the past block at this height.
    History(Height),
}

impl Part {
    /// Whether `id` selects this part.
    pub fn matches(&self, id: PartId) -> bool {
        match (self, id) {
            (Part::Head(_), PartId::Head) => true,
            (Part::State(chunk), PartId::State(position)) => chunk.subtree.positions().contains(&position),
            (Part::History(blocks), PartId::History(height)) => {
                blocks.iter().any(|block| block.sealed.header.height == height)
            }
            _ => false,
        }
    }
}

/// The reason that a snapshot cannot be created or is rejected.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SnapshotError {
    /// A part belongs to another chain, group or epoch.
    #[error("block {0} belongs to a different chain, group or epoch")]
    Foreign(Height),
    /// A shard's block belongs to an epoch that the root group has not announced yet.
    #[error("block {0} belongs to an epoch that the root group's state does not list")]
    UnknownEpoch(Height),
    /// A seal lacks a quorum of valid signatures, or is another block's.
    #[error("the seal of block {0} is not a valid quorum certificate for that block")]
    Seal(Height),
    /// A block's transactions or receipts differ from the sealed ones.
    #[error("the {0} of block {1} do not match its seal")]
    Contents(&'static str, Height),
    /// A chunk does not lead to the sealed state root.
    #[error("a state chunk does not match the sealed state root")]
    Chunk,
    /// A part is of another kind or height than expected.
    #[error("a part is out of place")]
    Unexpected,
    /// The store lacks something that the snapshot needs.
    #[error("the ledger does not hold the {0} at height {1}")]
    Missing(&'static str, Height),
    /// The stored state does not hash to the sealed root.
    #[error("the stored state at height {0} does not match the sealed state root")]
    Root(Height),
    /// Temporary storage failed, or the caller cancelled.
    #[error("{0}")]
    Aborted(String),
}

/// The facts about a group, derived from genesis and the root group's state, that determine a valid snapshot.
#[derive(Clone, Debug)]
pub struct Rules {
    chain: ChainId,
    group: GroupId,
    epochs: BTreeMap<Epoch, EpochRecord>,
    /// Blocks that are on the chain even if they lie above their epoch's end on record.
    kept: BTreeSet<BlockId>,
    scheme: Scheme,
    tx_lifetime_ms: u64,
    /// Those of genesis, which hold until the state has a record of others.
    markers: Vec<Option<SlotMarker>>,
}

impl Rules {
    /// Returns a group's rules, or `None` if there is no such group.
    pub fn new(directory: &Directory, group: GroupId, tx_lifetime_ms: u64, scheme: Scheme) -> Option<Rules> {
        directory.group(group)?;
        let marker = SlotMarker { incarnation: 0, state: SlotState::Serving };
        let markers =
            (0..SLOTS).map(|slot| (directory.first_slots().owner_of_slot(slot) == group).then_some(marker));
        // An epoch's record stays open until the recovery that ends it has a block.
        let bounded_epoch = |record: &EpochRecord| {
            let cut = || directory.cut_by(group, record.epoch).map(|it| (it.height, it.block_id));
            let closed = directory.earliest_end(group, record.epoch).or(record.closed).or_else(cut);
            (record.epoch, EpochRecord { closed, ..record.clone() })
        };
        Some(Rules {
            chain: directory.chain(),
            group,
            epochs: directory.epochs(group).map(bounded_epoch).collect(),
            kept: if group == GroupId::ROOT {
                BTreeSet::new()
            } else {
                directory.kept_bases(group).collect()
            },
            scheme,
            tx_lifetime_ms,
            markers: markers.collect(),
        })
    }

    /// Returns the same rules with the epochs of a newer directory.
    #[must_use]
    pub fn with_epochs(&self, directory: &Directory) -> Rules {
        Rules::new(directory, self.group, self.tx_lifetime_ms, self.scheme).unwrap_or_else(|| self.clone())
    }

    /// The group.
    pub fn group(&self) -> GroupId {
        self.group
    }

    /// Returns an empty tree in which to build the pages of a checkpoint. It accepts keys of any slot, since the
    /// markers are known only from the complete state.
    pub fn empty_tree(&self) -> Tree {
        Tree::new(0..SLOTS, 0)
    }

    /// Verifies that a quorum of the group sealed this header.
    ///
    /// # Errors
    /// If it is another group's, or the seal is invalid.
    pub fn verify_seal(&self, sealed: &SealedHeader) -> Result<(), SnapshotError> {
        let Header { epoch, height, .. } = sealed.header;
        if self.epochs.get(&epoch).and_then(|it| it.closed).is_some_and(|(last, _)| height > last)
            && !self.kept.contains(&sealed.header.id())
        {
            return Err(SnapshotError::Foreign(height));
        }
        self.verify_ancestor(sealed)
    }

    /// Verifies the seal of a block that parent IDs link to a verified later block. That shows it to be on the chain,
    /// even if its epoch's record states [too early an end](Directory::effective_recovery).
    ///
    /// # Errors
    /// If it is another group's, or the seal is invalid.
    pub fn verify_ancestor(&self, sealed: &SealedHeader) -> Result<(), SnapshotError> {
        let Header { chain, group, epoch, height, .. } = sealed.header;
        if (chain, group) != (self.chain, self.group) {
            return Err(SnapshotError::Foreign(height));
        }
        let record = self.epochs.get(&epoch).ok_or(SnapshotError::UnknownEpoch(height))?;
        let is_valid =
            sealed.is_consistent() && sealed.seal.verify(&record.committee().under(self.scheme)).is_ok();
        if is_valid { Ok(()) } else { Err(SnapshotError::Seal(height)) }
    }

    /// Whether the consecutive blocks from `oldest` to `head` are all that a node needs to continue after `head`.
    fn is_enough_history(&self, head: &Header, oldest: &Header) -> bool {
        let members = self.epochs.get(&head.epoch).map_or(0, |record| record.members.len());
        let headers = members.saturating_mul(HEADERS_PER_MEMBER) as u64;
        oldest.height <= 1
            || (oldest.time_ms.saturating_add(self.tx_lifetime_ms) < head.time_ms
                && head.height.saturating_sub(oldest.height) + 1 >= headers)
    }
}

/// The height of the seal that a record depends on: that of an unacknowledged message to another group, or the one that
/// ended an epoch of the root group.
pub fn pinned_by(key: &Key, entry: &Entry) -> Option<Height> {
    match Record::of(key)? {
        Record::Sent(_, height) => Some(height),
        Record::Epoch(GroupId::ROOT, _) => Some(reading::epoch_of(entry)?.closed?.0),
        _ => None,
    }
}

/// The height of the seal that a group keeps for good: the root group's first, by which import journals identify a run of
/// a local network.
pub fn always_pinned(group: GroupId) -> Option<Height> {
    (group == GroupId::ROOT).then_some(1)
}

/// Reads the number of a group's messages that `other` has acknowledged. It is 0 for a closed channel, which drops its
/// messages unacknowledged.
pub fn acknowledged_count(entry_of: impl Fn(&Key) -> Option<Entry>, other: GroupId) -> u64 {
    let is_closed =
        entry_of(&Record::Fence(other).key()).as_ref().is_some_and(crate::tables::channels::is_closed);
    entry_of(&Record::Outgoing(other).key())
        .filter(|_| !is_closed)
        .as_ref()
        .and_then(crate::tables::reading::transactions::outgoing)
        .map_or(0, |it| it.acknowledged)
}

/// Reads the number of messages that a group has sent to `other`, and the number that it has consumed from it.
pub fn channel_counts(entry_of: impl Fn(&Key) -> Option<Entry>, other: GroupId) -> (u64, u64) {
    use crate::tables::reading::transactions::{consumed, sent};
    let count = |record: Record, read: fn(&Entry) -> Option<u64>| {
        entry_of(&record.key()).as_ref().and_then(read).unwrap_or(0)
    };
    (count(Record::Outgoing(other), sent), count(Record::Incoming(other), consumed))
}
