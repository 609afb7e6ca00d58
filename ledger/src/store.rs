//! The ledger's interface to the disk: its reads, and one atomic commit per block.

use crate::model::value::{Entry, Parties, Receipt};
use crate::tree::Paging;
use std::fmt::Debug;
use std::ops::ControlFlow;
use std::sync::Arc;
use witan_types::{Block, Header, Height, IdentifiedTransaction, Key, Outcome, Seal, TxId};

/// Everything one executed block writes, atomically.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockCommit {
    /// The block.
    pub block: Arc<Block>,
    /// Its outcome.
    pub outcome: Outcome,
    /// One for each executed transaction, in order.
    pub receipts: Vec<Receipt>,
    /// The parties of each receipt's transaction.
    pub parties: Vec<Parties>,
    /// Each changed key once, ascending, with its new entry or `None` if it is gone.
    pub changes: Vec<(Key, Option<Entry>)>,
}

impl BlockCommit {
    /// About how many bytes of memory it takes.
    pub fn size(&self) -> usize {
        let held = |key: &Key, entry: &Option<Entry>| key.0.len() + entry.as_ref().map_or(0, Entry::memory);
        let carried = self.block.payload.transactions().map(IdentifiedTransaction::size);
        let changed = self.changes.iter().map(|(key, entry)| held(key, entry));
        let reads = self.receipts.iter().flat_map(|receipt| receipt.outcome.reads());
        carried.chain(changed).chain(reads.map(|read| held(&read.key, &read.entry))).sum()
    }
}

/// Receives a key, the size of its entry and a function that may return the entry: see [`Store::scan`].
pub type ScanVisitor<'a> = &'a mut dyn FnMut(&Key, usize, &dyn Fn() -> Option<Entry>) -> ControlFlow<()>;

/// The flushed ledger of one group, as the pure crates read it. Reads never fail: a store that cannot read its disk ends
/// the process with the reason. Height 0 holds the genesis state.
pub trait Store: Debug {
    /// Height of the newest committed block; `None` before genesis was committed.
    fn tip(&self) -> Option<Height>;
    /// The newest entry of a key.
    fn entry(&self, key: &Key) -> Option<Entry>;
    /// Calls `visit` for every key with its newest entry, ascending by key.
    fn visit_entries(&self, visit: &mut dyn FnMut(Key, Entry));
    /// Calls `visit` for every reserved key from `from` on with its newest entry, ascending by key, until it breaks. A disk
    /// that has its keys in order seeks instead.
    fn visit_reserved(&self, from: &Key, visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) {
        let mut goes_on = ControlFlow::Continue(());
        self.visit_entries(&mut |key, entry| {
            if goes_on.is_continue() && key.is_reserved() && key >= *from {
                goes_on = visit(key, entry);
            }
        });
    }
    /// Calls `visit` for every key from `from` on with the [size](Entry::size) of its newest entry, ascending by key, until
    /// it breaks. A disk that has its keys in order seeks instead.
    fn visit_keys(&self, from: &Key, visit: &mut dyn FnMut(&Key, usize) -> ControlFlow<()>) {
        let mut flow = ControlFlow::Continue(());
        self.visit_entries(&mut |key, entry| {
            if flow.is_continue() && key >= *from {
                flow = visit(&key, entry.size());
            }
        });
    }
    /// Like [`Store::visit_keys`], with a function that returns the key's entry if the store has it at hand. That saves a
    /// lookup.
    fn scan(&self, from: &Key, visit: ScanVisitor<'_>) {
        self.visit_keys(from, &mut |key, size| visit(key, size, &|| None));
    }
    /// The block at a height, if it is kept.
    fn block(&self, height: Height) -> Option<Arc<Block>>;
    /// The header of the block at a height. A store may read it without the block.
    fn block_header(&self, height: Height) -> Option<Header> {
        self.block(height).map(|block| block.header.clone())
    }
    /// The outcome of the block at a height.
    fn outcome(&self, height: Height) -> Option<Outcome>;
    /// The seal of the block at a height, once there is one.
    fn seal(&self, height: Height) -> Option<Seal>;
    /// Height of the newest block that has a seal; 0 if none.
    fn sealed_tip(&self) -> Height;
    /// The oldest height whose block, receipts and state are kept; 0 if nothing was pruned.
    fn floor(&self) -> Height {
        0
    }
    /// The oldest height whose header, seal and receipts are kept. It is below the floor in a ledger that started from a
    /// snapshot.
    fn oldest_receipts(&self) -> Height {
        self.floor()
    }
    /// Calls `visit` for every key with its entry after the block at `height`, in any order, until it breaks. Returns
    /// false if that state is not kept. A store that serves snapshots keeps the last
    /// [`STATE_WINDOW`](crate::snapshot::STATE_WINDOW) heights.
    fn visit_state_at(&self, _height: Height, _visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) -> bool {
        false
    }
    /// Calls `visit` for every key that the block at `height` changed, except the reserved ones. Returns false if its
    /// changes are not kept.
    fn visit_block_changes(&self, _height: Height, _visit: &mut dyn FnMut(Key, Option<Entry>)) -> bool {
        false
    }
    /// The ID and expiry time in each receipt of the block at a height. A store may read them without the values that
    /// the transactions read.
    fn expiries(&self, height: Height) -> Vec<(TxId, u64)> {
        self.receipts(height).iter().map(|receipt| (receipt.id, receipt.expires_at_ms)).collect()
    }
    /// The receipts of the block at a height.
    fn receipts(&self, height: Height) -> Vec<Receipt>;
    /// Where a transaction was executed, and its receipt.
    fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)>;
    /// The page store of the state tree, or `None` if the whole tree stays in memory.
    fn paging(&self) -> Option<Paging> {
        None
    }
}
