//! A snapshot in temporary storage, from which any part can be read without the store.

use super::cut::{Outline, Progress, cut_state};
use super::links::{RootLink, count_within};
use super::sort::{Scratch, damaged};
use super::{
    Head, MAX_PAST_BLOCKS, PART_BYTES, Part, PartId, PastBlock, Position, Rules, SnapshotError, StateChunk,
    Subtree, always_pinned, pinned_by,
};
use crate::store::Store;
use borsh::BorshDeserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use witan_types::codec::{encode, encoded_length};
use witan_types::{Epoch, Height, SealedBlock, SealedHeader, Wire as _};

/// The parts of one group's snapshot.
#[derive(Debug)]
pub struct Export<S> {
    head: Head,
    part_bytes: usize,
    outline: Outline,
    scratch: S,
    /// Each chunk's subtree and encoded entries, by first position.
    chunks: BTreeMap<Position, (Subtree, Range<u64>)>,
    /// The encoded pages of past blocks, by highest height.
    pages: BTreeMap<Height, Range<u64>>,
}

impl<S: Scratch> Export<S> {
    /// Exports the state at a sealed `height` from a store that does not change meanwhile, in parts of about
    /// `part_bytes`. `spill` and `scratch` each need room for a copy of the state, and `spill` is dropped on return.
    ///
    /// # Errors
    /// If the store lacks something that the snapshot needs or is damaged, or a scratch space or `progress` fails.
    pub fn build(
        (store, height): (&dyn Store, Height),
        rules: &Rules,
        (spill, mut scratch): (S, S),
        part_bytes: usize,
        progress: &mut dyn FnMut(Progress) -> Result<(), SnapshotError>,
    ) -> Result<Export<S>, SnapshotError> {
        let block = store.block(height).ok_or(SnapshotError::Missing("block", height))?;
        let seal = store.seal(height).ok_or(SnapshotError::Missing("seal", height))?;
        // A shard can be ahead of the root group that lists its epochs.
        if !rules.epochs.contains_key(&block.header.epoch) {
            return Err(SnapshotError::UnknownEpoch(height));
        }
        let links = rules.links_to(store, &block.header)?;
        let mut pages = Pages { max_bytes: part_bytes, ..Pages::default() };
        // The history comes first, because it is the part most likely to be missing.
        let mut oldest = height;
        loop {
            let sealed = sealed_header(store, oldest)?;
            if oldest < store.oldest_receipts() {
                return Err(SnapshotError::Missing("receipts", oldest));
            }
            let is_enough = rules.is_enough_history(&block.header, &sealed.header);
            pages.push(&mut scratch, PastBlock { sealed, receipts: store.receipts(oldest) })?;
            if is_enough {
                break;
            }
            oldest -= 1;
        }
        let mut pinned: BTreeSet<Height> = always_pinned(rules.group).into_iter().collect();
        let mut chunks = BTreeMap::new();
        let outline =
            cut_state((store, height), rules, spill, part_bytes, progress, &mut |subtree, entries| {
                pinned.extend(entries.iter().filter_map(|(key, entry)| pinned_by(key, entry)));
                chunks.insert(subtree.positions().start, (subtree, scratch.append(&encode(&entries))?));
                Ok(())
            })?;
        if outline.root() != seal.outcome.state_root {
            return Err(SnapshotError::Root(height));
        }
        for height in pinned.range(..oldest).rev() {
            pages.push(
                &mut scratch,
                PastBlock { sealed: sealed_header(store, *height)?, receipts: Vec::new() },
            )?;
        }
        pages.flush(&mut scratch)?;
        let head = Head {
            block: SealedBlock { block: Arc::unwrap_or_clone(block), seal },
            keys: outline.keys(),
            links,
        };
        Ok(Export { head, part_bytes, outline, scratch, chunks, pages: pages.written })
    }

    /// The head.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// An ID for each part, in an order in which a verifier accepts them.
    pub fn ids(&self) -> impl Iterator<Item = PartId> {
        let chunks = self.chunks.keys().map(|position| PartId::State(*position));
        let pages = self.pages.keys().rev().map(|height| PartId::History(*height));
        std::iter::once(PartId::Head).chain(chunks).chain(pages)
    }

    /// Reads a part. Returns `None` if the snapshot has no such part.
    ///
    /// # Errors
    /// If the scratch space fails.
    pub fn part(&self, id: PartId) -> Result<Option<Part>, SnapshotError> {
        let part = match id {
            PartId::Head => Some(Ok(Part::Head(Box::new(self.head.clone())))),
            PartId::State(position) => {
                self.chunks.range(..=position).next_back().map(|(_, (subtree, range))| {
                    let markers = self.outline.markers.get(subtree.slots()).unwrap_or_default().to_vec();
                    let (siblings, entries) = (self.outline.siblings(*subtree), self.read(range)?);
                    Ok(Part::State(StateChunk { subtree: *subtree, markers, siblings, entries }))
                })
            }
            PartId::History(height) => {
                self.pages.range(height..).next().map(|(_, range)| self.read(range).map(Part::History))
            }
        };
        Ok(part.transpose()?.filter(|part| part.matches(id)))
    }

    /// Like [`Export::part`], but a head leaves out the oldest links if it would not fit in a response.
    ///
    /// # Errors
    /// If the scratch space fails.
    pub fn part_for_peer(&self, id: PartId) -> Result<Option<Part>, SnapshotError> {
        if id != PartId::Head {
            return self.part(id);
        }
        // The limit shrinks with the parts, so that simulations reach it.
        let max_bytes = self.part_bytes.min(PART_BYTES) * (Part::MAX_BYTES / PART_BYTES);
        Ok(Some(Part::Head(Box::new(self.head.within(max_bytes)))))
    }

    /// The head's next links after an epoch: as many as fit in a part, but at least one if there is any.
    pub fn links_after(&self, epoch: Epoch) -> impl Iterator<Item = &RootLink> {
        let later =
            self.head.links.iter().skip(self.head.links.partition_point(|link| link.epoch() <= epoch));
        later.clone().take(count_within(later, self.part_bytes.min(PART_BYTES)).max(1))
    }

    fn read<T: BorshDeserialize>(&self, range: &Range<u64>) -> Result<T, SnapshotError> {
        T::try_from_slice(&self.scratch.read(range)?).map_err(|_| damaged())
    }
}

pub(super) fn sealed_header(store: &dyn Store, height: Height) -> Result<SealedHeader, SnapshotError> {
    let found = store.block_header(height).zip(store.seal(height));
    found.map(|(header, seal)| SealedHeader { header, seal }).ok_or(SnapshotError::Missing("seal", height))
}

/// Groups past blocks, which arrive by descending height, into parts.
#[derive(Default)]
struct Pages {
    max_bytes: usize,
    open: Vec<PastBlock>,
    open_bytes: usize,
    written: BTreeMap<Height, Range<u64>>,
}

impl Pages {
    fn push(&mut self, scratch: &mut impl Scratch, block: PastBlock) -> Result<(), SnapshotError> {
        let bytes = encoded_length(&block);
        if self.open.len() == MAX_PAST_BLOCKS || self.open_bytes + bytes > self.max_bytes {
            self.flush(scratch)?;
        }
        self.open_bytes += bytes;
        self.open.push(block);
        Ok(())
    }

    fn flush(&mut self, scratch: &mut impl Scratch) -> Result<(), SnapshotError> {
        if let Some(first) = self.open.first() {
            self.written.insert(first.sealed.header.height, scratch.append(&encode(&self.open))?);
        }
        (self.open, self.open_bytes) = Default::default();
        Ok(())
    }
}
