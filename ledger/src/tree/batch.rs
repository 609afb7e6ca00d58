//! The update of a few slots, which is independent of all others.

use super::hashing::{AtOnce, Hashing};
use super::together::Wanted;
use super::{Change, RESERVED, Slot};
use std::hint::black_box;
use witan_types::Hash;

/// Above this many changes, hashes are computed one by one, because batching them takes a kilobyte per change.
const MOST_TOGETHER: usize = 8_192;

/// Slots by ascending number, each with its changes.
pub(super) struct Batch<'a>(Vec<(u16, &'a mut Slot, &'a mut [Change])>);

/// The result of a batch.
pub(super) struct Updated {
    pub(super) roots: Vec<(u16, Hash)>,
    /// The number of the slots' keys in memory.
    pub(super) resident_before: usize,
    pub(super) resident_after: usize,
}

impl<'a> Batch<'a> {
    /// Groups the changed slots into batches of `size`. Each item of `changes` has one slot's, and they ascend.
    pub(super) fn split(
        slots: &'a mut [Slot],
        changes: &'a mut [&mut [Change]],
        size: usize,
    ) -> Vec<Batch<'a>> {
        let (mut slots, mut next) = (slots.iter_mut(), 0);
        let mut with_slot = |changes: &'a mut &mut [Change]| {
            let number = changes.first()?.place.slot;
            let slot = slots.nth(usize::from(number - next))?;
            next = number + 1;
            Some((number, slot, &mut **changes))
        };
        changes
            .chunks_mut(size)
            .map(|near| Batch(near.iter_mut().filter_map(&mut with_slot).collect()))
            .collect()
    }

    /// Applies the changes, leaves the previous entry in each, and recomputes the hashes, `together` or one by one.
    pub(super) fn update(mut self, together: bool) -> Updated {
        // These loads overlap, while the update would wait for each before it can hash.
        for (_, slot, changes) in &self.0 {
            for change in &**changes {
                black_box(slot.root.read_ahead(&change.place.path));
            }
        }
        let resident_before = self.resident();
        for (number, slot, changes) in &mut self.0 {
            let is_owned = slot.marker.is_some() || *number == RESERVED;
            assert!(is_owned, "a change in slot {number}, which this group does not own");
            slot.root.exchange(0, changes);
        }
        let count = self.0.iter().map(|(.., changes)| changes.len()).sum();
        let roots = if together && count <= MOST_TOGETHER {
            let mut wanted = Wanted::with_room_for(count);
            self.walk(&mut wanted).for_each(drop);
            self.walk(&mut wanted.make()).collect()
        } else {
            self.walk(&mut AtOnce).collect()
        };
        Updated { roots, resident_before, resident_after: self.resident() }
    }

    fn resident(&self) -> usize {
        self.0.iter().map(|(_, slot, _)| slot.root.resident()).sum()
    }

    fn walk<H: Hashing>(&mut self, hashing: &mut H) -> impl Iterator<Item = (u16, H::Hash)> {
        self.0.iter_mut().map(|(number, slot, changes)| (*number, slot.root.refresh(hashing, 0, changes)))
    }
}
