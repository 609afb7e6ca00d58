//! Executed blocks that may not be on disk yet. There are usually one or two, so they are indexed only on demand.

use crate::model::value::{Entry, Receipt};
use crate::store::BlockCommit;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use witan_types::{Height, Key, Lookup, TxId};

#[derive(Clone, Debug, Default)]
pub(super) struct Unflushed {
    blocks: BTreeMap<Height, Kept>,
}

#[derive(Clone, Debug)]
struct Kept {
    commit: Arc<BlockCommit>,
    /// The position of each transaction's receipt, built at the first lookup.
    receipts: OnceLock<Lookup<TxId, usize>>,
}

impl Unflushed {
    pub(super) fn push(&mut self, commit: Arc<BlockCommit>) {
        assert!(commit.changes.is_sorted_by_key(|(key, _)| key), "a block's changes must be sorted by key");
        self.blocks.insert(commit.block.header.height, Kept { commit, receipts: OnceLock::new() });
    }

    pub(super) fn drop_up_to(&mut self, height: Height) {
        self.blocks.retain(|kept, _| *kept > height);
    }

    pub(super) fn first(&self) -> Option<Height> {
        self.blocks.keys().next().copied()
    }

    pub(super) fn commit(&self, height: Height) -> Option<&Arc<BlockCommit>> {
        self.blocks.get(&height).map(|kept| &kept.commit)
    }

    /// A key's latest change in these blocks: `None` if there is none, and `Some(None)` for a deletion.
    pub(super) fn entry(&self, key: &Key) -> Option<&Option<Entry>> {
        self.blocks.values().rev().find_map(|Kept { commit, .. }| {
            let at = commit.changes.binary_search_by_key(&key, |(changed, _)| changed).ok()?;
            commit.changes.get(at).map(|(_, entry)| entry)
        })
    }

    /// The latest changes of the keys from `from` on.
    pub(super) fn changes_from(&self, from: &Key) -> BTreeMap<&Key, Option<&Entry>> {
        let changes = self.blocks.values().flat_map(|kept| &kept.commit.changes);
        let mut latest = BTreeMap::new();
        latest.extend(changes.filter(|(key, _)| key >= from).map(|(key, entry)| (key, entry.as_ref())));
        latest
    }

    pub(super) fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)> {
        self.blocks.iter().rev().find_map(|(height, kept)| Some((*height, kept.receipt(id)?.clone())))
    }
}

impl Kept {
    fn receipt(&self, id: &TxId) -> Option<&Receipt> {
        let places = self.receipts.get_or_init(|| {
            let mut places = Lookup::default();
            for (at, receipt) in self.commit.receipts.iter().enumerate() {
                places.insert(receipt.id, at);
            }
            places
        });
        self.commit.receipts.get(*places.get(id)?)
    }
}
