//! Splits a stored state into subtrees of bounded size, and computes its root from them without building the tree.

use super::sort::{Scratch, Sorter};
use super::{Rules, SnapshotError};
use crate::model::value::Entry;
use crate::store::Store;
use crate::tables::moves::markers::Markers;
use crate::tree::SlotMarker;
use crate::tree::chunk::{Position, Subtree};
use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use witan_types::codec::encoded_length;
use witan_types::{Hash, Height, Key};

/// The number of keys between progress reports while reading.
const REPORT_EVERY: u64 = 16_384;

/// The progress of a pass over the state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// This many keys are read from the store.
    Read(u64),
    /// The first number of keys is hashed, out of the second.
    Hashed(u64, u64),
}

/// The hashes of the subtrees that a state was split into, and of all nodes above them.
#[derive(Debug, Default)]
pub struct Outline {
    hashes: BTreeMap<Subtree, Hash>,
    keys: u64,
    pub(super) markers: Vec<Option<SlotMarker>>,
}

impl Outline {
    /// The state root.
    pub fn root(&self) -> Hash {
        self.hash(&Subtree::ROOT)
    }

    /// The number of keys.
    pub fn keys(&self) -> u64 {
        self.keys
    }

    pub(super) fn siblings(&self, subtree: Subtree) -> Vec<Hash> {
        subtree.ancestry().map(|node| self.hash(&node.sibling())).collect()
    }

    fn hash(&self, subtree: &Subtree) -> Hash {
        self.hashes.get(subtree).copied().unwrap_or_default()
    }
}

/// Passes the state at `height` to `emit` as the largest subtrees of at most `max_bytes`, from left to right. `spill`
/// needs room for one copy of the state. The caller compares the resulting root with the sealed one.
///
/// # Errors
/// If the store cannot reproduce that height, or `spill`, `progress` or `emit` fails.
pub fn cut_state(
    (store, height): (&dyn Store, Height),
    rules: &Rules,
    spill: impl Scratch,
    max_bytes: usize,
    progress: &mut dyn FnMut(Progress) -> Result<(), SnapshotError>,
    emit: &mut dyn FnMut(Subtree, Vec<(Key, Entry)>) -> Result<(), SnapshotError>,
) -> Result<Outline, SnapshotError> {
    let (mut sorter, mut keys, mut result) = (Sorter::new(spill), 0_u64, Ok(()));
    let mut markers = rules.markers.clone();
    let is_held = store.visit_state_at(height, &mut |key, entry| {
        keys += 1;
        if let Some(stored) = Markers::of_entry(&key, &entry) {
            markers = stored.by_slot();
        }
        result = sorter.push(&key, &entry);
        if result.is_ok() && keys.is_multiple_of(REPORT_EVERY) {
            result = progress(Progress::Read(keys));
        }
        if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    result?;
    if !is_held {
        return Err(SnapshotError::Missing("state", height));
    }
    let (mut hashed, outline) = (0, Outline { hashes: BTreeMap::new(), keys, markers: markers.clone() });
    let mut cutter = Cutter { sorter, markers: &markers, max_bytes, ahead: VecDeque::new(), outline };
    cutter.cut(Subtree::ROOT, &mut |subtree, entries| {
        hashed += entries.len() as u64;
        emit(subtree, entries)?;
        progress(Progress::Hashed(hashed, keys))
    })?;
    Ok(cutter.outline)
}

struct Cutter<'a, S> {
    sorter: Sorter<S>,
    markers: &'a [Option<SlotMarker>],
    max_bytes: usize,
    /// Entries that are read but not emitted, with their positions and sizes.
    ahead: VecDeque<(Position, usize, (Key, Entry))>,
    outline: Outline,
}

impl<S: Scratch> Cutter<'_, S> {
    fn cut(
        &mut self,
        subtree: Subtree,
        emit: &mut dyn FnMut(Subtree, Vec<(Key, Entry)>) -> Result<(), SnapshotError>,
    ) -> Result<Hash, SnapshotError> {
        let markers = self.markers.get(subtree.slots()).unwrap_or_default();
        let (count, fits) = self.look_ahead(subtree)?;
        let hash = match subtree.children().filter(|_| !fits || subtree == Subtree::ROOT) {
            Some([left, right]) => {
                let children = [self.cut(left, emit)?, self.cut(right, emit)?];
                subtree.join(children, markers.first().copied().flatten())
            }
            None => {
                let entries: Vec<_> = self.ahead.drain(..count).map(|(.., pair)| pair).collect();
                let hash = subtree.hash(&entries, markers);
                // Only a damaged store has a key in another group's slot. The root then does not match.
                hash.map(|_| emit(subtree, entries)).transpose()?;
                hash
            }
        };
        let hash = hash.unwrap_or_default();
        self.outline.hashes.insert(subtree, hash);
        Ok(hash)
    }

    /// Reads the subtree's entries until they exceed the size limit. Returns their number, and whether they are all.
    fn look_ahead(&mut self, subtree: Subtree) -> Result<(usize, bool), SnapshotError> {
        let (mut count, mut bytes) = (0, 0);
        loop {
            if count == self.ahead.len()
                && let Some((position, key, entry)) = self.sorter.pop()?
            {
                self.ahead.push_back((position, encoded_length(&key) + entry.size(), (key, entry)));
            }
            match self.ahead.get(count) {
                Some((position, size, _)) if subtree.positions().contains(position) => bytes += size,
                _ => return Ok((count, true)),
            }
            count += 1;
            if bytes > self.max_bytes && count > 1 {
                return Ok((count, false));
            }
        }
    }
}
