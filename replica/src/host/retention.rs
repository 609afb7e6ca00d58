//! The retention rule: how much of a ledger may be pruned.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::ops::ControlFlow;
use std::time::Duration;
use witan_consensus::engine::PROPOSERS_A_MEMBER;
use witan_ledger::records::Record;
use witan_ledger::snapshot::{always_pinned, pinned_by};
use witan_ledger::{Directory, PROOF_WINDOW, Store};
use witan_types::{Epoch, GroupId, Height};

/// The history that an operator wants to keep. A block is kept if either limit covers it, and everything is kept
/// if neither is set.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Retention {
    blocks: Option<u64>,
    age: Option<Duration>,
}

/// The part of a ledger to delete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PrunePlan {
    /// The oldest height to keep.
    pub floor: Height,
    /// Heights whose header and seal must stay, even below the floor.
    pub pinned: BTreeSet<Height>,
}

impl Retention {
    /// Keeps the latest `blocks` sealed blocks, and those within `age` of the latest one, in block time.
    pub fn new(blocks: Option<u64>, age: Option<Duration>) -> Retention {
        Retention { blocks, age }
    }

    /// Whether any limit is set.
    pub fn is_limited(&self) -> bool {
        self.blocks.is_some() || self.age.is_some()
    }

    /// Whether the newest of `count` blocks certainly replace all that came before them. An age limit leaves that open.
    pub fn is_exceeded_by(&self, count: u64) -> bool {
        self.age.is_none() && self.blocks.is_some_and(|blocks| count > blocks)
    }

    /// The limits for a retired shard. Its own time has stopped, so its blocks age by the root group's.
    #[must_use]
    pub fn for_retired(&self, shard: &dyn Store, root: &dyn Store) -> Retention {
        let time_ms = |store: &dyn Store| store.block_header(store.sealed_tip()).map_or(0, |it| it.time_ms);
        let elapsed = Duration::from_millis(time_ms(root).saturating_sub(time_ms(shard)));
        Retention { age: self.age.map(|age| age.saturating_sub(elapsed)), ..*self }
    }

    /// Plans the pruning of a group's ledger. Whatever the limits, the plan keeps:
    ///
    /// - the latest sealed block and all above it;
    /// - the blocks of one transaction lifetime and one block more, from which a restart rebuilds replay protection;
    /// - the blocks from whose proposers the engine derives the leaders, and those that proofs can refer to;
    /// - the seals of unacknowledged cross-group messages, those that end the root group's epochs, and that of its first
    ///   block, which identifies this run of a local network to import journals.
    pub fn plan(
        &self,
        store: &dyn Store,
        directory: &Directory,
        group: GroupId,
        tx_lifetime_ms: u64,
    ) -> PrunePlan {
        let sealed = store.sealed_tip();
        let last = |count: u64| sealed.saturating_sub(count.saturating_sub(1));
        let within = |age_ms: u64| first_within(store, sealed, age_ms);
        let by_age = self.age.map(|age| within(u64::try_from(age.as_millis()).unwrap_or(u64::MAX)));
        let wanted = self.blocks.map(last).into_iter().chain(by_age).min().unwrap_or(0);
        let proposers = directory.running_nodes(group).len().saturating_mul(PROPOSERS_A_MEMBER);
        let required = within(tx_lifetime_ms).saturating_sub(1).min(last(proposers.max(PROOF_WINDOW) as u64));
        let floor = wanted.min(required).max(store.floor());
        PrunePlan { floor, pinned: pinned_heights(store, group) }
    }
}

/// The lowest kept height whose block is at most `age_ms` older than the block at `newest`. Block time never
/// decreases, so this is a binary search.
fn first_within(store: &dyn Store, newest: Height, age_ms: u64) -> Height {
    let time_ms = |height| store.block_header(height).map_or(0, |header| header.time_ms);
    let (oldest_ms, mut low, mut high) = (time_ms(newest).saturating_sub(age_ms), store.floor(), newest);
    while low < high {
        let middle = low.midpoint(high);
        if time_ms(middle) < oldest_ms { low = middle.saturating_add(1) } else { high = middle }
    }
    low
}

/// The heights whose header and seal a group's ledger must keep, even below its floor.
pub fn pinned_heights(store: &dyn Store, group: GroupId) -> BTreeSet<Height> {
    let mut heights: BTreeSet<Height> = always_pinned(group).into_iter().collect();
    for first in [Record::Sent(GroupId::ROOT, 0), Record::Epoch(GroupId::ROOT, Epoch(0))] {
        store.visit_reserved(&first.key(), &mut |key, entry| {
            let is_past = |record| {
                discriminant(&record) != discriminant(&first)
                    || matches!(record, Record::Epoch(GroupId(1..), _))
            };
            if Record::of(&key).is_none_or(is_past) {
                return ControlFlow::Break(());
            }
            heights.extend(pinned_by(&key, &entry));
            ControlFlow::Continue(())
        });
    }
    heights
}

#[cfg(test)]
mod tests;
