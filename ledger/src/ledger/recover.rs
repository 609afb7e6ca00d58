//! Recovery of the state tree and the group's tables when a stored ledger is opened.

use crate::execute::GroupState;
use crate::model::error::LedgerError;
use crate::model::slots::SLOTS;
use crate::model::value::Entry;
use crate::store::Store;
use crate::tree::{SlotMarker, SlotState, Tree};
use std::ops::ControlFlow;
use witan_types::{Hash, Height, Key};

/// The number of changes that are applied to the tree at once.
const BATCH: usize = 1 << 16;

/// A tree that takes changes one at a time.
struct Builder {
    tree: Tree,
    pending: Vec<(Key, Option<Hash>)>,
}

impl Builder {
    fn push(&mut self, key: Key, entry: Option<&Entry>) {
        self.pending.push((key, entry.map(Entry::hash)));
        if self.pending.len() == BATCH {
            self.tree.apply(self.pending.iter().map(|(key, hash)| (key, *hash)));
            self.pending.clear();
        }
    }

    fn finish(self) -> Tree {
        self.tree.update(self.pending.iter().map(|(key, hash)| (key, *hash)))
    }
}

/// Reads the reserved keys into the group's tables, and returns their hashes.
pub(super) fn read_records(
    store: &impl Store,
    state: &mut GroupState,
) -> Result<Vec<(Key, Hash)>, LedgerError> {
    let (mut hashes, mut result) = (Vec::new(), Ok(()));
    store.visit_reserved(&Key(vec![0]), &mut |key, entry| {
        result = state.restore(&key, &entry);
        hashes.push((key, entry.hash()));
        if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    state.restored();
    result.map(|()| hashes)
}

/// Reopens the store's tree checkpoint and applies the later blocks' changes. `None` without a usable checkpoint.
pub(super) fn from_checkpoint(
    store: &impl Store,
    empty: Tree,
    tip: Height,
    records: &[(Key, Hash)],
) -> Option<Tree> {
    let markers: Vec<Option<SlotMarker>> = (0..SLOTS).map(|slot| empty.marker(slot)).collect();
    let (saved, mut tree) = empty.reopen().filter(|(saved, _)| *saved <= tip)?;
    // The group may have owned any slot since the checkpoint.
    tree.mark(&[Some(SlotMarker { incarnation: 0, state: SlotState::Frozen }); SLOTS as usize]);
    let mut builder = Builder { tree, pending: Vec::new() };
    for height in saved.saturating_add(1)..=tip {
        store
            .visit_block_changes(height, &mut |key, entry| builder.push(key, entry.as_ref()))
            .then_some(())?;
    }
    let mut tree = builder.finish().update(records.iter().map(|(key, hash)| (key, Some(*hash))));
    tree.mark(&markers);
    Some(tree).filter(Tree::owns_all_keys)
}

/// Builds the tree from every stored entry.
pub(super) fn from_entries(store: &impl Store, empty: Tree) -> Tree {
    let mut builder = Builder { tree: empty, pending: Vec::new() };
    store.visit_entries(&mut |key, entry| builder.push(key, Some(&entry)));
    builder.finish()
}
