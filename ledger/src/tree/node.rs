//! The tree of a slot: pages, and the forks above them where there is more than one.

use super::hashing::{AtOnce, Hashing};
use super::page::Page;
use super::paging::{PageId, PageStore, ResidentPage, StoredPage};
use super::proof::OtherLeaf;
use super::{Change, middle, path_bit};
use std::iter::Peekable;
use std::sync::Arc;
use witan_types::Hash;

/// The most leaves of a page.
const MAX_LEAVES: usize = 64;
/// The most bytes of a page in a [`PageStore`].
pub const MAX_PAGE_BYTES: usize = Page::bytes_for(MAX_LEAVES);
/// Two pages below a fork become one when they hold no more leaves than this.
const JOINED_LEAVES: usize = MAX_LEAVES / 2;

/// A subtree of a slot's tree, copied on write.
#[derive(Clone, Debug)]
pub(super) enum Node {
    Page(Arc<ResidentPage>),
    Stored(Arc<StoredPage>),
    Fork(Arc<Fork>),
}

/// Holds more leaves than a joined page.
#[derive(Clone, Debug)]
pub(super) struct Fork {
    left: Node,
    right: Node,
    hash: Hash,
    leaves: usize,
    /// How many of them are in memory.
    resident: usize,
}

impl Default for Node {
    fn default() -> Node {
        Node::page(Page::default())
    }
}

impl Node {
    fn page(page: Page) -> Node {
        Node::Page(Arc::new(ResidentPage::new(page)))
    }

    /// The tree of a slot that holds just these, which ascend by path, each path once.
    pub(super) fn of(mut changes: Vec<Change>) -> Node {
        let mut node = Node::default();
        node.update(&mut changes);
        node
    }

    /// How many leaves are below.
    pub(super) fn leaves(&self) -> usize {
        match self {
            Node::Page(page) => page.len(),
            Node::Stored(stored) => stored.leaves,
            Node::Fork(fork) => fork.leaves,
        }
    }

    /// How many of them are in memory.
    pub(super) fn resident(&self) -> usize {
        match self {
            Node::Page(page) => page.len(),
            Node::Stored(_) => 0,
            Node::Fork(fork) => fork.resident,
        }
    }

    /// Moves pages to the store until `wanted` leaves have gone, or all, and returns how many did. The node stands at `depth`.
    pub(super) fn page_out(&mut self, depth: usize, wanted: usize, store: &Arc<dyn PageStore>) -> usize {
        if wanted == 0 || self.resident() == 0 {
            return 0;
        }
        match self {
            Node::Page(page) => {
                *self = Node::Stored(page.stored(depth, store));
                self.leaves()
            }
            Node::Stored(_) => 0,
            Node::Fork(fork) => Arc::make_mut(fork).page_out(depth, wanted, store),
        }
    }

    /// Stores the changed pages below this node at `depth`, and visits all pages from left to right with their depths.
    /// An empty page is not stored.
    pub(super) fn visit_stored(
        &self,
        depth: usize,
        store: &Arc<dyn PageStore>,
        visit: &mut impl FnMut(usize, Option<Arc<StoredPage>>),
    ) {
        match self {
            Node::Page(page) => visit(depth, (page.len() > 0).then(|| page.stored(depth, store))),
            Node::Stored(stored) => visit(depth, Some(Arc::clone(stored))),
            Node::Fork(fork) => {
                fork.left.visit_stored(depth + 1, store, visit);
                fork.right.visit_stored(depth + 1, store, visit);
            }
        }
    }

    /// Rebuilds the node at `depth` from pages in the order of [`Node::visit_stored`].
    pub(super) fn assemble(
        depth: usize,
        pages: &mut Peekable<impl Iterator<Item = (usize, Node)>>,
    ) -> Option<Node> {
        if pages.peek()?.0 <= depth {
            return pages.next().map(|(_, page)| page);
        }
        let (left, right) = (Node::assemble(depth + 1, pages)?, Node::assemble(depth + 1, pages)?);
        let hash = AtOnce.fork(left.hash(depth + 1), right.hash(depth + 1));
        let leaves = left.leaves().saturating_add(right.leaves());
        Some(Node::Fork(Arc::new(Fork { left, right, hash, leaves, resident: 0 })))
    }

    /// The ID and length of the page on a path, if it is not in memory.
    pub(super) fn stored_page(&self, path: &Hash) -> Option<(PageId, usize)> {
        match self.page_on(path).0 {
            Node::Stored(stored) => Some((stored.id, Page::bytes_for(stored.leaves))),
            Node::Page(_) | Node::Fork(_) => None,
        }
    }

    /// The page on a path below a slot's root, and its depth.
    fn page_on(&self, path: &Hash) -> (&Node, usize) {
        let (mut node, mut depth) = (self, 0);
        while let Node::Fork(fork) = node {
            node = if path_bit(path, depth) { &fork.right } else { &fork.left };
            depth += 1;
        }
        (node, depth)
    }

    /// If it is a stored page, it is in memory from now on.
    fn page_in(&mut self) -> &mut Node {
        if let Node::Stored(stored) = self {
            *self = Node::page(stored.read());
        }
        self
    }

