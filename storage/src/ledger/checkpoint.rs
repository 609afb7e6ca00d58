//! Saves checkpoints of a group's state tree, so that a restart need not rebuild the tree.

use super::LedgerStore;
use crate::error::StorageError;
use crate::pages::PageFile;
use std::sync::Arc;
use witan_ledger::{Entry, Paging, Store as _, Tree};
use witan_types::{Height, Key};

impl LedgerStore {
    pub(super) fn pages(&self) -> Result<Arc<PageFile>, StorageError> {
        self.trees.pages(self.instance.dir(), self.group)
    }

    /// Returns the file that stores the state tree's pages, after ensuring that it is open and that its background
    /// thread is running.
    pub(super) fn active_pages(&self) -> Result<Arc<PageFile>, StorageError> {
        let pages = self.pages()?;
        pages.activate()?;
        Ok(pages)
    }

    /// Closes the file that stores the state tree's pages and stops its background thread, until the group is opened
    /// again. The tree stays usable.
    pub fn suspend_tree(&self) {
        self.or_report(self.pages().map(|pages| pages.suspend()));
    }

    /// The height of the tree checkpoint, if a restart can use it. A restart replays the changes of all later blocks,
    /// so those must not have been pruned.
    pub fn checkpoint_height(&self) -> Option<Height> {
        let saved = self.or_report(self.pages().map(|pages| pages.saved_height()));
        saved.filter(|height| self.is_replayable_from(*height))
    }

    fn is_replayable_from(&self, height: Height) -> bool {
        self.tip() >= Some(height) && height.saturating_add(1) >= self.oldest_changes()
    }

    /// Saves `tree`, which must be backed by this store's page file, as the checkpoint at `height`. Only changed pages
    /// are written.
    ///
    /// Returns false, and keeps the previous checkpoint, if a restart could not replay from `height`: either that block
    /// is not written yet, or the changes of a later block are already pruned.
    ///
    /// # Errors
    /// If the disk fails. The previous checkpoint stays usable.
    pub fn save_checkpoint(&self, height: Height, tree: Tree) -> Result<bool, StorageError> {
        let pages = self.pages()?;
        let Some(saved) = tree.save(height, || pages.write_backlog())? else { return Ok(false) };
        pages.sync()?;
        let _floors = self.trees.lock_floors();
        let is_usable = self.is_replayable_from(height);
        if is_usable {
            // A checkpoint must not be ahead of the blocks that survive a power failure.
            self.sync()?;
            pages.commit(saved.checkpoint.clone())?;
        }
        Ok(is_usable)
    }

    /// Reads every page of the checkpoint.
    ///
    /// # Errors
    /// If a page is damaged.
    pub fn verify_checkpoint(&self) -> Result<(), StorageError> {
        self.pages()?.verify()
    }

    /// Returns a builder that fills an empty state tree with entries. The builder writes every page of the tree to disk
    /// instead of keeping it in memory.
    ///
    /// # Errors
    /// If the page file cannot be opened.
    pub fn tree_builder(&self, empty: Tree) -> Result<TreeBuilder, StorageError> {
        let pages = self.active_pages()?;
        let paging = Paging { store: Arc::clone(&pages) as _, resident_keys: 0 };
        Ok(TreeBuilder { tree: Some(empty.paged(Some(paging))), pages })
    }
}

/// Builds a state tree from whole subtrees, so that each page is written about once.
#[derive(Debug)]
pub struct TreeBuilder {
    tree: Option<Tree>,
    pages: Arc<PageFile>,
}

impl TreeBuilder {
    /// Adds the entries of a subtree.
    ///
    /// # Errors
    /// If the disk fails.
    ///
    /// # Panics
    /// If a key belongs to a hash slot that the tree does not own.
    pub fn add(&mut self, entries: &[(Key, Entry)]) -> Result<(), StorageError> {
        let hashes = entries.iter().map(|(key, entry)| (key, Some(entry.hash())));
        self.tree = self.tree.take().map(|tree| tree.update(hashes));
        self.pages.write_backlog()
    }

    /// Saves the tree as the store's checkpoint at `height`, and returns whether the checkpoint was saved.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn save(self, store: &LedgerStore, height: Height) -> Result<bool, StorageError> {
        self.tree.map_or(Ok(false), |tree| store.save_checkpoint(height, tree))
    }
}
