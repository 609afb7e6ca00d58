//! Pagination of on-disk scans over deleted keys and keys written after the scanned height.

use super::*;
use crate::api::backend::fixtures::{GROUP, store};
use witan_ledger::{Entry, Value, Version};
use witan_types::BlockId;

fn key(number: usize) -> Key {
    Key::from(format!("key {number:03}").as_str())
}

fn written(keys: impl IntoIterator<Item = usize>) -> Vec<(Key, Option<Entry>)> {
    let entry = Entry { value: Value::Bytes(vec![7]), version: Version::new(0, 0, 0) };
    keys.into_iter().map(|number| (key(number), Some(entry.clone()))).collect()
}

fn gone(keys: impl IntoIterator<Item = usize>) -> Vec<(Key, Option<Entry>)> {
    keys.into_iter().map(|number| (key(number), None)).collect()
}

/// Returns the keys of each page of a scan at a height, with the given step limit per page. Checks that a reverse
/// scan finds the same keys.
fn pages(store: &LedgerStore, height: u64, limit: usize, steps: usize) -> Vec<Vec<Vec<u8>>> {
    let [forward, backward] =
        [Order::Asc, Order::Desc].map(|order| pages_in(order, store, height, limit, steps));
    assert!(forward.concat().iter().eq(backward.concat().iter().rev()), "{backward:?}");
    forward
}

fn pages_in(order: Order, store: &LedgerStore, height: u64, limit: usize, steps: usize) -> Vec<Vec<Vec<u8>>> {
    let at = ReadPoint { group: GROUP, height, block_id: BlockId::default() };
    let mut range = ScanRange { start: vec![1], end: None };
    let mut pages = Vec::new();
    loop {
        let mut left = steps;
        let page = scan(store, (&range, order, None), limit, at, &mut left);
        pages.push(page.items.into_iter().map(|item| item.key.to_vec()).collect());
        let Some(next) = page.next else { return pages };
        assert_eq!(next.group, GROUP);
        let rest = remainder(&range, order, next.key.unwrap());
        assert_ne!(rest, range, "each page gets on");
        range = rest;
    }
}

#[test]
fn a_scan_resumes_after_a_page_that_ends_among_deleted_or_newer_keys() {
    let folder = tempfile::tempdir().unwrap();
    let blocks = vec![written(0..400), gone(1..399), written(0..500), written(0..500)];
    let store = store(folder.path(), blocks);
    let expected = [key(0).0, key(399).0];
    for steps in [2, 3, 7, 100] {
        let found = pages(&store, 1, 1_000, steps);
        assert_eq!(found.concat(), expected, "with {steps} steps a page");
        assert!(found.len() > 400 / steps, "with {steps} steps: {} pages", found.len());
        assert!(found.iter().any(Vec::is_empty), "with {steps} steps a page may have no keys");
    }
    assert_eq!(pages(&store, 1, 1_000, SCAN_STEPS), [expected.to_vec()], "enough of them make one page");
}

#[test]
fn a_page_of_maximum_size_is_not_truncated() {
    let folder = tempfile::tempdir().unwrap();
    let store = store(folder.path(), vec![written(0..1_200), written(0..1_200), written(0..1_200)]);
    let most = usize::try_from(witan_rpc::methods::MAX_PAGE).unwrap();
    let sizes: Vec<usize> = pages(&store, 1, most, SCAN_STEPS).iter().map(Vec::len).collect();
    assert_eq!(sizes, [1_000, 200]);
}

#[test]
fn a_scan_omits_expired_keys_that_are_still_stored() {
    let expiring = |number, expires_at_ms| {
        let value = Value::Expiring { bytes: vec![7], expires_at_ms };
        (key(number), Some(Entry { value, version: Version::new(0, 0, 0) }))
    };
    let folder = tempfile::tempdir().unwrap();
    let store = store(folder.path(), vec![vec![expiring(1, 0), expiring(2, u64::MAX)]]);
    assert_eq!(pages(&store, 0, 10, SCAN_STEPS), [[key(2).0]]);
}

#[test]
fn a_scan_within_a_tag_needs_only_its_slot() {
    let slots = |prefix: &str| slots_of(&ScanRange::prefix(prefix.into())).iter().collect::<Vec<_>>();
    assert_eq!(slots("{cart}/"), [witan_ledger::slots::slot_of(&Key::from("{cart}/1"))]);
    assert_eq!(slots("cart/").len(), usize::from(SLOTS));
}
