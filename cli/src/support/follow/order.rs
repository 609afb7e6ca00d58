//! Keeps a key's changes in order across slot moves when each shard has a subscription of its own.
//!
//! A shard's blocks after an arrival wait until the source has printed everything before it froze those slots. A freeze
//! precedes its arrival, so no two shards wait for each other.

use std::collections::{BTreeMap, BTreeSet};
use witan_rpc::{HandoffPage, HandoffView};
use witan_types::{GroupId, Height};

#[derive(Debug, Default)]
struct Shard {
    /// All changes below this height are printed.
    printed: Height,
    /// The handoffs that are still of interest.
    handoffs: Vec<HandoffView>,
    /// The height from which its handoffs must be listed next.
    unlisted: Height,
}

/// What each shard's subscription has printed.
#[derive(Debug, Default)]
pub(super) struct Order {
    shards: BTreeMap<GroupId, Shard>,
    /// The shards that nothing waits for.
    ignored: BTreeSet<GroupId>,
    /// The moves whose slots have no earlier change left to print.
    passed: BTreeSet<u32>,
}

impl Order {
    pub(super) fn ignore(&mut self, group: GroupId) {
        self.ignored.insert(group);
    }

    pub(super) fn unlisted(&self, group: GroupId) -> Height {
        self.shards.get(&group).map_or(0, |shard| shard.unlisted)
    }

    /// Takes the handoffs from [`Order::unlisted`] on.
    pub(super) fn learn(&mut self, group: GroupId, page: HandoffPage) {
        let shard = self.shards.entry(group).or_default();
        shard.handoffs.retain(|it| it.height < shard.unlisted);
        shard.handoffs.extend(page.items);
        shard.unlisted = page.next;
    }

    /// Records that a shard has no change left below `height`, and returns whether those of that block may follow.
    pub(super) fn reach(&mut self, group: GroupId, height: Height) -> bool {
        self.shards.entry(group).or_default().printed = height;
        loop {
            for shard in self.shards.values_mut() {
                shard
                    .handoffs
                    .retain(|it| !self.passed.contains(&it.id) && !self.ignored.contains(&it.source));
            }
            let Some(id) = self.next_passed() else { return self.is_clear(group, height) };
            self.passed.insert(id);
        }
    }

    fn next_passed(&self) -> Option<u32> {
        self.shards.iter().find_map(|(group, shard)| {
            // Slots may pass through a shard without a change there.
            let is_past = |height: Height| height <= shard.printed && self.is_clear(*group, height);
            let mut departures = shard.handoffs.iter().filter(|it| it.source == *group);
            departures.find(|it| is_past(it.frozen_at.unwrap_or(it.height))).map(|it| it.id)
        })
    }

    fn is_clear(&self, group: GroupId, height: Height) -> bool {
        let is_awaited = |it: &HandoffView| it.target == group && it.height < height;
        self.shards.get(&group).is_none_or(|shard| !shard.handoffs.iter().any(is_awaited))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: GroupId = GroupId(1);
    const B: GroupId = GroupId(2);
    const C: GroupId = GroupId(3);

    /// Each move freezes at the given height, arrives one block later, and leaves its source after another.
    fn after_moves(moves: &[(GroupId, GroupId, Height)]) -> Order {
        let mut order = Order::default();
        for (id, &(source, target, at)) in (1..).zip(moves) {
            for (group, height, frozen_at) in [(source, at + 2, Some(at)), (target, at + 1, None)] {
                let items = vec![HandoffView { id, source, target, height, frozen_at }];
                order.learn(group, HandoffPage { items, next: 100, more: false });
            }
        }
        order
    }

    #[test]
    fn changes_wait_for_every_former_owner() {
        let mut order = after_moves(&[(A, B, 10), (B, C, 20)]);
        assert!(order.reach(A, 9) && order.reach(B, 11) && order.reach(C, 21));
        assert!(!order.reach(B, 50) && !order.reach(C, 22));
        assert!(order.reach(A, 10) && order.reach(C, 22));
    }

    #[test]
    fn shards_that_exchange_slots_do_not_block_each_other() {
        let mut order = after_moves(&[(A, B, 10), (B, A, 10)]);
        assert!(!order.reach(A, 12));
        assert!(order.reach(B, 12) && order.reach(A, 12));
    }

    #[test]
    fn a_shard_that_retired_before_the_start_is_not_awaited() {
        let mut order = after_moves(&[(A, B, 10)]);
        order.ignore(A);
        assert!(order.reach(B, 12));
    }
}
