//! A bounded cache of entry sizes, and the cost estimates made from it.

use super::Cost;
use super::modules::Modules;
use crate::execute::MAX_LOADED_BYTES;
use crate::ledger::Ledger;
use crate::model::transaction::{MAX_READ_BYTES, Place, READ_BYTES};
use crate::model::value::{Entry, ITEM_OVERHEAD, Value, Version};
use crate::store::Store;
use std::collections::BTreeSet;
use witan_types::{Check, Hash, IdentifiedTransaction, Key, Lookup, Op, Transaction};

/// The most keys in each of the cache's two generations.
const GENERATION_KEYS: usize = 16_384;
/// An entry that takes this many bytes of memory is cached as soon as a block writes it.
const LARGE_BYTES: usize = 4 * 1024;
/// Estimates run on the event loop, so between two blocks they read at most as much from the store as a block may load. Beyond that,
/// an entry that is not cached counts as absent.
const MAX_BYTES_READ: usize = MAX_LOADED_BYTES;
/// The fixed charge for a lookup, added to the entry's bytes.
const LOOKUP_BYTES: usize = 1024;
/// The overhead of an entry's encoding: version, type and length.
const ENTRY_BYTES: usize = size_of::<Version>() + 1 + size_of::<u32>();
/// The expected size of a contract op's result in its receipt. The estimate grows if a block has no room for it.
const RESULT_BYTES: usize = 512;

/// The size of an entry in bytes; zero if it is absent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Size {
    encoded: usize,
    memory: usize,
}

impl Size {
    fn of(entry: Option<&Entry>) -> Size {
        entry.map_or_else(Size::default, |entry| Size { encoded: entry.size(), memory: entry.memory() })
    }

    fn plus(self, other: Size) -> Size {
        Size {
            encoded: self.encoded.saturating_add(other.encoded),
            memory: self.memory.saturating_add(other.memory),
        }
    }

    /// An upper bound of the size after an op on this key, whether its transaction succeeds or fails.
    pub(super) fn after(self, op: &Op) -> Size {
        match op {
            Op::Put { value, .. } | Op::PutExpiring { value, .. } => {
                let expiry = if matches!(op, Op::Put { .. }) { 0 } else { size_of::<u64>() };
                let bytes = ENTRY_BYTES + value.len() + expiry;
                Size { encoded: self.encoded.max(bytes), memory: self.memory.max(bytes) }
            }
            Op::Force { value, .. } => {
                let forced =
                    Size::of(Some(&Entry { value: Value::forced(value, 0), version: Version::default() }));
                Size { encoded: self.encoded.max(forced.encoded), memory: self.memory.max(forced.memory) }
            }
            Op::Append { item, .. } => {
                let bytes = Value::item_size(item);
                let encoded = self.encoded.max(ENTRY_BYTES).saturating_add(bytes);
                Size { encoded, memory: self.memory.max(ENTRY_BYTES).saturating_add(bytes + ITEM_OVERHEAD) }
            }
            _ => self,
        }
    }
}

/// Which sizes are read from the store when the cache lacks them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    /// Those that gets return. Other keys count as small, so transactions without gets cost no disk read.
    Gets,
    /// All of them.
    All,
}

/// The effects of a block under construction on the cost of its next transaction.
#[derive(Debug, Default)]
pub(super) struct Earlier {
    /// By how much transactions before it may enlarge each entry.
    pub(super) written: Lookup<Key, Size>,
    /// Keys that the block has loaded: it pays for each once.
    pub(super) loaded: Lookup<Key, ()>,
    /// The same for contracts' modules, by hash.
    pub(super) modules: BTreeSet<Hash>,
}

/// The sizes of entries that were recently read by transactions, or written and large.
#[derive(Debug, Default)]
pub struct EntrySizes {
    recent: Lookup<Key, Size>,
    older: Lookup<Key, Size>,
    /// Bytes read from the store since the last block.
    bytes_read: usize,
    pub(super) modules: Modules,
}

impl EntrySizes {
    /// Keeps the cache current: call it with the changes of every executed block.
    pub fn observe(&mut self, changes: &[(Key, Option<Entry>)]) {
        self.bytes_read = 0;
        self.modules.observe(changes);
        for (key, entry) in changes.iter().filter(|(key, _)| !key.is_reserved()) {
            let size = Size::of(entry.as_ref());
            if let Some(cached) = self.recent.get_mut(key).or_else(|| self.older.get_mut(key)) {
                *cached = size;
            } else if size.memory >= LARGE_BYTES {
                self.insert(key, size);
            }
        }
    }

    /// A transaction's cost on the newest state; `None` if it is for another group. Reads the store only for gets of
    /// keys that are not cached.
    pub fn estimate<S: Store>(&mut self, ledger: &Ledger<S>, known: &IdentifiedTransaction) -> Option<Cost> {
        self.alone(ledger, known, Depth::Gets)
    }

