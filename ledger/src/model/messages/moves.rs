//! The messages of a slot move.

use super::two_phase::{Expiry, MAX_ENDED_AT_ONCE};
use crate::model::slots::SlotSet;
use crate::model::value::Entry;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::{GroupId, Hash, Key};

/// The maximum number of entries in a chunk.
pub(crate) const MAX_CHUNK_ENTRIES: usize = 8_192;

/// A move of slots from one shard to another.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Move {
    /// Rises across the network, exceeds every earlier generation, and becomes the slots' incarnation.
    pub id: u32,
    /// The shard that owns the slots before.
    pub source: GroupId,
    /// The shard that owns them after.
    pub target: GroupId,
    /// The slots.
    pub slots: SlotSet,
}

impl Move {
    pub(crate) const BYTES: usize = 12 + SlotSet::BYTES;

    /// Whether a shard is its source or its target.
    pub(crate) fn involves(&self, shard: GroupId) -> bool {
        self.source == shard || self.target == shard
    }
}

/// A step of a move, which a bare number identifies.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum MoveMessage {
    /// From the root group to the target: stage these slots.
    Expect(Move),
    /// From the root group to the source: the target is ready.
    Start(Move),
    /// From the root group to all shards: the target owns the slots.
    Moved(Move),
    /// From the root group to both sides: stop, unless the source has frozen the slots or the target serves them.
    Cancel(u32),
    /// From the root group to the source: the target will never serve the slots, so serve them again.
    Thaw(u32),
    /// From either side to the root group.
    Report(u32, Report),
    /// From the source to the target.
    Chunk(u32, Chunk),
    /// From the target to the source: a chunk is staged.
    Received(u32),
    /// From the source to the target: the slots are frozen.
    Handover {
        /// The move.
        id: u32,
        /// The hash of the slots' entries.
        digest: Hash,
        /// The chunks named every ended transaction that expires after this time; Unix milliseconds.
        horizon_ms: u64,
    },
    /// From the target to the source: the target serves the slots.
    Accepted(u32),
}

/// The progress of a move.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Report {
    /// The target is ready for chunks.
    Ready,
    /// The source has the target's acceptance.
    HandedOver,
    /// The source has deleted its copy.
    Cleaned,
    /// The source has stopped before the freeze.
    Abandoned,
    /// The target has deleted what it staged, and will never serve it.
    Discarded,
}

/// A part of the moving slots' state.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Chunk {
    /// The current entries of some keys, with `None` for a deleted one.
    #[borsh(deserialize_with = "bounded::<MAX_CHUNK_ENTRIES, _, _>")]
    pub entries: Vec<(Key, Option<Entry>)>,
    /// Transactions on the slots that have ended, and so must not execute again.
    #[borsh(deserialize_with = "bounded::<MAX_ENDED_AT_ONCE, _, _>")]
    pub ended: Vec<Expiry>,
}
