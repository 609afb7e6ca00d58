//! Keeps the host's [`Eligibility`] up to date, and passes it on to the shards.

use super::Host;
use crate::eligibility::{Eligibility, ForShards};
use crate::event::{Event, Now};
use std::sync::Arc;
use witan_ledger::Directory;
use witan_ledger::shards::ShardStage;
use witan_types::GroupId;

impl<R> Host<R> {
    /// Whether this node may vote in each group, serve it, and count a peer.
    pub fn eligibility(&self) -> &Arc<Eligibility> {
        &self.eligibility
    }

    /// Takes a replica's facts after its step.
    pub(super) fn judge(&mut self, now: Now, id: GroupId) {
        let Some(group) = self.groups.get(&id) else { return };
        if id != GroupId::ROOT {
            return self.eligibility.on_facts(now.tick, id, group.facts());
        }
        let earlier = self.eligibility.for_shards();
        self.eligibility.on_facts(now.tick, id, group.facts());
        self.eligibility.on_discounted(group.discounted());
        if earlier != self.eligibility.for_shards() {
            let shards: Vec<GroupId> = self.groups.keys().copied().filter(|it| *it != id).collect();
            self.announce_verdicts(now, &shards, &earlier);
        }
    }

    pub(super) fn announce_verdicts(&mut self, now: Now, shards: &[GroupId], earlier: &ForShards) {
        let ForShards { is_root_abandoned, discounted } = self.eligibility.for_shards();
        if is_root_abandoned != earlier.is_root_abandoned {
            shards.iter().for_each(|shard| self.step(now, *shard, Event::RootAbandoned(is_root_abandoned)));
        }
        if discounted != earlier.discounted {
            shards.iter().for_each(|shard| self.step(now, *shard, Event::Discount(Arc::clone(&discounted))));
        }
    }

    /// Notes the shards that the `next` directory adds this node to. One that is only starting has no keys yet.
    pub(super) fn note_joined_shards(&mut self, next: &Directory) {
        for shard in next.shards().filter(|it| !self.groups.contains_key(it)) {
            let is_host = |directory: &Directory| directory.hosts(shard).contains(&self.node);
            if is_host(next) && !is_host(&self.directory) && next.stage(shard) != Some(&ShardStage::Starting)
            {
                self.eligibility.on_joining(shard);
            }
        }
    }
}
