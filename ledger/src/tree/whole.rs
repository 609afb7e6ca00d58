//! Proofs of a slot's whole contents against a state root.

use super::hashing::{root_hash, slot_hash, top_hash};
use super::{Change, Node, Place, SlotMarker, Tree};
use crate::model::slots::{SLOT_BITS, SLOTS};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::{Hash, Key, Wire};

/// The levels between a slot and the state root.
const LEVELS: usize = SLOT_BITS + 1;

/// The Merkle path from a slot to a state root. The verifier rebuilds the slot's own tree from the entries, so none can be
/// omitted or added.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SlotProof {
    /// The slot's marker.
    pub marker: SlotMarker,
    /// The siblings from the slot up to the root, always 13: the last stands for the reserved keys.
    #[borsh(deserialize_with = "bounded::<LEVELS, _, _>")]
    pub siblings: Vec<Hash>,
}

impl Wire for SlotProof {
    const MAX_BYTES: usize = 5 + (4 + 32 * LEVELS);
}

impl SlotProof {
    /// The state root that follows if `slot` holds exactly these entries, each key with the hash of its entry. None if the
    /// proof has another shape, if there is no such slot, or if the keys do not ascend or one is of another slot.
    pub fn root<'a>(&self, slot: u16, entries: impl IntoIterator<Item = (&'a Key, Hash)>) -> Option<Hash> {
        let (reserved, levels) = self.siblings.split_last()?;
        if levels.len() != SLOT_BITS || slot >= SLOTS {
            return None;
        }
        let (mut changes, mut last): (Vec<Change>, Option<&Key>) = (Vec::new(), None);
        for (key, entry) in entries {
            let place = Place::of(key);
            if place.slot != slot || last.is_some_and(|last| last >= key) {
                return None;
            }
            last = Some(key);
            changes.push(Change { place, entry: Some(entry) });
        }
        changes.sort_by_key(|change| change.place);
        let here = Place { slot, path: Hash::ZERO };
        let mut hash = slot_hash(&self.marker, &Node::of(changes).hash(0));
        for (depth, sibling) in (0..SLOT_BITS).rev().zip(levels) {
            hash = if here.slot_bit(depth) { top_hash(sibling, &hash) } else { top_hash(&hash, sibling) };
        }
        Some(root_hash(&hash, reserved))
    }
}

impl Tree {
    /// A slot's Merkle path to the root, or `None` if the group does not own it.
    pub fn prove_slot(&self, slot: u16) -> Option<SlotProof> {
        self.now().slot(slot % SLOTS).prove_whole()
    }

    /// How many keys a slot holds, counted no further than one above `most`; `None` if the group does not own it.
    pub fn keys_in(&self, slot: u16, most: usize) -> Option<usize> {
        self.now().slot(slot % SLOTS).keys(most)
    }
}
