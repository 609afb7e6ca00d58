//! The root group's side of adding and retiring shards.

use crate::model::configuration::EpochRecord;
use crate::model::messages::Message;
use crate::model::messages::shards::{SIGNERS_PER_PAGE, ShardMessage};
use crate::model::rules::Rule;
use crate::model::runs::Owners;
use crate::tables::access::Access;
use crate::tables::channels::Channels;
use crate::tables::configuration::ActiveConfiguration;
use crate::tables::directory::registry::Registry;
use crate::tables::directory::shards::ShardStage;
use crate::tables::epochs::Epochs;
use witan_types::{Account, Action, Epoch, GroupId, PublicKey, generation};

/// An upper bound on the encoded size of a page of signers.
const PAGE_BYTES: usize = 64 + 37 * SIGNERS_PER_PAGE;

pub(crate) struct RootShards<'a> {
    pub(crate) registry: &'a mut Registry,
    pub(crate) configuration: &'a mut ActiveConfiguration,
    pub(crate) channels: &'a mut Channels,
    pub(crate) access: &'a Access,
    pub(crate) epochs: &'a Epochs,
}

impl RootShards<'_> {
    /// Starts a shard that the roster already lists.
    pub(crate) fn add(&mut self, group: GroupId) {
        let directory = self.registry.directory();
        let Some(engine) = directory.roster().plan(group).map(|plan| plan.engine) else { return };
        let members = directory.roster().members(group).cloned().collect();
        let shards = directory.groups().skip(1).map(|(shard, entry)| (shard, entry.epoch));
        let fences = std::iter::once((GroupId::ROOT, self.epochs.terms().epoch())).chain(shards).collect();
        let first = EpochRecord { group, epoch: self.first_epoch(), engine, members, closed: None };
        self.registry.add_shard(first, self.epochs.protocol(), fences);
        let shards = self.registry.directory().staying();
        self.channels.broadcast(&shards.0, &Message::Shard(ShardMessage::Shards(shards.clone())));
        self.configuration.set_shards(shards);
        self.send_configuration(group);
    }

    /// A recovery may have dropped a shard with the same number and keys, whose signatures must not count for the new one.
    fn first_epoch(&self) -> Epoch {
        let is_recovered = self.registry.directory().recoveries(GroupId::ROOT, Epoch(0)).next().is_some();
        if is_recovered && self.epochs.has(Rule::FreshEpochs) {
            generation::first_epoch(match self.epochs.generation() {
                // A recovery before protocol version 6 has no generation, but the upgrade began an epoch after it.
                0 => generation::at(self.epochs.base().time_ms).max(1),
                generation => generation,
            })
        } else {
            Epoch(1)
        }
    }

    fn send_configuration(&mut self, group: GroupId) {
        let always = [
            Message::Configure(self.configuration.next().clone()),
            Message::Access(Action::RestrictSigners { restricted: self.access.is_restricted() }),
            Message::Shard(ShardMessage::Owners(Owners::of(self.registry.directory().slots()))),
        ];
        let budget = self.access.budget_action().map(Message::Access);
        let rules = Some(self.access.write_rules()).filter(|rules| !rules.0.is_empty());
        let rules = rules.map(|rules| Message::Shard(ShardMessage::WriteRules(rules.clone())));
        for message in always.into_iter().chain(budget).chain(rules) {
            self.channels.send(group, &message);
        }
        self.on_more_signers(group, Some(Account(PublicKey([0; 32]))));
    }

    /// Changes of the signers reach the new shard in the same channel, so the pages need no snapshot.
    pub(crate) fn on_more_signers(&mut self, group: GroupId, first: Option<Account>) {
        if self.registry.directory().stage(group) != Some(&ShardStage::Starting) {
            return;
        }
        let Some(first) = first else { return self.registry.set_shard_stage(group, ShardStage::Active) };
        // Only a faulty shard asks for so many pages at once that they do not fit.
        if self.channels.has_room_for_bytes(group, PAGE_BYTES) {
            let (page, next) = self.access.page(first, SIGNERS_PER_PAGE);
            self.channels.send(group, &Message::Shard(ShardMessage::Signers { page, next }));
        }
    }

    /// Tells each drained shard to leave.
    pub(crate) fn dismiss_drained(&mut self) {
        let directory = self.registry.directory();
        let draining = directory.shard_records().filter(|shard| shard.stage == ShardStage::Draining);
        let drained: Vec<GroupId> =
            draining.map(|shard| shard.group).filter(|group| directory.is_emptied(*group)).collect();
        for group in drained {
            let mut others = self.registry.directory().staying();
            others.0.retain(|other| *other != group);
            self.configuration.set_shards(others.clone());
            // It holds no lock, so it needs no message of another leaving shard.
            for shard in self.registry.directory().shards().collect::<Vec<_>>() {
                self.on_closed(group, shard);
            }
            self.channels.send(group, &Message::Shard(ShardMessage::Leave(others.clone())));
            self.registry.set_shard_stage(group, ShardStage::Leaving(others));
        }
    }

    /// Notes that `from` has consumed a leaving shard's farewell, and retires that shard once all have.
    pub(crate) fn on_closed(&mut self, from: GroupId, group: GroupId) {
        let Some(ShardStage::Leaving(mut awaited)) = self.registry.directory().stage(group).cloned() else {
            return;
        };
        awaited.0.retain(|shard| *shard != from);
        if !awaited.0.is_empty() {
            return self.registry.set_shard_stage(group, ShardStage::Leaving(awaited));
        }
        self.channels.close(group);
        self.registry.set_shard_stage(group, ShardStage::Retired);
        let mut roster = self.registry.directory().roster().clone();
        roster.groups.retain(|plan| plan.group != group);
        self.registry.put_roster(roster);
    }
}
