//! Adding and retiring shards.
//!
//! The root group tracks each shard's stage (`root`). It sends a new shard the configuration, and retires a drained one
//! after every other shard has consumed its last message. The protocol is in docs/protocol.md, "Adding and retiring shards".

mod root;

pub(super) use root::RootShards;

use super::group::Group;
use crate::model::configuration::ParametersRecord;
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::messages::shards::{ShardList, ShardMessage};
use crate::tables::access::Access;
use crate::tables::channels::Channels;
use crate::tables::configuration::ActiveConfiguration;
use crate::tables::epochs::Epochs;
use crate::tables::ownership::Ownership;
use witan_types::{Action, GroupId};

/// A shard's side: it follows the root group's configuration, and the starts and retirements of shards.
pub(super) struct Shard<'a> {
    pub(super) configuration: &'a mut ActiveConfiguration,
    pub(super) access: &'a mut Access,
    pub(super) ownership: &'a mut Ownership,
    pub(super) channels: &'a mut Channels,
    pub(super) group: &'a Group,
    pub(super) epochs: &'a Epochs,
}

impl Shard<'_> {
    /// Handles a message about a shard. One from a group that has no say in it is ignored.
    pub(super) fn on_message(&mut self, from: GroupId, message: ShardMessage) {
        let is_from_root = from == GroupId::ROOT;
        match message {
            ShardMessage::Shards(shards) if is_from_root => self.on_shards(shards),
            ShardMessage::Owners(owners) if is_from_root => self.ownership.adopt(owners),
            ShardMessage::Signers { page, next } if is_from_root => {
                self.access.insert_page(&page);
                self.channels.send(from, &Message::Shard(ShardMessage::MoreSigners(next)));
            }
            ShardMessage::WriteRules(rules) if is_from_root => self.access.set_write_rules(rules),
            ShardMessage::Leave(ShardList(shards)) if is_from_root => {
                self.channels.broadcast(&shards, &Message::Shard(ShardMessage::Farewell));
            }
            ShardMessage::Farewell if !self.group.is_root() && !is_from_root => {
                self.channels.close(from);
                self.channels.send(GroupId::ROOT, &Message::Shard(ShardMessage::Closed(from)));
            }
            _ => {}
        }
    }

    /// Takes the root group's parameters for the next block.
    pub(super) fn on_parameters(&mut self, parameters: ParametersRecord) {
        if !self.group.planted.is(PlantedFault::ParametersUnheard) {
            self.configuration.adopt(parameters);
        }
    }

    /// Applies the root group's change of signers, quotas or write permissions.
    pub(super) fn on_access(&mut self, action: &Action) {
        self.access.apply(action);
    }

    /// Tells new shards this group's epoch, which may have changed since the root group set their fences.
    fn on_shards(&mut self, shards: ShardList) {
        if !self.epochs.is_first() {
            let (base, known) = (self.epochs.base(), self.configuration.shards());
            let added = shards.0.iter().filter(|shard| **shard != self.group.id && !known.contains(shard));
            self.channels.broadcast(added, &Message::Opened { base: (base.height, base.id()) });
        }
        self.configuration.set_shards(shards);
    }
}
