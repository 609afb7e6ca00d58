//! State chunks: all entries of one subtree, with the Merkle path from that subtree to the state root.

use super::hashing::{EMPTY, FOREIGN, fork_hash, leaf_hash, root_hash, slot_hash, top_hash};
use super::{Place, SlotMarker, path_bit};
use crate::model::slots::{SLOT_BITS, SLOTS};
use crate::model::value::Entry;
use borsh::{BorshDeserialize, BorshSerialize};
use std::ops::Range;
use witan_types::codec::bounded;
use witan_types::{Hash, Key};

/// A point in the leaf order of the state tree: the first 127 turns on the path from the root, as a binary number. The
/// first turn separates the slots from the reserved keys, and the next twelve select a slot.
pub type Position = u128;

/// The depth of the smallest subtrees.
const MAX_DEPTH: u8 = 127;
/// The depth of a slot's root.
const SLOT_DEPTH: u8 = 13;
const _: () = assert!(SLOT_DEPTH as usize == SLOT_BITS + 1);
/// The maximum number of entries in a chunk.
const MAX_ENTRIES: usize = 1 << 16;

/// Returns a key's position.
pub(crate) fn position_of(key: &Key) -> Position {
    Place::of(key).position()
}

impl Place {
    fn position(&self) -> Position {
        let path = self.path.0.first_chunk().copied().map_or(0, u128::from_be_bytes);
        if self.is_reserved() {
            Subtree::RESERVED.start | (path >> 2)
        } else {
            (u128::from(self.slot) << (MAX_DEPTH - SLOT_DEPTH)) | (path >> (SLOT_DEPTH + 1))
        }
    }
}

/// A node of the state tree, with everything below it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Subtree {
    start: Position,
    depth: u8,
}

impl Subtree {
    /// The whole tree.
    pub const ROOT: Subtree = Subtree { start: 0, depth: 0 };
    /// The subtree of the reserved keys.
    pub const RESERVED: Subtree = Subtree { start: 1 << (MAX_DEPTH - 1), depth: 1 };

    /// The positions in the subtree.
    pub fn positions(&self) -> Range<Position> {
        self.start..self.start.saturating_add(self.width())
    }

    fn width(&self) -> u128 {
        1 << MAX_DEPTH.saturating_sub(self.depth)
    }

    fn is_below_root(&self) -> bool {
        (1..=MAX_DEPTH).contains(&self.depth)
            && self.start.is_multiple_of(self.width())
            && Subtree::ROOT.positions().contains(&self.start)
    }

    pub(crate) fn children(&self) -> Option<[Subtree; 2]> {
        let left =
            Subtree { start: self.start, depth: self.depth.checked_add(1).filter(|it| *it <= MAX_DEPTH)? };
        Some([left, Subtree { start: left.positions().end, ..left }])
    }

    /// Each subtree from this one up to a child of the root.
    pub(crate) fn ancestry(self) -> impl Iterator<Item = Subtree> {
        std::iter::successors(Some(self), |subtree| Some(subtree.parent())).take(usize::from(self.depth))
    }

    fn parent(&self) -> Subtree {
        Subtree { start: self.start & !self.width(), depth: self.depth.saturating_sub(1) }
    }

    pub(crate) fn sibling(&self) -> Subtree {
        Subtree { start: self.start ^ self.width(), ..*self }
    }

    fn is_reserved(&self) -> bool {
        self.start >= Subtree::RESERVED.start
    }

    /// The slots that the subtree spans, or the one that it lies in.
    pub(crate) fn slots(&self) -> Range<usize> {
        let first = usize::try_from(self.start >> (MAX_DEPTH - SLOT_DEPTH)).unwrap_or(usize::MAX);
        if self.is_reserved() { 0..0 } else { first..first + (1 << SLOT_DEPTH.saturating_sub(self.depth)) }
    }

    /// Hashes an inner node from its children. `marker` is that of the slot that it lies in.
    pub(crate) fn join(&self, [left, right]: [Hash; 2], marker: Option<SlotMarker>) -> Option<Hash> {
        Some(match self.depth {
            0 => root_hash(&left, &right),
            _ if self.is_reserved() => fork_hash(&left, &right),
            1..SLOT_DEPTH => top_hash(&left, &right),
            SLOT_DEPTH => slot_hash(&marker?, &fork_hash(&left, &right)),
            _ => fork_hash(&left, &right),
        })
    }

