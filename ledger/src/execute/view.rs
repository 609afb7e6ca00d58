//! The ledger before a block, as execution reads it.

use crate::model::slots::SlotSet;
use crate::model::value::Entry;
use crate::store::ScanVisitor;
use witan_types::{Hash, Key};
use witan_wasm::CodeCache;

/// The state before a block, as execution reads it.
pub trait StateView {
    /// A key's entry.
    fn entry(&self, key: &Key) -> Option<Entry>;
}

/// A block's access to the ledger, besides single entries.
pub(crate) trait LedgerView: StateView {
    /// Calls `visit` for every key from `from` on in ascending order, until it breaks.
    fn scan(&self, from: &Key, visit: ScanVisitor<'_>);
    /// A hash of the entries in these slots.
    fn digest(&self, slots: &SlotSet) -> Hash;
    /// The latest expiry of an executed transaction. Nodes agree on it only if it has not passed.
    fn latest_expiry_ms(&self) -> u64;
    /// The contracts that earlier blocks have compiled.
    fn code_cache(&self) -> CodeCache {
        CodeCache::default()
    }
}
