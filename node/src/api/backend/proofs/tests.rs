//! The bounded on-disk walk that finds a slot's keys at a given height, and the links between epochs.

use super::*;
use crate::api::backend::fixtures::store;
use crate::maintenance::fixture::{Chains, ROOT};
use witan_ledger::{Value, Version};
use witan_storage::{LedgerDb, Options};
use witan_types::{Action, EngineKind};

fn key(number: usize) -> Key {
    Key::from(format!("{{street}}/{number:05}").as_str())
}

fn entry(bytes: usize) -> Option<Entry> {
    Some(Entry { value: Value::Bytes(vec![7; bytes]), version: Version::new(0, 0, 0) })
}

fn street() -> u16 {
    slot_of(&key(0))
}

/// A time limit that no walk in these tests reaches.
fn later() -> Instant {
    Instant::now() + WALK_TIMEOUT
}

fn keys(found: Result<Vec<SlotEntry>, Walked>) -> Vec<Key> {
    found.unwrap().into_iter().map(|one| one.key).collect()
}

#[test]
fn a_walk_finds_exactly_the_keys_of_the_slot_at_the_requested_height() {
    let folder = tempfile::tempdir().unwrap();
    let elsewhere: Vec<_> = (0..50).map(|n| (Key::from(format!("key {n}").as_str()), entry(1))).collect();
    assert!(
        elsewhere.iter().all(|(key, _)| slot_of(key) != street()),
        "none of them is of the slot by chance"
    );
    let reserved = (Key(b"\0i1234".to_vec()), entry(1));
    let first = [elsewhere, vec![reserved, (key(2), entry(1)), (key(1), entry(1))]].concat();
    let store = store(folder.path(), vec![first, vec![(key(1), None), (key(3), entry(2))]]);
    assert_eq!(keys(walk(&store, street(), 0, None, later())), [key(1), key(2)]);
    assert_eq!(keys(walk(&store, street(), 1, None, later())), [key(2), key(3)]);
    assert_eq!(keys(walk(&store, street(), 1, Some(2), later())), [key(2), key(3)]);
    assert_eq!(
        keys(walk(&store, street(), 1, Some(1), later())),
        [key(2)],
        "it ends once it has all that there are"
    );
    assert_eq!(keys(walk(&store, street() ^ 1, 1, None, later())), []);
}

#[test]
fn a_walk_stops_at_the_key_and_byte_limits_of_a_proof() {
    let folder = tempfile::tempdir().unwrap();
    let most: Vec<_> = (0..MAX_SLOT_ENTRIES).map(|n| (key(n), entry(1))).collect();
    let large: Vec<_> = (0..20).map(|n| (key(n), entry(60_000))).collect();
    let store = store(folder.path(), vec![most, vec![(key(MAX_SLOT_ENTRIES), entry(1))], large]);
    assert_eq!(keys(walk(&store, street(), 0, None, later())).len(), MAX_SLOT_ENTRIES);
    assert_eq!(walk(&store, street(), 1, None, later()), Err(Walked::TooMuch));
    assert_eq!(walk(&store, street(), 2, Some(20), later()), Err(Walked::TooMuch), "by their bytes alone");
}

#[test]
fn a_walk_checks_its_deadline_while_skipping_deleted_keys() {
    let folder = tempfile::tempdir().unwrap();
    let many = || (0..=WALK_STEPS).map(|n| Key::from(format!("gone {n}").as_str()));
    let written = many().map(|key| (key, entry(1))).collect();
    let store = store(folder.path(), vec![written, many().map(|key| (key, None)).collect()]);
    assert_eq!(walk(&store, street(), 1, None, Instant::now()), Err(Walked::TooLong));
    assert_eq!(keys(walk(&store, street(), 1, None, later())), []);
}

#[test]
fn links_end_at_a_recovery_even_from_a_number_that_it_skipped() {
    let mut chains = Chains::new(1, 6);
    chains.recover_root(66);
    chains.approve(Action::SetEngine { group: ROOT, engine: EngineKind::Pbft });
    let (home, tip) = (chains.home(), chains.tip(ROOT).height);
    let db = LedgerDb::open(&home.path().join("data"), chains.genesis.chain(), Options::default()).unwrap();
    let store = db.ledger(ROOT);
    let links = |from, sealed| {
        let read = |height| {
            Ok(SealedHeader { header: store.header(height).unwrap(), seal: store.seal(height).unwrap() })
        };
        let (links, recovered) = root_links(&chains.directory(), Epoch(from), sealed, read).unwrap();
        assert!(links.iter().all(|it| it.closing.seal.outcome.next_epoch == Some(it.record.hash())));
        (links.iter().map(|it| it.record.epoch.0).collect::<Vec<_>>(), recovered)
    };
    assert_eq!(links(1, tip), (vec![2], Some(Epoch(66))));
    for from in [2, 3, 65] {
        assert_eq!(links(from, tip), (vec![], Some(Epoch(66))));
    }
    assert_eq!(links(66, tip), (vec![67], None));
    for (from, sealed) in [(66, tip - 1), (67, tip), (u64::MAX, tip)] {
        assert_eq!(links(from, sealed), (vec![], None));
    }
}
