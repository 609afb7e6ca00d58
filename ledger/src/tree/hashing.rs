//! The hashes of the state tree's nodes. Each kind has its own domain tag.

use super::{SlotMarker, SlotState};
use witan_types::{Hash, sha256, sha256_pair};

/// An empty place in a slot's tree. Nothing is known to hash to it.
pub(super) const EMPTY: Hash = Hash::ZERO;
/// A slot of another group. Nothing is known to hash to it.
pub(super) const FOREIGN: Hash = Hash([0xff; 32]);

const LEAF: u8 = 0;
const FORK: u8 = 1;
const SLOT: u8 = 2;
pub(super) const TOP: u8 = 3;
const ROOT: u8 = 4;

/// The source of node hashes for a walk through a slot's tree.
pub(super) trait Hashing {
    /// The hash of a node.
    type Hash: Copy;

    fn known(hash: Hash) -> Self::Hash;

    /// The hash of a node with this tag and these two children.
    fn pair(&mut self, tag: u8, left: Self::Hash, right: Self::Hash) -> Self::Hash;

    /// The hash, if it is already computed.
    fn ready(hash: Self::Hash) -> Option<Hash>;

    fn leaf(&mut self, path: &Hash, entry: &Hash) -> Self::Hash {
        self.pair(LEAF, Self::known(*path), Self::known(*entry))
    }

    fn fork(&mut self, left: Self::Hash, right: Self::Hash) -> Self::Hash {
        self.pair(FORK, left, right)
    }
}

/// Computes each hash immediately.
#[derive(Clone, Copy, Debug)]
pub(super) struct AtOnce;

impl Hashing for AtOnce {
    type Hash = Hash;

    fn known(hash: Hash) -> Hash {
        hash
    }

    fn pair(&mut self, tag: u8, left: Hash, right: Hash) -> Hash {
        sha256_pair(tag, &left, &right)
    }

    fn ready(hash: Hash) -> Option<Hash> {
        Some(hash)
    }
}

pub(super) fn leaf_hash(path: &Hash, entry: &Hash) -> Hash {
    AtOnce.leaf(path, entry)
}

pub(super) fn fork_hash(left: &Hash, right: &Hash) -> Hash {
    AtOnce.fork(*left, *right)
}

pub(super) fn slot_hash(marker: &SlotMarker, root: &Hash) -> Hash {
    sha256(&[&slot_text(&(*marker, *root))])
}

/// The preimage of a slot's hash.
pub(super) fn slot_text((marker, root): &(SlotMarker, Hash)) -> [u8; 38] {
    let mut text = [SLOT; 38];
    text[1..5].copy_from_slice(&marker.incarnation.to_le_bytes());
    text[5] = match marker.state {
        SlotState::Serving => 0,
        SlotState::Frozen => 1,
    };
    text[6..].copy_from_slice(&root.0);
    text
}

pub(super) fn top_hash(left: &Hash, right: &Hash) -> Hash {
    sha256_pair(TOP, left, right)
}

/// The state root: over the slots, and over the tree of the reserved keys.
pub(super) fn root_hash(slots: &Hash, reserved: &Hash) -> Hash {
    sha256_pair(ROOT, slots, reserved)
}
