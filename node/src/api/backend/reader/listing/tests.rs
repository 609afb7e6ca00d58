use super::*;
use crate::api::backend::fixtures::{evidence_of, genesis};
use witan_storage::{LogBatch, Options, Storage};

#[test]
fn evidence_identifies_the_group_member_and_is_paginated() {
    let folder = tempfile::tempdir().unwrap();
    let storage = Storage::open(folder.path(), Options::default()).unwrap();
    let (log, genesis) = (storage.consensus_log(), genesis());
    let read = |from, limit| evidence(&log, &Directory::first(&genesis), from, limit).unwrap();
    assert_eq!(read(None, 9), EvidenceSlice { items: Vec::new(), next: None });
    let mut batch = LogBatch::new();
    batch.keep_evidence(
        ["two votes", "two results", "two proposals"].map(|conflict| evidence_of(1, conflict, 7)),
    );
    log.commit(batch).unwrap();

    let first = read(None, 2);
    let conflicts =
        |slice: &EvidenceSlice| slice.items.iter().map(|item| item.conflict.clone()).collect::<Vec<_>>();
    assert_eq!(conflicts(&first), ["two proposals", "two results"]);
    let item = &first.items[0];
    assert_eq!((item.name.as_str(), item.key, item.seen_ms), ("n3", Hash([3; 32]), 7));
    assert_eq!((item.second.message.as_slice(), item.second.signature.as_slice()), (&[2][..], &[2; 64][..]));
    let rest = read(first.next, 2);
    assert_eq!((conflicts(&rest), rest.next), (vec!["two votes".to_owned()], None));
}

#[test]
fn a_cursor_is_valid_only_for_the_listed_groups() {
    let places = |groups: &[u32]| -> Vec<ListFrom> {
        groups.iter().map(|group| ListFrom { group: GroupId(*group), newest: 9, next: None }).collect()
    };
    let covers = |groups, group: Option<u32>| is_list_of(&places(groups), group.map(GroupId), GroupId(3));
    assert!(covers(&[0, 1, 2], None) && covers(&[1], Some(1)));
    assert!(covers(&[0, 1], None), "shard 2 was added after the first page");
    for wrong in [&[][..], &[1, 2], &[0, 1, 1, 2], &[0, 2, 1], &[0, 1, 2, 3]] {
        assert!(!covers(wrong, None), "{wrong:?}");
    }
    for wrong in [&[][..], &[2], &[1, 1], &[1, 2]] {
        assert!(!covers(wrong, Some(1)), "{wrong:?}");
    }
}
