//! A [`Store`] in memory, for the simulator and for tests.

use crate::model::value::{Entry, Receipt};
use crate::snapshot::{Part, STATE_WINDOW, SnapshotVerifier};
use crate::store::{BlockCommit, Store};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;
use witan_types::{Block, Header, Height, Key, Outcome, Seal, TxId};

#[derive(Clone, Debug, PartialEq, Eq)]
struct StoredBlock {
    block: Arc<Block>,
    outcome: Outcome,
}

type Undo = Arc<[(Key, Option<Entry>)]>;

/// A flushed ledger that lives in memory. A clone is a copy: what a disk held at that moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemoryStore {
    blocks: BTreeMap<Height, StoredBlock>,
    seals: BTreeMap<Height, Seal>,
    entries: BTreeMap<Key, Entry>,
    headers: BTreeMap<Height, Header>,
    receipts: BTreeMap<Height, Arc<[Receipt]>>,
    transactions: BTreeMap<TxId, Height>,
    /// The entries that each recent block replaced.
    undo: BTreeMap<Height, Undo>,
    floor: Height,
    oldest_receipts: Height,
}

impl MemoryStore {
    /// Writes a block and all it did, atomically.
    pub fn apply(&mut self, commit: &BlockCommit) {
        let height = commit.block.header.height;
        let replace = |(key, entry): &(Key, Option<Entry>)| match entry {
            Some(entry) => (key.clone(), self.entries.insert(key.clone(), entry.clone())),
            None => (key.clone(), self.entries.remove(key)),
        };
        self.undo.insert(height, commit.changes.iter().map(replace).collect());
        height.checked_sub(STATE_WINDOW).and_then(|oldest| self.undo.remove(&oldest));
        self.put_receipts(&commit.block.header, &commit.receipts);
        self.blocks.insert(
            height,
            StoredBlock { block: Arc::clone(&commit.block), outcome: commit.outcome.clone() },
        );
    }

    fn put_receipts(&mut self, header: &Header, receipts: &[Receipt]) {
        self.transactions.extend(receipts.iter().map(|receipt| (receipt.id, header.height)));
        self.receipts.insert(header.height, receipts.into());
        self.headers.insert(header.height, header.clone());
    }

    /// Builds a store from the parts that a complete verifier has accepted.
    pub fn from_snapshot(parts: impl IntoIterator<Item = Part>, verifier: &SnapshotVerifier) -> MemoryStore {
        let (floor, oldest_receipts) = (verifier.header().height, verifier.oldest_receipts());
        let mut store = MemoryStore { floor, oldest_receipts, ..MemoryStore::default() };
        for part in parts {
            match part {
                Part::Head(head) => {
                    let (block, outcome) = (Arc::new(head.block.block), head.block.seal.outcome);
                    store.blocks.insert(floor, StoredBlock { block, outcome });
                }
                Part::State(chunk) => store.entries.extend(chunk.entries),
                Part::History(blocks) => blocks.into_iter().for_each(|past| {
                    store.put_receipts(&past.sealed.header, &past.receipts);
                    store.put_seal(past.sealed.seal);
                }),
            }
        }
        store
    }

    /// Writes the seal of a block.
    pub fn put_seal(&mut self, seal: Seal) {
        self.seals.insert(seal.outcome.height, seal);
    }

    /// Undoes the unsealed blocks above `height`, of which there must be at most [`STATE_WINDOW`].
    pub fn rewind(&mut self, height: Height) {
        let first = height.saturating_add(1);
        for (key, entry) in self.undo.split_off(&first).values().rev().flat_map(|undo| undo.iter()) {
            match entry {
                Some(entry) => self.entries.insert(key.clone(), entry.clone()),
                None => self.entries.remove(key),
            };
        }
        self.blocks.retain(|at, _| *at < first);
        self.headers.retain(|at, _| *at < first);
        self.receipts.retain(|at, _| *at < first);
        self.transactions.retain(|_, at| *at < first);
    }

    /// Deletes everything below `floor` except the headers and seals at the heights in `pinned`.
    pub fn prune(&mut self, floor: Height, pinned: &BTreeSet<Height>) {
        if floor <= self.floor {
            return;
        }
        (self.floor, self.oldest_receipts) = (floor, floor);
        self.blocks = self.blocks.split_off(&floor);
        self.receipts = self.receipts.split_off(&floor);
        self.headers.retain(|height, _| *height >= floor || pinned.contains(height));
        self.seals.retain(|height, _| *height >= floor || pinned.contains(height));
        self.transactions.retain(|_, height| *height >= floor);
    }
}

impl Store for MemoryStore {
    fn tip(&self) -> Option<Height> {
        self.blocks.keys().next_back().copied()
    }

    fn entry(&self, key: &Key) -> Option<Entry> {
        self.entries.get(key).cloned()
    }

    fn visit_entries(&self, visit: &mut dyn FnMut(Key, Entry)) {
        for (key, entry) in &self.entries {
            visit(key.clone(), entry.clone());
        }
    }

    fn visit_keys(&self, from: &Key, visit: &mut dyn FnMut(&Key, usize) -> ControlFlow<()>) {
        self.entries.range(from..).find(|(key, entry)| visit(key, entry.size()).is_break());
    }

    fn block(&self, height: Height) -> Option<Arc<Block>> {
        self.blocks.get(&height).map(|stored| Arc::clone(&stored.block))
    }

    fn outcome(&self, height: Height) -> Option<Outcome> {
        self.blocks.get(&height).map(|stored| stored.outcome.clone())
    }

    fn seal(&self, height: Height) -> Option<Seal> {
        self.seals.get(&height).cloned()
    }

    fn sealed_tip(&self) -> Height {
        self.seals.keys().next_back().copied().unwrap_or(0)
    }

    fn floor(&self) -> Height {
        self.floor
    }

    fn oldest_receipts(&self) -> Height {
        self.oldest_receipts
    }

    fn block_header(&self, height: Height) -> Option<Header> {
        self.headers.get(&height).cloned()
    }

    fn visit_state_at(&self, height: Height, visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) -> bool {
        if !self
            .tip()
            .is_some_and(|tip| (self.floor.max(tip.saturating_sub(STATE_WINDOW))..=tip).contains(&height))
        {
            return false;
        }
        let mut entries: BTreeMap<&Key, Option<&Entry>> =
            self.entries.iter().map(|(key, entry)| (key, Some(entry))).collect();
        let later = self.undo.range(height.saturating_add(1)..).rev().flat_map(|(_, undo)| undo.iter());
        entries.extend(later.map(|(key, entry)| (key, entry.as_ref())));
        let mut present = entries.into_iter().filter_map(|(key, entry)| Some((key, entry?)));
        present.find(|(key, entry)| visit((*key).clone(), (*entry).clone()).is_break());
        true
    }

    fn receipts(&self, height: Height) -> Vec<Receipt> {
        self.receipts.get(&height).map(|receipts| receipts.to_vec()).unwrap_or_default()
    }

    fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)> {
        let height = self.transactions.get(id)?;
        let receipts = self.receipts.get(height)?;
        receipts.iter().find(|receipt| receipt.id == *id).map(|receipt| (*height, receipt.clone()))
    }
}