    /// Its hash, where it stands at `depth`.
    pub(super) fn hash(&self, depth: usize) -> Hash {
        self.hash_by(&mut AtOnce, depth)
    }

    fn hash_by<H: Hashing>(&self, hashing: &mut H, depth: usize) -> H::Hash {
        match self {
            Node::Page(page) => page.hash(hashing, depth),
            Node::Stored(stored) => H::known(stored.hash),
            Node::Fork(fork) => H::known(fork.hash),
        }
    }

    /// Updates a whole slot. `changes` have distinct, ascending paths, and are left with the previous entries.
    pub(super) fn update(&mut self, changes: &mut [Change]) {
        self.exchange(0, changes);
        self.refresh(&mut AtOnce, 0, changes);
    }

    /// Updates this node at `depth`. `changes` have distinct, ascending paths below it, and are left with the previous
    /// entries. [`Node::refresh`] recomputes the hashes.
    pub(super) fn exchange(&mut self, depth: usize, changes: &mut [Change]) {
        if changes.is_empty() {
            return;
        }
        match self {
            Node::Page(page) if page.len().saturating_add(changes.len()) <= MAX_LEAVES => {
                ResidentPage::edit(page).exchange(depth, changes);
            }
            Node::Page(page) => {
                let (left, right) = std::mem::take(ResidentPage::edit(page)).split(depth);
                let (left, right) = (Node::page(left), Node::page(right));
                *self = Node::Fork(Arc::new(Fork { left, right, hash: Hash::ZERO, leaves: 0, resident: 0 }));
                self.exchange(depth, changes);
            }
            Node::Stored(_) => self.page_in().exchange(depth, changes),
            Node::Fork(fork) => {
                if let Some(page) = Arc::make_mut(fork).exchange(depth, changes) {
                    *self = Node::page(page);
                }
            }
        }
    }

    /// Recomputes the hashes above `changes`, and returns this node's at `depth`.
    pub(super) fn refresh<H: Hashing>(
        &mut self,
        hashing: &mut H,
        depth: usize,
        changes: &[Change],
    ) -> H::Hash {
        if changes.is_empty() {
            return self.hash_by(hashing, depth);
        }
        match self {
            Node::Page(page) => ResidentPage::edit(page).refresh(hashing, depth, changes),
            Node::Stored(_) => unreachable!("a page that has just changed must be in memory"),
            Node::Fork(fork) => Arc::make_mut(fork).refresh(hashing, depth, changes),
        }
    }

    /// Prefetches what an update at a path will read. The result keeps the reads from being optimized away.
    pub(super) fn read_ahead(&self, path: &Hash) -> u8 {
        match self.page_on(path) {
            (Node::Page(page), depth) => page.read_ahead(path, depth),
            (Node::Stored(_) | Node::Fork(_), _) => 0,
        }
    }

    /// Walks down along `path`, collecting siblings, and returns the leaf at the end if it is another one.
    pub(super) fn descend(&self, path: &Hash, siblings: &mut Vec<Hash>) -> Option<OtherLeaf> {
        let (mut node, mut depth) = (self, 0);
        loop {
            match node {
                Node::Page(page) => return page.descend(path, depth, siblings),
                Node::Stored(stored) => return stored.read().descend(path, depth, siblings),
                Node::Fork(fork) => {
                    let right = path_bit(path, depth);
                    let (next, sibling) =
                        if right { (&fork.right, &fork.left) } else { (&fork.left, &fork.right) };
                    depth += 1;
                    siblings.push(sibling.hash(depth));
                    node = next;
                }
            }
        }
    }
}

impl Fork {
    /// Returns the page that takes its place, if few leaves are left.
    fn exchange(&mut self, depth: usize, changes: &mut [Change]) -> Option<Page> {
        let (to_left, to_right) = changes.split_at_mut(middle(changes, depth));
        self.left.exchange(depth + 1, to_left);
        self.right.exchange(depth + 1, to_right);
        self.leaves = self.left.leaves().saturating_add(self.right.leaves());
        self.resident = self.left.resident().saturating_add(self.right.resident());
        if self.leaves > JOINED_LEAVES {
            return None;
        }
        match (self.left.page_in(), self.right.page_in()) {
            (Node::Page(left), Node::Page(right)) => Some(Page::join(left, right, depth)),
            _ => None,
        }
    }

    fn page_out(&mut self, depth: usize, wanted: usize, store: &Arc<dyn PageStore>) -> usize {
        let mut gone = self.left.page_out(depth + 1, wanted, store);
        gone += self.right.page_out(depth + 1, wanted.saturating_sub(gone), store);
        self.resident -= gone;
        gone
    }

    fn refresh<H: Hashing>(&mut self, hashing: &mut H, depth: usize, changes: &[Change]) -> H::Hash {
        let (to_left, to_right) = changes.split_at(middle(changes, depth));
        let left = self.left.refresh(hashing, depth + 1, to_left);
        let right = self.right.refresh(hashing, depth + 1, to_right);
        let hash = hashing.fork(left, right);
        self.hash = H::ready(hash).unwrap_or(self.hash);
        hash
    }
}
