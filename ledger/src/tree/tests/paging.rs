//! What leaves memory, and what a store is left with.

use super::{empty, entry, key};
use crate::tree::{MAX_PAGE_BYTES, PageId, PageStore, Paging, Place, Tree};
use std::sync::{Arc, Mutex};
use witan_types::Key;

/// Gives no id twice, and knows none that was freed.
#[derive(Debug, Default)]
pub(super) struct Pages(Mutex<Vec<Option<Vec<u8>>>>);

impl PageStore for Pages {
    fn put(&self, page: &[u8]) -> PageId {
        assert!(page.len() <= MAX_PAGE_BYTES);
        let mut pages = self.0.lock().unwrap();
        pages.push(Some(page.to_vec()));
        PageId([u32::try_from(pages.len() - 1).unwrap(), 0])
    }

    fn get(&self, PageId([at, _]): PageId, page: &mut [u8]) {
        page.copy_from_slice(self.0.lock().unwrap()[at as usize].as_ref().unwrap());
    }

    fn free(&self, PageId([at, _]): PageId) {
        self.0.lock().unwrap()[at as usize].take().unwrap();
    }
}

impl Pages {
    /// How many keys it holds: each takes 97 bytes, the last of a page fewer.
    fn keys(&self) -> usize {
        self.0.lock().unwrap().iter().flatten().map(|page| page.len().div_ceil(97)).sum()
    }
}

pub(super) fn paged(resident_keys: usize) -> (Paging, Arc<Pages>) {
    let pages = Arc::new(Pages::default());
    (Paging { store: pages.clone(), resident_keys }, pages)
}

fn set(tree: &mut Tree, keys: &[Key], value: Option<u8>) {
    tree.apply(keys.iter().map(|key| (key, value.map(entry))));
}

#[test]
fn what_is_too_much_for_memory_is_in_the_store_once_and_hardly_more() {
    let (paging, pages) = paged(500);
    let (mut tree, keys) = (empty().paged(Some(paging)), (0..5_000).map(key).collect::<Vec<_>>());
    set(&mut tree, &keys[..500], Some(1));
    assert_eq!(pages.keys(), 0);
    set(&mut tree, &keys, Some(1));
    for some in keys.chunks(70) {
        set(&mut tree, some, Some(2));
        assert!((4_500..4_564).contains(&pages.keys()), "{}", pages.keys());
    }
    set(&mut tree, &keys, None);
    assert_eq!((tree.root(), pages.keys()), (empty().root(), 0));
}

#[test]
fn a_slot_that_grows_pushes_others_out_and_not_itself_again_and_again() {
    let (paging, pages) = paged(2_000);
    let named = |name: &str, number: u32| Key(format!("{name}{number}").into_bytes());
    let mut tree = empty().paged(Some(paging));
    set(&mut tree, &(0..2_000).map(|number| named("cold", number)).collect::<Vec<_>>(), Some(1));
    let hot: Vec<Key> = (0..500).map(|number| named("{hot}", number)).collect();
    tree.next_out = usize::from(Place::of(&hot[0]).slot);
    (0..3).for_each(|value| set(&mut tree, &hot, Some(value)));
    let written = || pages.0.lock().unwrap().len();
    let before = written();
    set(&mut tree, &hot, Some(9));
    assert_eq!(written(), before);
}

#[test]
fn a_page_that_shrinks_joins_its_stored_neighbour() {
    let keys: Vec<Key> = (0..600).map(key).collect();
    let (mut stored, mut whole) = (empty().paged(Some(paged(0).0)), empty());
    set(&mut stored, &keys, Some(1));
    set(&mut whole, &keys, Some(1));
    for one in keys.chunks(1) {
        for (tree, together) in [(&mut stored, true), (&mut whole, false)] {
            tree.apply_by(together, [(&one[0], None)]);
        }
        assert_eq!(stored.root(), whole.root(), "without {one:?}");
    }
}

#[test]
fn a_proof_that_was_begun_finds_the_pages_that_an_update_replaced() {
    let (mut tree, keys) = (empty().paged(Some(paged(0).0)), (0..600).map(key).collect::<Vec<_>>());
    set(&mut tree, &keys, Some(1));
    let (root, place) = (tree.root(), Place::of(&keys[0]));
    let begun = tree.now().slot(place.slot);
    set(&mut tree, &keys, Some(2));
    assert!(begun.prove(&place.path).verify(&root, &keys[0], Some(entry(1))));
}
