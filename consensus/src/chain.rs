//! The crash-fault engines' in-memory log: all blocks above the stable block, and some older ones for slow members. A
//! block is *sealed* once a quorum has signed its execution result, and *stable* once it is also locally durable.

use crate::engine::{Seq, Turn};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::codec::encoded_length;
use witan_types::{Block, BlockId, Header, Height, Wire as _};

/// The maximum number of entries kept for slow members. A member that lags further behind must have its host fetch the
/// blocks from a peer's ledger.
const MAX_KEPT: usize = 4_096;
/// The size limit of the whole log. The log may exceed it, because the entries that `MIN_KEPT` protects are never
/// dropped.
const MAX_KEPT_BYTES: usize = 8 * 1024 * 1024;
/// The number of entries that are always kept at and below the stable height. Entries above that height are always kept
/// too.
const MIN_KEPT: Height = 16;
/// The maximum number of blocks in one message.
pub(crate) const MAX_BLOCKS: usize = 64;

/// A block with the sequence number of its record. `T` is the engine's metadata, such as a ballot.
#[derive(Clone, Debug)]
pub(crate) struct Entry<T = ()> {
    pub(crate) id: BlockId,
    pub(crate) block: Arc<Block>,
    pub(crate) seq: Seq,
    pub(crate) note: T,
    /// The block's encoded size.
    bytes: usize,
}

/// A contiguous run of log entries. The first entry's block extends `root`, and each later block extends the one before
/// it.
#[derive(Clone, Debug)]
pub(crate) struct Chain<T = ()> {
    root: (Header, BlockId),
    entries: BTreeMap<Height, Entry<T>>,
    bytes: usize,
}

impl<T> Chain<T> {
    pub(crate) fn new(root: &Header) -> Chain<T> {
        Chain { root: (root.clone(), root.id()), entries: BTreeMap::new(), bytes: 0 }
    }

    /// The parent of the lowest entry.
    pub(crate) fn root(&self) -> (&Header, BlockId) {
        (&self.root.0, self.root.1)
    }

    /// The last entry, or the root.
    pub(crate) fn last(&self) -> (&Header, BlockId) {
        self.entries.last_key_value().map_or(self.root(), |(_, entry)| (&entry.block.header, entry.id))
    }

    /// The entry or the root at a height.
    pub(crate) fn at(&self, height: Height) -> Option<(&Header, BlockId)> {
        let entry = self.entries.get(&height).map(|entry| (&entry.block.header, entry.id));
        entry.or((height == self.root.0.height).then(|| self.root()))
    }

    pub(crate) fn note_mut(&mut self, height: Height) -> Option<&mut T> {
        self.entries.get_mut(&height).map(|entry| &mut entry.note)
    }

    /// The entries from a height on, ascending.
    pub(crate) fn from(&self, height: Height) -> impl DoubleEndedIterator<Item = &Entry<T>> {
        self.entries.range(height..).map(|(_, entry)| entry)
    }

    /// The entries up to a height, descending.
    pub(crate) fn down_from(&self, height: Height) -> impl Iterator<Item = &Entry<T>> {
        self.entries.range(..=height).rev().map(|(_, entry)| entry)
    }

    /// As many blocks from `height` on as fit in one message. The first block is included whatever its size.
    pub(crate) fn page(&self, height: Height) -> Vec<Arc<Block>> {
        let mut bytes = 0_usize;
        let fits = |(index, entry): &(usize, &Entry<T>)| {
            bytes = bytes.saturating_add(entry.bytes);
            *index == 0 || bytes <= Block::MAX_BYTES
        };
        let entries = self.from(height).take(MAX_BLOCKS).enumerate().take_while(fits);
        entries.map(|(_, entry)| Arc::clone(&entry.block)).collect()
    }

    /// The payload request for the next block. Its ancestors are the entries above the `decided` height.
    pub(crate) fn turn(&self, decided: Height, tag: u64, at_once: bool) -> Option<Turn> {
        let (last, parent) = self.last();
        let undecided = self.from(decided.saturating_add(1)).rev();
        let ancestors = undecided.map(|entry| Arc::clone(&entry.block)).collect();
        Some(Turn {
            height: last.height.checked_add(1)?,
            tag,
            parent,
            parent_time_ms: last.time_ms,
            ancestors,
            at_once,
        })
    }

    /// Appends an entry to the log.
    pub(crate) fn push(&mut self, block: Arc<Block>, seq: Seq, note: T) {
        let entry = Entry { id: block.id(), bytes: encoded_length(&*block), block, seq, note };
        self.bytes = self.bytes.saturating_add(entry.bytes);
        if let Some(replaced) = self.entries.insert(entry.block.header.height, entry) {
            self.bytes = self.bytes.saturating_sub(replaced.bytes);
        }
    }

    /// Adds the stored entries that extend the root without a gap.
    pub(crate) fn restore(&mut self, mut stored: BTreeMap<Height, (Arc<Block>, Seq, T)>) {
        for (height, (block, seq, note)) in stored.split_off(&self.root.0.height.saturating_add(1)) {
            let (last, id) = self.last();
            if last.height.checked_add(1) != Some(height) || block.header.parent != id {
                break;
            }
            self.push(block, seq, note);
        }
    }

    /// Drops the entries from a height on.
    pub(crate) fn cut(&mut self, from: Height) {
        let gone = self.entries.split_off(&from);
        self.bytes = gone.values().fold(self.bytes, |bytes, entry| bytes.saturating_sub(entry.bytes));
    }

    /// The highest height whose record is durable. Records are written in height order.
    pub(crate) fn durable_up_to(&self, durable: Seq) -> Height {
        let held = self.entries.values().rev().find(|entry| entry.seq <= durable);
        held.map_or(self.root.0.height, |entry| entry.block.header.height)
    }

    /// Handles a new stable block. If the chain contains that block, drops the old entries that exceed the count or
    /// size limit and returns true. Otherwise empties the chain, makes `stable` its root and returns false.
    pub(crate) fn settle_at(&mut self, stable: &Header) -> bool {
        if self.at(stable.height).is_none_or(|(_, id)| id != stable.id()) {
            *self = Chain::new(stable);
            return false;
        }
        let droppable_up_to = stable.height.saturating_sub(MIN_KEPT);
        while (self.entries.len() > MAX_KEPT || self.bytes > MAX_KEPT_BYTES)
            && let Some(lowest) = self.entries.first_entry().filter(|lowest| *lowest.key() <= droppable_up_to)
        {
            let entry = lowest.remove();
            self.bytes = self.bytes.saturating_sub(entry.bytes);
            self.root = (entry.block.header.clone(), entry.id);
        }
        true
    }

    /// The log sequence number of the first entry above height `stable`.
    pub(crate) fn oldest_record(&self, stable: Height) -> Option<Seq> {
        self.from(stable.saturating_add(1)).next().map(|entry| entry.seq)
    }
}
