//! Allocates space in a state tree's page file, as reference-counted extents (contiguous ranges). Allocation is best
//! fit, and adjacent free extents are merged.

use std::collections::{BTreeMap, BTreeSet};

/// The extents of a file. Offsets and lengths are in the caller's units.
#[derive(Debug, Default)]
pub(crate) struct Extents {
    /// The length and reference count of each used extent, by offset.
    used: BTreeMap<u32, (u32, u32)>,
    /// The length of each free extent below `end`, by offset.
    free: BTreeMap<u32, u32>,
    /// The free extents as (length, offset), for best-fit search.
    by_length: BTreeSet<(u32, u32)>,
    end: u32,
}

impl Extents {
    /// Creates an allocator in which the `used` extents, given as (offset, length), each have a reference count of 1.
    pub(crate) fn with(used: impl Iterator<Item = (u32, u32)>) -> Extents {
        let used: BTreeMap<u32, (u32, u32)> = used.map(|(offset, length)| (offset, (length, 1))).collect();
        let (mut end, mut free) = (0, BTreeMap::new());
        for (offset, (length, _)) in &used {
            free.extend((*offset > end).then(|| (end, offset - end)));
            end = offset.saturating_add(*length);
        }
        let by_length = free.iter().map(|(offset, length)| (*length, *offset)).collect();
        Extents { used, free, by_length, end }
    }

    /// The end of the last used extent.
    pub(crate) fn end(&self) -> u32 {
        self.end
    }

    pub(crate) fn is_used(&self, offset: u32) -> bool {
        self.used.contains_key(&offset)
    }

    /// Allocates an extent with one reference.
    pub(crate) fn allocate(&mut self, length: u32) -> u32 {
        let offset = match self.by_length.range((length, 0)..).next().copied() {
            Some((found, offset)) => {
                self.take_free(offset);
                self.add_free(offset + length, found - length);
                offset
            }
            None => {
                self.end += length;
                self.end - length
            }
        };
        self.used.insert(offset, (length, 1));
        offset
    }

    /// Adds a reference.
    pub(crate) fn retain(&mut self, offset: u32) {
        self.used.entry(offset).and_modify(|(_, references)| *references += 1);
    }

    /// Drops a reference, and frees the extent if no reference remains.
    pub(crate) fn release(&mut self, offset: u32) {
        let Some((length, references)) = self.used.get_mut(&offset) else { return };
        *references -= 1;
        if *references > 0 {
            return;
        }
        let (mut start, mut end) = (offset, offset + *length);
        self.used.remove(&offset);
        end += self.take_free(end);
        if let Some((before, _)) =
            self.free.range(..start).next_back().filter(|(at, length)| *at + *length == start)
        {
            start = *before;
            self.take_free(start);
        }
        if end == self.end { self.end = start } else { self.add_free(start, end - start) }
    }

    fn take_free(&mut self, offset: u32) -> u32 {
        let length = self.free.remove(&offset).unwrap_or(0);
        self.by_length.remove(&(length, offset));
        length
    }

    fn add_free(&mut self, offset: u32, length: u32) {
        if length > 0 {
            self.free.insert(offset, length);
            self.by_length.insert((length, offset));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn live_extents_never_overlap_and_all_space_returns(steps in prop::collection::vec((0..4, 1_u32..50), 0..200)) {
            let mut live = vec![(7, 3), (20, 5)];
            let mut extents = Extents::with(live.iter().copied());
            for (kind, number) in steps {
                let chosen = (number as usize).checked_rem(live.len());
                match (kind, chosen) {
                    (0, Some(at)) => extents.release(live.swap_remove(at).0),
                    (1, Some(at)) => {
                        extents.retain(live[at].0);
                        live.push(live[at]);
                    }
                    _ => {
                        let offset = extents.allocate(number);
                        prop_assert!(live.iter().all(|(at, length)| at + length <= offset || offset + number <= *at));
                        live.push((offset, number));
                    }
                }
                prop_assert_eq!(extents.end(), live.iter().map(|(at, length)| at + length).max().unwrap_or(0));
            }
            live.into_iter().for_each(|(offset, _)| extents.release(offset));
            prop_assert_eq!((extents.end(), extents.free.len(), extents.by_length.len()), (0, 0, 0));
        }
    }
}
