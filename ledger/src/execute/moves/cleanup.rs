//! The bounded scan for the keys of some slots, and their deletion after a move or its cancellation.

use super::Mover;
use crate::execute::view::LedgerView;
use crate::model::messages::moves::{Move, Report};
use crate::model::slots::SlotSet;
use crate::model::value::Entry;
use crate::tables::moves::Role;
use std::ops::ControlFlow;
use witan_types::Key;

/// The bytes that a block scans for all copies, and again for all deletions. State is ordered by key, so finding the
/// keys of some slots takes a pass over all of it.
const SCAN_BYTES: usize = 4 * 1024 * 1024;
/// What a scanned key counts beside the size of its entry.
const SCAN_BYTES_PER_KEY: usize = 256;
/// The keys that a block copies, and again those that it deletes. Each costs about as much as a put, and transactions on
/// other slots wait for several such blocks.
const KEYS_PER_BLOCK: usize = 512;

/// The cursor of a new scan: the first key that is not reserved.
pub(super) fn first_key() -> Key {
    Key(vec![1])
}

/// Finds the keys of `slots` from `cursor` on, until their entries exceed `wanted_bytes` or this scan's share of the block is
/// spent. `take` may read each one's entry. Also returns the next cursor, or `None` at the end of the state.
pub(super) fn scan<T>(
    view: &dyn LedgerView,
    (slots, cursor): (&SlotSet, &Key),
    scans: usize,
    mut wanted_bytes: usize,
    take: impl Fn(&dyn Fn() -> Option<Entry>) -> T,
) -> (Vec<(Key, T)>, Option<Key>) {
    let (mut budget, mut found, mut next) = (SCAN_BYTES / scans.max(1), Vec::new(), None);
    view.scan(cursor, &mut |key, size, read| {
        if budget == 0 || wanted_bytes == 0 || found.len() * scans >= KEYS_PER_BLOCK {
            next = Some(key.clone());
            return ControlFlow::Break(());
        }
        budget = budget.saturating_sub(SCAN_BYTES_PER_KEY + size);
        if slots.holds(key) {
            wanted_bytes = wanted_bytes.saturating_sub(key.0.len() + size);
            found.push((key.clone(), take(read)));
        }
        ControlFlow::Continue(())
    });
    (found, next)
}

impl Mover<'_, '_> {
    /// Starts deleting this shard's copy of a move's slots, from the next block on.
    pub(super) fn start_deleting(&mut self, plan: Move) {
        self.moves.remove(plan.id);
        self.moves.put(plan, Role::Deleting { cursor: first_key() });
    }

    /// Continues the deletions. It runs before a block's messages and transactions, because
    /// a scan does not see the block's own writes.
    pub(crate) fn delete_moved_slots(&mut self) {
        let jobs = self.moves.transfers().filter_map(|transfer| match &transfer.role {
            Role::Deleting { cursor } => Some((transfer.plan.clone(), cursor.clone())),
            _ => None,
        });
        let jobs: Vec<(Move, Key)> = jobs.collect();
        for (plan, cursor) in &jobs {
            let (keys, next) = scan(self.view, (&plan.slots, cursor), jobs.len(), usize::MAX, |_| ());
            keys.iter().for_each(|(key, ())| self.block.overlay.install(key, None));
            if let Some(cursor) = next {
                self.moves.put(plan.clone(), Role::Deleting { cursor });
            } else {
                self.moves.remove(plan.id);
                self.report(
                    plan.id,
                    if plan.source == self.group.id { Report::Cleaned } else { Report::Discarded },
                );
            }
        }
    }
}
