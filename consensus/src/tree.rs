//! Holds the blocks that this member voted for or that a quorum certified. They form a tree whose root is the *stable*
//! block: the newest block that is durable in the ledger, with a quorum's signatures on its execution result.

use crate::engine::Seq;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::{Block, BlockId, Header, Height, ValidatorIndex};

/// A block's position in the tree, with the header fields that engines need.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Place {
    pub(crate) height: Height,
    pub(crate) id: BlockId,
    pub(crate) parent: BlockId,
    /// The header's engine-specific tag, such as a HotStuff round. It is always 0 for the block that precedes the
    /// epoch's first block, whatever its header says.
    pub(crate) tag: u64,
    pub(crate) time_ms: u64,
    pub(crate) proposer: ValidatorIndex,
}

impl Place {
    /// Summarizes `header`. `base` is the id of the block that precedes the epoch's first block.
    pub(crate) fn of(header: &Header, id: BlockId, base: BlockId) -> Place {
        let tag = if id == base { 0 } else { header.tag };
        let Header { height, parent, time_ms, proposer, .. } = *header;
        Place { height, id, parent, tag, time_ms, proposer }
    }
}

/// Returns the blocks of `path` that are above `height`, oldest first. `path` must list its blocks newest first.
pub(crate) fn ascending(path: &[Place], height: Height) -> Vec<Place> {
    path.iter().rev().filter(|place| place.height > height).copied().collect()
}

/// A block with the sequence number of its log record, if it has one.
#[derive(Clone, Debug)]
pub(crate) struct Kept {
    pub(crate) block: Arc<Block>,
    pub(crate) seq: Option<Seq>,
}

/// Blocks that all descend from the root.
#[derive(Clone, Debug)]
pub(crate) struct Tree {
    base: BlockId,
    root: Place,
    kept: BTreeMap<BlockId, Kept>,
}

impl Tree {
    pub(crate) fn new(root: &Header, base: BlockId) -> Tree {
        Tree { base, root: Place::of(root, root.id(), base), kept: BTreeMap::new() }
    }

    /// The newest stable block.
    pub(crate) fn root(&self) -> Place {
        self.root
    }

    pub(crate) fn get(&self, id: BlockId) -> Option<&Kept> {
        self.kept.get(&id)
    }

    /// Returns the position of block `id` in the tree. `id` may also be the root's id.
    pub(crate) fn place(&self, id: BlockId) -> Option<Place> {
        if id == self.root.id {
            return Some(self.root);
        }
        self.kept.get(&id).map(|kept| Place::of(&kept.block.header, id, self.base))
    }

    /// Adds a block if its parent is in the tree at the preceding height. Otherwise returns false.
    pub(crate) fn insert(&mut self, id: BlockId, kept: Kept) -> bool {
        let header = &kept.block.header;
        let fits = self
            .place(header.parent)
            .is_some_and(|parent| parent.height.checked_add(1) == Some(header.height));
        if fits {
            self.kept.entry(id).or_insert(kept);
        }
        fits
    }

    /// Stores the sequence number of a block's log record.
    pub(crate) fn note_record(&mut self, id: BlockId, seq: Seq) {
        if let Some(kept) = self.kept.get_mut(&id) {
            kept.seq = Some(seq);
        }
    }

    /// The block `id` and its ancestors above `height`, newest first and without the root.
    pub(crate) fn path_down(&self, id: BlockId, height: Height) -> Vec<Place> {
        let mut path = Vec::new();
        let mut next = self.place(id);
        while let Some(place) = next.filter(|place| place.height > height && place.id != self.root.id) {
            path.push(place);
            next = self.place(place.parent);
        }
        path
    }

    /// Makes `root` the root, and drops every block that does not descend from it.
    pub(crate) fn reroot(&mut self, root: &Header, id: BlockId) {
        self.root = Place::of(root, id, self.base);
        let mut by_height: Vec<(Height, BlockId)> =
            self.kept.iter().map(|(id, kept)| (kept.block.header.height, *id)).collect();
        by_height.sort_unstable();
        let mut former = std::mem::take(&mut self.kept);
        for (_, id) in by_height {
            if let Some(kept) = former.remove(&id) {
                self.insert(id, kept);
            }
        }
    }

    /// The sequence number of the oldest write-ahead log record that stores one of the tree's blocks.
    pub(crate) fn oldest_record(&self) -> Option<Seq> {
        self.kept.values().filter_map(|kept| kept.seq).min()
    }
}
