//! Blocks that executed but may not be on disk yet. As a rule they are one or two, and gone before anybody asks: so nothing is indexed
//! ahead.

use crate::store::BlockCommit;
use crate::value::{Entry, Receipt};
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
    /// Where each transaction's receipt stands, once one was asked for.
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

    pub(super) fn commit(&self, height: Height) -> Option<&Arc<BlockCommit>> {
        self.blocks.get(&height).map(|kept| &kept.commit)
    }

    /// What these blocks made of a key: `None` if they left it alone, `Some(None)` if they deleted it.
    pub(super) fn entry(&self, key: &Key) -> Option<&Option<Entry>> {
        self.blocks.values().rev().find_map(|Kept { commit, .. }| {
            let at = commit.changes.binary_search_by_key(&key, |(changed, _)| changed).ok()?;
            commit.changes.get(at).map(|(_, entry)| entry)
        })
    }

    /// What these blocks made of the keys from `from` on.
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
