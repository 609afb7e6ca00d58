//! The state after the newest block: the store, overlaid with the blocks that are not flushed yet.

use super::StateTrees;
use super::seen::SeenSet;
use super::unflushed::Unflushed;
use crate::execute::{LedgerView, StateView};
use crate::model::slots::SlotSet;
use crate::model::value::Entry;
use crate::store::{ScanVisitor, Store};
use std::ops::ControlFlow;
use witan_types::{Hash, Key};
use witan_wasm::CodeCache;

pub(super) struct Latest<'a, S> {
    pub(super) store: &'a S,
    pub(super) unflushed: &'a Unflushed,
    pub(super) trees: &'a StateTrees,
    pub(super) seen: &'a SeenSet,
    pub(super) code: &'a CodeCache,
}

impl<S: Store> StateView for Latest<'_, S> {
    fn entry(&self, key: &Key) -> Option<Entry> {
        self.unflushed.entry(key).map_or_else(|| self.store.entry(key), Option::clone)
    }
}

impl<S: Store> LedgerView for Latest<'_, S> {
    fn scan(&self, from: &Key, visit: ScanVisitor<'_>) {
        let mut newer = self.unflushed.changes_from(from).into_iter().peekable();
        let mut flow = ControlFlow::Continue(());
        let mut merge = |stored: &Key, size: usize, read: &dyn Fn() -> Option<Entry>| {
            let mut is_replaced = false;
            while let Some((key, entry)) = newer.next_if(|(key, _)| *key <= stored) {
                is_replaced = key == stored;
                entry.map_or(ControlFlow::Continue(()), |entry| {
                    visit(key, entry.size(), &|| Some(entry.clone()))
                })?;
            }
            if is_replaced { ControlFlow::Continue(()) } else { visit(stored, size, read) }
        };
        self.store.scan(from, &mut |key, size, read| {
            flow = merge(key, size, read);
            flow
        });
        if flow.is_continue() {
            newer.find(|(key, entry)| {
                entry.is_some_and(|entry| visit(key, entry.size(), &|| Some(entry.clone())).is_break())
            });
        }
    }

    fn digest(&self, slots: &SlotSet) -> Hash {
        self.trees.digest(slots)
    }

    fn latest_expiry_ms(&self) -> u64 {
        self.seen.latest_expiry_ms
    }

    fn code_cache(&self) -> CodeCache {
        self.code.clone()
    }
}
