//! Paged-out pages. Only a page's hash and leaf count stay in memory, which the forks above it need.

use super::checkpoint::TreeCheckpoint;
use super::hashing::AtOnce;
use super::page::Page;
use std::fmt::Debug;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};
use witan_types::Hash;

/// Storage for the pages that are not in memory. Without a checkpoint they need not outlive the process, because the tree
/// is then rebuilt at startup. Like a [`Store`](crate::Store), it ends the process cleanly if its disk fails.
pub trait PageStore: Debug + Send + Sync {
    /// Stores a page of at most [`MAX_PAGE_BYTES`](super::MAX_PAGE_BYTES).
    fn put(&self, page: &[u8]) -> PageId;
    /// Reads a stored page into `page`, which has its exact length.
    fn get(&self, id: PageId, page: &mut [u8]);
    /// Frees a page.
    fn free(&self, id: PageId);
    /// Hints that these pages, given with their lengths, will be read soon.
    fn prefetch(&self, _pages: Vec<(PageId, usize)>) {}
    /// Returns the latest durable checkpoint. The caller must free each of its pages, as if it had put them.
    fn checkpoint(&self) -> Option<TreeCheckpoint> {
        None
    }
}

/// A [`PageStore`]'s opaque handle of a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PageId(pub [u32; 2]);

/// How much of a tree stays in memory, and where the rest goes. Roots and proofs don't depend on it.
#[derive(Clone, Debug)]
pub struct Paging {
    /// The store of the other pages.
    pub store: Arc<dyn PageStore>,
    /// The most keys in memory between two updates. An update holds the pages that it changes on top.
    pub resident_keys: usize,
}

/// A page in memory, with its stored copy while that is current.
#[derive(Clone, Debug)]
pub(super) struct ResidentPage {
    page: Page,
    stored: OnceLock<Arc<StoredPage>>,
}

impl ResidentPage {
    pub(super) fn new(page: Page) -> ResidentPage {
        ResidentPage { page, stored: OnceLock::new() }
    }

    /// Returns the page for modification, which outdates its stored copy.
    pub(super) fn edit(shared: &mut Arc<ResidentPage>) -> &mut Page {
        let own = Arc::make_mut(shared);
        own.stored.take();
        &mut own.page
    }

    /// Returns the stored copy of this page at `depth`, and stores it first if there is none.
    pub(super) fn stored(&self, depth: usize, store: &Arc<dyn PageStore>) -> Arc<StoredPage> {
        if let Some(stored) = self.stored.get() {
            return Arc::clone(stored);
        }
        // Storing outside the cell keeps a background checkpoint from blocking an update.
        let stored = Arc::new(StoredPage::of(&self.page, depth, store));
        Arc::clone(self.stored.get_or_init(|| stored))
    }
}

impl Deref for ResidentPage {
    type Target = Page;

    fn deref(&self) -> &Page {
        &self.page
    }
}

/// A stored page, which is freed when this is dropped. A proof in progress thus still finds a page that an update has
/// replaced.
#[derive(Debug)]
pub(super) struct StoredPage {
    /// At the depth where the page stands.
    pub(super) hash: Hash,
    pub(super) leaves: usize,
    pub(super) id: PageId,
    store: Arc<dyn PageStore>,
}

impl StoredPage {
    /// Stores a page that stands at `depth`, and whose hashes are all made.
    pub(super) fn of(page: &Page, depth: usize, store: &Arc<dyn PageStore>) -> StoredPage {
        let (hash, id) = (page.hash(&mut AtOnce, depth), store.put(&page.to_bytes()));
        StoredPage::adopt(id, hash, page.len(), store)
    }

    /// Takes ownership of a page that is already stored.
    pub(super) fn adopt(id: PageId, hash: Hash, leaves: usize, store: &Arc<dyn PageStore>) -> StoredPage {
        StoredPage { hash, leaves, id, store: Arc::clone(store) }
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
