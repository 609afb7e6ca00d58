//! Tree checkpoints: the list of a tree's stored pages, from which it is reopened without reading them.
//!
//! The reserved keys are left out, because a ledger reads all of them at startup anyway.

use super::node::Node;
use super::page::Page;
use super::paging::{PageId, StoredPage};
use super::{RESERVED, Tree};
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::{Hash, Height};

/// The pages of a state tree at one height.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct TreeCheckpoint {
    /// The height of the last block that the tree includes.
    pub height: Height,
    /// Each slot's pages from left to right, which with their depths determine its shape.
    slots: Vec<Vec<PageEntry>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
struct PageEntry {
    depth: u8,
    /// Zero for an empty page, which is not stored.
    leaves: u8,
    hash: Hash,
    id: [u32; 2],
}

impl TreeCheckpoint {
    /// The ID and length of every stored page.
    pub fn pages(&self) -> impl Iterator<Item = (PageId, usize)> {
        let stored = self.slots.iter().flatten().filter(|page| page.leaves > 0);
        stored.map(|page| (PageId(page.id), Page::bytes_for(usize::from(page.leaves))))
    }
}

/// A new checkpoint. Its pages are not freed while this value lives.
#[derive(Debug)]
pub struct SavedTree {
    /// The checkpoint.
    pub checkpoint: TreeCheckpoint,
    _pages: Vec<Arc<StoredPage>>,
}

impl Tree {
    /// Stores the pages that changed since they were last stored, and lists all. Clones of the tree learn which pages
    /// are stored, so this can run on a clone in the background. Returns `None` for a tree without paging.
    ///
    /// # Errors
    /// The first error of `after_slot`, which lets the caller write out the pages so far.
    pub fn save<E>(
        self,
        height: Height,
        mut after_slot: impl FnMut() -> Result<(), E>,
    ) -> Result<Option<SavedTree>, E> {
        let Some(paging) = self.paging else { return Ok(None) };
        let (mut slots, mut pages) = (Vec::new(), Vec::new());
        // Consuming the slots releases the pages that only this clone still holds.
        for slot in self.slots.into_iter().take(usize::from(RESERVED)) {
            let mut entries = Vec::new();
            slot.root.visit_stored(0, &paging.store, &mut |depth, page| {
                let narrow = |number: usize| u8::try_from(number).unwrap_or(u8::MAX);
                let (leaves, hash, PageId(id)) =
                    page.as_ref().map_or((0, Hash::ZERO, PageId([0; 2])), |it| (it.leaves, it.hash, it.id));
                entries.push(PageEntry { depth: narrow(depth), leaves: narrow(leaves), hash, id });
                pages.extend(page);
            });
            entries.shrink_to_fit();
            slots.push(entries);
            after_slot()?;
        }
        Ok(Some(SavedTree { checkpoint: TreeCheckpoint { height, slots }, _pages: pages }))
    }

    /// Fills an empty tree from its page store's checkpoint, and returns it with the checkpoint's height.
    pub(crate) fn reopen(mut self) -> Option<(Height, Tree)> {
        let store = Arc::clone(&self.paging.as_ref()?.store);
        let TreeCheckpoint { height, slots } = store.checkpoint()?;
        let node = |PageEntry { depth, leaves, hash, id }| {
            let stored = || StoredPage::adopt(PageId(id), hash, usize::from(leaves), &store);
            (usize::from(depth), if leaves == 0 { Node::default() } else { Node::Stored(Arc::new(stored())) })
        };
        // Every page gets its owner first, so that an early return frees all of them.
        let slots: Vec<Vec<(usize, Node)>> =
            slots.into_iter().map(|pages| pages.into_iter().map(node).collect()).collect();
        let mut roots = Vec::with_capacity(slots.len());
        for ((number, slot), pages) in (0..RESERVED).zip(&mut self.slots).zip(slots) {
            slot.root = Node::assemble(0, &mut pages.into_iter().peekable())?;
            roots.push((number, slot.root.hash(0)));
        }
        self.refresh(self.hashes_of(roots));
        self.has_stored_pages = true;
        Some((height, self))
    }
}