    /// Hashes the subtree from its entries and the markers of its slots. `None` if a key repeats, lies outside the
    /// subtree, or is in a slot without a marker.
    pub(crate) fn hash(&self, entries: &[(Key, Entry)], markers: &[Option<SlotMarker>]) -> Option<Hash> {
        let hashes = Entry::hash_each(&entries.iter().map(|(_, entry)| entry).collect::<Vec<_>>());
        let mut leaves: Vec<Leaf> = entries.iter().map(|(key, _)| Place::of(key)).zip(hashes).collect();
        leaves.sort_unstable_by(|one, other| one.0.order(&other.0));
        let is_valid = markers.len() == self.slots().len()
            && leaves.is_sorted_by(|one, other| one.0 < other.0)
            && leaves.iter().all(|(place, _)| self.positions().contains(&place.position()));
        is_valid.then(|| self.hash_leaves(&leaves, markers))?
    }

    fn hash_leaves(&self, leaves: &[Leaf], markers: &[Option<SlotMarker>]) -> Option<Hash> {
        if self.is_reserved() {
            return Some(hash_below(leaves, usize::from(self.depth) - 1));
        }
        match (self.depth.checked_sub(SLOT_DEPTH), markers.first()?) {
            (Some(0), None) => leaves.is_empty().then_some(FOREIGN),
            (Some(0), Some(marker)) => Some(slot_hash(marker, &hash_below(leaves, 0))),
            (Some(depth), _) => Some(hash_below(leaves, usize::from(depth))),
            (None, _) => {
                let [left, right] = self.children()?;
                let leaves = leaves.split_at(leaves.partition_point(|leaf| leaf.0.position() < right.start));
                let markers = markers.split_at(markers.len() / 2);
                self.join(
                    [left.hash_leaves(leaves.0, markers.0)?, right.hash_leaves(leaves.1, markers.1)?],
                    None,
                )
            }
        }
    }
}

/// A key's place and the hash of its entry.
type Leaf = (Place, Hash);

/// Hashes the distinct, sorted leaves below one node at `depth` of a slot's tree.
fn hash_below(leaves: &[Leaf], depth: usize) -> Hash {
    match leaves {
        [] => EMPTY,
        [(place, entry)] => leaf_hash(&place.path, entry),
        _ => {
            let (left, right) =
                leaves.split_at(leaves.partition_point(|leaf| !path_bit(&leaf.0.path, depth)));
            fork_hash(&hash_below(left, depth + 1), &hash_below(right, depth + 1))
        }
    }
}

/// All entries of a subtree, which verify against a state root without any other chunk.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct StateChunk {
    /// The subtree.
    pub subtree: Subtree,
    /// The marker of each slot that the subtree touches; `None` for another group's slot.
    #[borsh(deserialize_with = "bounded::<{ SLOTS as usize }, _, _>")]
    pub markers: Vec<Option<SlotMarker>>,
    /// The sibling hashes from the subtree up to the root.
    #[borsh(deserialize_with = "bounded::<{ MAX_DEPTH as usize }, _, _>")]
    pub siblings: Vec<Hash>,
    /// The entries.
    #[borsh(deserialize_with = "bounded::<MAX_ENTRIES, _, _>")]
    pub entries: Vec<(Key, Entry)>,
}

impl StateChunk {
    /// Computes the state root that the chunk implies. `None` if the chunk is malformed.
    pub fn root(&self) -> Option<Hash> {
        if !self.subtree.is_below_root() || self.siblings.len() != usize::from(self.subtree.depth) {
            return None;
        }
        let marker = self.markers.first().copied().flatten();
        let hash = self.subtree.hash(&self.entries, &self.markers)?;
        self.subtree.ancestry().zip(&self.siblings).try_fold(hash, |hash, (child, sibling)| {
            let is_left = child < child.sibling();
            child.parent().join(if is_left { [hash, *sibling] } else { [*sibling, hash] }, marker)
        })
    }
}
