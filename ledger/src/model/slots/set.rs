//! Sets of slots.

use super::{SLOTS, slot_of};
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt;
use witan_types::Key;

const BYTES: usize = SLOTS as usize / 8;

/// A set of slots, as a bitmap. The lowest bit of the first byte is slot 0.
#[derive(Clone, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct SlotSet(Box<[u8; BYTES]>);

impl SlotSet {
    /// The size of its encoding.
    pub(crate) const BYTES: usize = BYTES;

    /// Whether it holds a slot.
    pub fn contains(&self, slot: u16) -> bool {
        self.0.get(usize::from(slot / 8)).is_some_and(|byte| byte & (1 << (slot % 8)) != 0)
    }

    /// Whether it holds the slot of a key. A reserved key has none.
    pub fn holds(&self, key: &Key) -> bool {
        !key.is_reserved() && self.contains(slot_of(key))
    }

    /// Whether the sets have a slot in common.
    pub fn overlaps(&self, other: &SlotSet) -> bool {
        self.0.iter().zip(other.0.iter()).any(|(one, other)| one & other != 0)
    }

    /// Whether it holds every slot of the other set.
    pub fn includes(&self, other: &SlotSet) -> bool {
        self.0.iter().zip(other.0.iter()).all(|(one, other)| one & other == *other)
    }

    /// Adds the other set's slots, or removes them.
    #[must_use]
    pub fn with(mut self, other: &SlotSet, is_added: bool) -> SlotSet {
        for (byte, other) in self.0.iter_mut().zip(other.0.iter()) {
            *byte = if is_added { *byte | other } else { *byte & !other };
        }
        self
    }

    /// The slots, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = u16> {
        (0..SLOTS).filter(|slot| self.contains(*slot))
    }

    /// The first and last slot of each contiguous range, in ascending order.
    pub fn ranges(&self) -> Vec<(u16, u16)> {
        let mut ranges: Vec<(u16, u16)> = Vec::new();
        for slot in self.iter() {
            match ranges.last_mut().filter(|(_, last)| *last + 1 == slot) {
                Some((_, last)) => *last = slot,
                None => ranges.push((slot, slot)),
            }
        }
        ranges
    }
}

/// Ignores numbers that are no slots.
impl FromIterator<u16> for SlotSet {
    fn from_iter<I: IntoIterator<Item = u16>>(slots: I) -> SlotSet {
        let mut bytes = Box::new([0; BYTES]);
        for slot in slots {
            if let Some(byte) = bytes.get_mut(usize::from(slot / 8)) {
                *byte |= 1 << (slot % 8);
            }
        }
        SlotSet(bytes)
    }
}

impl fmt::Debug for SlotSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.ranges().into_iter().map(|(first, last)| first..=last)).finish()
    }
}
