//! Merkle roots and inclusion proofs for lists of hashes. They are used for a block's receipts, batches and outbox.
//!
//! Leaves and inner nodes are hashed with different tags, as in RFC 6962 section 2.1. In addition, the root commits to
//! the list's length. Different lists therefore have different roots.

use crate::codec::Wire;
use crate::hash::{Hash, sha256, sha256_each, sha256_pair, sha256_pairs};
use borsh::{BorshDeserialize, BorshSerialize};

/// The maximum number of steps an inclusion proof may have.
pub const MAX_PROOF_STEPS: usize = 32;

/// An inclusion proof: the leaf's index, the list's length, and the sibling at each level that has one.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ListProof {
    /// The leaf's index.
    pub index: u64,
    /// How many leaves the list has.
    pub length: u64,
    /// Siblings from the bottom up.
    #[borsh(deserialize_with = "crate::codec::bounded::<MAX_PROOF_STEPS, _, _>")]
    pub siblings: Vec<Hash>,
}

impl Wire for ListProof {
    const MAX_BYTES: usize = 8 + 8 + 4 + 32 * MAX_PROOF_STEPS;
}

/// The Merkle root of a list, which may be empty.
pub fn root(leaves: &[Hash]) -> Hash {
    let mut level = sha256_each(leaves, leaf_preimage);
    while level.len() > 1 {
        level = parents(&level);
    }
    bind_length(leaves.len() as u64, level.first().copied().unwrap_or(Hash::ZERO))
}

/// The inclusion proof of `leaves[index]`, or `None` if the index is out of range.
pub fn prove(leaves: &[Hash], index: usize) -> Option<ListProof> {
    leaves.get(index)?;
    let mut level = sha256_each(leaves, leaf_preimage);
    let (mut position, mut siblings) = (index, Vec::new());
    while level.len() > 1 {
        siblings.extend(level.get(position ^ 1).copied());
        level = parents(&level);
        position /= 2;
    }
    Some(ListProof { index: index as u64, length: leaves.len() as u64, siblings })
}

impl ListProof {
    /// Computes the root from the leaf `value`. Returns `None` if the index or sibling count does not fit the length.
    pub fn root(&self, value: &Hash) -> Option<Hash> {
        if self.index >= self.length {
            return None;
        }
        let (mut node, mut position, mut width) = (sha256(&[&leaf_preimage(value)]), self.index, self.length);
        let mut siblings = self.siblings.iter();
        while width > 1 {
            if position ^ 1 < width {
                let sibling = siblings.next()?;
                node = if position % 2 == 0 { parent(&node, sibling) } else { parent(sibling, &node) };
            }
            position /= 2;
            width = width.div_ceil(2);
        }
        siblings.next().is_none().then(|| bind_length(self.length, node))
    }
}

/// The preimage of a leaf hash: the tag 0, then the value.
fn leaf_preimage(value: &Hash) -> [u8; 33] {
    let mut text = [0; 33];
    text[1..].copy_from_slice(&value.0);
    text
}

/// The tag of an inner node.
const PARENT: u8 = 1;

fn parent(left: &Hash, right: &Hash) -> Hash {
    sha256_pair(PARENT, left, right)
}

/// The next level up; a last node without a sibling moves up as it is.
fn parents(level: &[Hash]) -> Vec<Hash> {
    let (pairs, single) = level.as_chunks();
    let pairs: Vec<(u8, Hash, Hash)> = pairs.iter().map(|[left, right]| (PARENT, *left, *right)).collect();
    let mut parents = sha256_pairs(&pairs);
    parents.extend(single);
    parents
}

fn bind_length(length: u64, top: Hash) -> Hash {
    sha256(&[&[2], &length.to_le_bytes(), top.as_bytes()])
}