    /// The same from the real size of every key, for a transaction whose estimate may have been too low.
    pub fn measure<S: Store>(&mut self, ledger: &Ledger<S>, known: &IdentifiedTransaction) -> Option<Cost> {
        self.alone(ledger, known, Depth::All)
    }

    fn alone<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        known: &IdentifiedTransaction,
        depth: Depth,
    ) -> Option<Cost> {
        let is_cross_group = match ledger.place(&known.transaction) {
            Place::Here => false,
            Place::Across(_) => true,
            Place::Elsewhere => return None,
        };
        Some(Cost { is_cross_group, ..self.cost(ledger, known, None, depth) })
    }

    /// A transaction's cost after others in a block.
    pub(super) fn after<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        known: &IdentifiedTransaction,
        earlier: &Earlier,
    ) -> Cost {
        self.cost(ledger, known, Some(earlier), Depth::Gets)
    }

    fn cost<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        known: &IdentifiedTransaction,
        earlier: Option<&Earlier>,
        depth: Depth,
    ) -> Cost {
        let (mut cost, mut reads) = (Cost::minimum(known), 0);
        let ops = &known.transaction.ops;
        for (index, op) in ops.iter().enumerate() {
            let Op::Get { key } = op else { continue };
            let written = earlier.and_then(|earlier| earlier.written.get(key).copied());
            let before = self.read(ledger, key).plus(written.unwrap_or_default());
            let own_writes = ops.iter().take(index).filter(|op| written_key(op) == Some(key));
            let size = own_writes.fold(before, Size::after);
            reads += READ_BYTES + key.0.len() + size.encoded;
            cost.loaded += key.0.len() + size.memory;
            // Execution stops here too, but only if the block has room for all reads before.
            if reads > MAX_READ_BYTES {
                break;
            }
        }
        reads += RESULT_BYTES * ops.iter().filter_map(Op::fuel).count();
        cost.fuel = self.modules.fuel(ledger, &known.transaction, earlier.map(|it| &it.modules)).0;
        cost.receipt += reads.min(MAX_READ_BYTES);
        // A renewal copies its entry, as a get does.
        for op in ops {
            if let Op::Renew { key, .. } = op {
                cost.loaded += key.0.len() + self.read(ledger, key).memory;
            }
        }
        let is_loaded = |key: &Key| earlier.is_some_and(|earlier| earlier.loaded.contains(key));
        for key in loaded_keys(&known.transaction).filter(|key| !is_loaded(key)) {
            let size = if depth == Depth::All { Some(self.read(ledger, key)) } else { self.cached(key) };
            cost.loaded += key.0.len() + size.map_or(0, |size| size.memory);
        }
        cost
    }

    fn cached(&self, key: &Key) -> Option<Size> {
        self.recent.get(key).or_else(|| self.older.get(key)).copied()
    }

    /// The size of a key's entry, from the store if it is not cached.
    fn read<S: Store>(&mut self, ledger: &Ledger<S>, key: &Key) -> Size {
        if let Some(size) = self.recent.get(key) {
            return *size;
        }
        let size = match self.older.remove(key) {
            Some(size) => size,
            None if self.bytes_read >= MAX_BYTES_READ => return Size::default(),
            None => {
                let size = Size::of(ledger.entry(key).as_ref());
                self.bytes_read += LOOKUP_BYTES + size.memory;
                size
            }
        };
        self.insert(key, size);
        size
    }

    fn insert(&mut self, key: &Key, size: Size) {
        if self.recent.len() >= GENERATION_KEYS {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(key.clone(), size);
    }
}

/// The key whose entry an op may enlarge.
pub(super) fn written_key(op: &Op) -> Option<&Key> {
    match op {
        Op::Put { key, .. }
        | Op::PutExpiring { key, .. }
        | Op::Append { key, .. }
        | Op::Force { key, .. } => Some(key),
        _ => None,
    }
}

/// The keys that a transaction loads from state, but for balances, which are always small.
pub(super) fn loaded_keys(transaction: &Transaction) -> impl Iterator<Item = &Key> {
    let checked = transaction.checks.iter().filter_map(|check| match check {
        Check::Absent { key }
        | Check::Exists { key }
        | Check::Value { key, .. }
        | Check::Version { key, .. }
        | Check::AtLeast { key, .. }
        | Check::AtMost { key, .. } => Some(key),
        Check::Balance { .. } | Check::ThreePhase => None,
    });
    checked.chain(transaction.ops.iter().filter_map(|op| match op {
        Op::Put { .. } | Op::PutExpiring { .. } | Op::Force { .. } => None,
        Op::Get { key } => Some(key),
        _ => op.written_key(),
    }))
}
