//! Pages that leave memory. What stays of one is what the forks above it need: its hash, and how many leaves it holds.

use super::hashing::AtOnce;
use super::page::Page;
use std::fmt::Debug;
use std::sync::Arc;
use witan_types::Hash;

/// Where pages stand while they are not in memory. They need not outlive the process: a tree is rebuilt at the start. Never fails: like
/// a [`Store`](crate::Store), one whose disk does ends the process cleanly.
pub trait PageStore: Debug + Send + Sync {
    /// Keeps a page of at most [`MAX_PAGE_BYTES`](super::MAX_PAGE_BYTES).
    fn put(&self, page: &[u8]) -> PageId;
    /// Fills `page`, which is as long as what was put, with exactly that.
    fn get(&self, id: PageId, page: &mut [u8]);
    /// Nobody will ask for this one again.
    fn free(&self, id: PageId);
}

/// What a [`PageStore`] knows a page by. It means nothing to anyone else.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PageId(pub [u32; 2]);

/// How much of a tree stays in memory, and where the rest goes. Roots and proofs don't depend on it.
#[derive(Clone, Debug)]
pub struct Paging {
    /// Takes the rest.
    pub store: Arc<dyn PageStore>,
    /// The most keys in memory between two updates. An update holds the pages that it changes on top.
    pub resident_keys: usize,
}

/// A page in a store, which keeps it as long as this lives: a proof that is being made still finds what an update has replaced.
#[derive(Debug)]
pub(super) struct StoredPage {
    /// At the depth where the page stands.
    pub(super) hash: Hash,
    pub(super) leaves: usize,
    id: PageId,
    store: Arc<dyn PageStore>,
}

impl StoredPage {
    /// Stores a page that stands at `depth`, and whose hashes are all made.
    pub(super) fn of(page: &Page, depth: usize, store: &Arc<dyn PageStore>) -> StoredPage {
        let (hash, id) = (page.hash(&mut AtOnce, depth), store.put(&page.to_bytes()));
        StoredPage { hash, leaves: page.len(), id, store: Arc::clone(store) }
    }

    pub(super) fn read(&self) -> Page {
        let mut bytes = vec![0; Page::bytes_for(self.leaves)];
        self.store.get(self.id, &mut bytes);
        Page::from_bytes(&bytes, self.leaves)
    }
}

impl Drop for StoredPage {
    fn drop(&mut self) {
        self.store.free(self.id);
    }
}
