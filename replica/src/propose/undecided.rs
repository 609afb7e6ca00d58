//! Summaries of the blocks that are proposed but not executed yet.

use std::collections::BTreeMap;
use std::sync::Arc;
use witan_consensus::engine::Tick;
use witan_types::{Block, BlockId, GroupId, Hash, Header, Height, IdentifiedTransaction, TxId};

/// Maximum number of blocks tracked.
const MAX_UNDECIDED: usize = 256;

#[derive(Debug)]
struct Summary {
    /// The arrival time or, for this node's own block, the time when the engine announced the next turn.
    arrived: Tick,
    height: Height,
    time_ms: u64,
    /// The IDs of the inline transactions, sorted.
    inline: Vec<TxId>,
    /// The digests of the referenced batches.
    batches: Vec<Hash>,
    /// The number of transactions, inline or in batches.
    transactions: usize,
    /// For each envelope, its source group and the channel offset after its last message.
    envelopes: Vec<(GroupId, u64)>,
}

#[derive(Debug)]
pub(super) struct UndecidedBlocks {
    blocks: BTreeMap<BlockId, Summary>,
    /// The latest turn's ancestors that are not executed here: undecided, or waiting for a batch.
    ancestors: Vec<BlockId>,
    /// The time when the latest block was executed.
    executed_at: Tick,
    /// The arrival time and transaction count of that block.
    last_executed: (Tick, usize),
}

impl UndecidedBlocks {
    pub(super) fn new(now: Tick) -> UndecidedBlocks {
        UndecidedBlocks {
            blocks: BTreeMap::new(),
            ancestors: Vec::new(),
            executed_at: now,
            last_executed: (now, 0),
        }
    }

    /// Sets the ancestors of a new turn. Also tracks those that were not validated here, because this node
    /// proposed them or voted for them before a restart.
    pub(super) fn set_ancestors<'a>(&mut self, now: Tick, blocks: impl Iterator<Item = &'a Arc<Block>>) {
        self.ancestors.clear();
        for block in blocks {
            let id = block.id();
            self.ancestors.push(id);
            self.insert(now, id, block);
        }
    }

    pub(super) fn insert(&mut self, now: Tick, id: BlockId, Block { header, payload }: &Block) {
        if self.blocks.len() >= MAX_UNDECIDED || self.blocks.contains_key(&id) {
            return;
        }
        let mut inline: Vec<TxId> = payload.transactions().map(IdentifiedTransaction::id).collect();
        inline.sort_unstable();
        let summary = Summary {
            arrived: now,
            height: header.height,
            time_ms: header.time_ms,
            batches: payload.named().map(|held| held.name.digest).collect(),
            transactions: inline.len()
                + payload.named().map(|held| held.name.transactions as usize).sum::<usize>(),
            envelopes: payload.envelopes.iter().map(|it| (it.source(), it.contents.next())).collect(),
            inline,
        };
        self.blocks.insert(id, summary);
    }

    /// Records an executed block and drops the blocks at or below its height.
    pub(super) fn on_executed(&mut self, now: Tick, header: &Header) {
        self.executed_at = now;
        self.last_executed =
            self.blocks.get(&header.id()).map_or((now, 0), |it| (it.arrived, it.transactions));
        self.blocks.retain(|_, block| block.height > header.height);
    }

    /// The time when the latest block was executed.
    pub(super) fn executed_at(&self) -> Tick {
        self.executed_at
    }

    /// The arrival time and transaction count of that block.
    pub(super) fn last_executed(&self) -> (Tick, usize) {
        self.last_executed
    }

    pub(super) fn timestamp_ms(&self, id: &BlockId) -> Option<u64> {
        self.blocks.get(id).map(|block| block.time_ms)
    }

    /// The arrival time and transaction count of a turn's parent.
    pub(super) fn parent(&self, id: &BlockId) -> (Tick, usize) {
        self.blocks.get(id).map_or(self.last_executed, |parent| (parent.arrived, parent.transactions))
    }

    fn ancestors(&self) -> impl Iterator<Item = &Summary> {
        self.ancestors.iter().filter_map(|ancestor| self.blocks.get(ancestor))
    }

    /// The source group and end offset of each envelope in the ancestors.
    pub(super) fn envelopes(&self) -> impl Iterator<Item = (GroupId, u64)> {
        self.ancestors().flat_map(|block| block.envelopes.iter().copied())
    }

    /// The batches that the ancestors reference.
    pub(super) fn batches(&self) -> Vec<Hash> {
        self.ancestors().flat_map(|block| block.batches.iter().copied()).collect()
    }

    /// The inline transactions of each ancestor.
    pub(super) fn inline(&self) -> impl Iterator<Item = &[TxId]> {
        self.ancestors().map(|block| block.inline.as_slice())
    }

    pub(super) fn contains_inline(&self, id: &TxId) -> bool {
        self.inline().any(|ids| ids.binary_search(id).is_ok())
    }

    /// Whether any tracked block, ancestor or not, has the transaction inline.
    pub(super) fn has_proposed(&self, id: &TxId) -> bool {
        self.blocks.values().any(|block| block.inline.binary_search(id).is_ok())
    }

    /// Whether any tracked block references the batch.
    pub(super) fn has_named(&self, digest: &Hash) -> bool {
        self.blocks.values().any(|block| block.batches.contains(digest))
    }

    /// The number of transactions in the ancestors.
    pub(super) fn transactions(&self) -> usize {
        self.ancestors().map(|block| block.transactions).sum()
    }

    /// Whether an ancestor has a timestamp at or after `due_ms`, and so handles that deadline.
    pub(super) fn handles_deadline(&self, due_ms: u64) -> bool {
        self.ancestors().any(|block| block.time_ms >= due_ms)
    }
}

#[cfg(test)]
mod tests;
