use super::*;
use crate::{Options, Storage};
use proptest::collection::vec;
use proptest::prelude::*;
use std::sync::Arc;
use witan_ledger::{BlockCommit, Value, Version};
use witan_types::{Block, BlockId, ChainId, Epoch, GroupId, Hash, Header, Outcome, Payload, ValidatorIndex};

const GROUP: GroupId = GroupId(1);

fn ledger(dir: &std::path::Path) -> LedgerStore {
    let options = Options { on_failure: Arc::new(|error| panic!("{error}")), ..Options::default() };
    Storage::open(dir, options).unwrap().ledger(GROUP)
}

/// A block that sets the key `list` to `value`, or deletes it.
fn commit(height: Height, value: Option<Value>) -> BlockCommit {
    let (chain, epoch, parent) = (ChainId(Hash::ZERO), Epoch(1), BlockId::default());
    let (proposer, payload_root) = (ValidatorIndex(0), Hash::ZERO);
    let header = Header {
        chain,
        group: GROUP,
        epoch,
        height,
        tag: height,
        parent,
        proposer,
        time_ms: 0,
        payload_root,
    };
    let outcome = Outcome {
        chain,
        group: GROUP,
        epoch,
        height,
        block_id: header.id(),
        state_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        outbox_root: Hash::ZERO,
        next_epoch: None,
    };
    let entry = value.map(|value| Entry { value, version: Version::new(0, height, 0) });
    let changes = vec![(Key::from("list"), entry)];
    let block = Arc::new(Block { header, payload: Payload::default() });
    BlockCommit { block, outcome, receipts: vec![], parties: vec![], changes }
}

/// A block's change to the list.
#[derive(Clone, Debug)]
enum Step {
    /// Appends items: (count, bytes per item).
    Append(usize, usize),
    /// Shortens the list and then appends to it: (items kept, items appended). A block can have this effect by deleting
    /// the key and then appending.
    Rewrite(usize, usize),
    Delete,
    Put,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        30 => (1_usize..4, 1_usize..200).prop_map(|(count, bytes)| Step::Append(count, bytes)),
        1 => (40_usize..80, 1_usize..20).prop_map(|(count, bytes)| Step::Append(count, bytes)),
        2 => (0_usize..60, 0_usize..3).prop_map(|(kept, appended)| Step::Rewrite(kept, appended)),
        1 => Just(Step::Delete),
        1 => Just(Step::Put),
    ];
    vec(step, 1..80)
}

fn after(value: Option<&Value>, step: &Step, height: Height) -> Option<Value> {
    let items = match value {
        Some(Value::List(items)) => items.clone(),
        _ => vec![],
    };
    let item = |bytes| vec![u8::try_from(height % 251).unwrap(); bytes];
    match step {
        Step::Append(count, bytes) => Some(Value::List([items, vec![item(*bytes); *count]].concat())),
        Step::Rewrite(kept, appended) => {
            Some(Value::List(items.into_iter().take(*kept).chain(vec![item(7); *appended]).collect()))
        }
        Step::Delete => None,
        Step::Put => Some(Value::Bytes(item(9))),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn every_list_version_reads_back_after_any_sequence_of_changes(steps in steps()) {
        let dir = tempfile::tempdir().unwrap();
        let ledger = ledger(dir.path());
        let mut held: Vec<Option<Entry>> = vec![];
        for (height, step) in (0..).zip(&steps) {
            let before = held.last().and_then(|entry| entry.as_ref()).map(|entry| &entry.value);
            let commit = commit(height, after(before, step, height));
            held.push(commit.changes[0].1.clone());
            ledger.write_blocks(&[commit], &[]).unwrap();
        }
        let mut versions = vec![];
        ledger.visit_versions(&Key::from("list"), Height::MAX, |_, entry| {
            versions.push(entry);
            ControlFlow::Continue(())
        });
        versions.reverse();
        prop_assert_eq!(&versions, &held);
        for (height, entry) in (0..).zip(&held) {
            prop_assert_eq!(&ledger.entry_at(&Key::from("list"), height), entry);
            ledger.visit_changes(height, |_, changed| {
                assert_eq!(&changed, entry);
                ControlFlow::Continue(())
            });
        }
    }
}

#[test]
fn appends_to_a_long_list_are_stored_as_small_deltas() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = ledger(dir.path());
    let (item, mut items) = (vec![1; 100], vec![]);
    for height in 0..500 {
        items.push(item.clone());
        ledger.write_blocks(&[commit(height, Some(Value::List(items.clone())))], &[]).unwrap();
    }
    let mut bytes = 0;
    for height in 0..500 {
        let count = |item: &[u8]| {
            bytes += item.len();
            Ok(ControlFlow::Continue(()))
        };
        ledger.snapshot().visit_items(CHANGES, height, count).unwrap();
    }
    assert!(bytes < 12 * 500 * item.len(), "{bytes} bytes for {} that came", 500 * item.len());
}
