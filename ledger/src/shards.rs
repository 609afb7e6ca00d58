//! Adding and retiring shards.
//!
//! The root group tracks each shard's stage (`registry`). It sends a new shard the configuration, and retires a drained
//! one after every other shard has consumed its last message. `rebalancer` limits the account that may move slots alone.
//! The protocol is in docs/protocol.md, "Adding and retiring shards".

mod rebalancer;
mod registry;

pub use rebalancer::Rebalancer;
pub(crate) use registry::Founding;
pub use registry::{ShardRecord, ShardStage};

use crate::configuration::{Terms, WriteRules};
use crate::directory::Directory;
use crate::group_state::GroupState;
use crate::moves::Owners;
use crate::records::Record;
use crate::two_phase::Message;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUPS;
use witan_types::{Account, Epoch, GroupId, Wire};

/// The number of signers in one message to a new shard.
pub(crate) const SIGNERS_PER_PAGE: usize = 4_096;

/// A step of adding or retiring a shard.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ShardMessage {
    /// From the root group to all shards: these shards exist.
    Shards(ShardList),
    /// From the root group to a new shard: the slot map.
    Owners(Owners),
    /// From the root group to a new shard: a page of the signers.
    Signers {
        /// Each account, whether it is allowed, and its quota.
        #[borsh(deserialize_with = "bounded::<SIGNERS_PER_PAGE, _, _>")]
        page: Vec<(Account, bool, u32)>,
        /// The first account of the next page.
        next: Option<Account>,
    },
    /// From a new shard to the root group: send the page that starts at this account. `None` once it has all.
    MoreSigners(Option<Account>),
    /// From the root group to a drained shard: send these shards a farewell.
    Leave(ShardList),
    /// From a drained shard: nothing that follows matters, so close both channels.
    Farewell,
    /// From a shard to the root group: it has consumed this shard's farewell.
    Closed(GroupId),
    /// From the root group to a new shard: the protected prefixes, if there are any.
    WriteRules(WriteRules),
}

/// Shards in ascending order.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ShardList(#[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")] pub Vec<GroupId>);

impl Wire for ShardList {
    const MAX_BYTES: usize = 4 + 4 * MAX_GROUPS;
}

impl GroupState {
    /// Handles a message about a shard. One from a group that has no say in it is ignored.
    pub(crate) fn on_shard_message(&mut self, from: GroupId, message: ShardMessage) {
        let (is_root, is_from_root) = (self.me == GroupId::ROOT, from == GroupId::ROOT);
        match message {
            ShardMessage::MoreSigners(first) if is_root => self.on_more_signers(from, first),
            ShardMessage::Closed(group) if is_root => self.on_closed(from, group),
            ShardMessage::Shards(shards) if is_from_root => self.on_shards(shards),
            ShardMessage::Owners(owners) if is_from_root => {
                self.records.put(Record::Owners, &owners);
                self.slots = owners.into_map();
            }
            ShardMessage::Signers { page, next } if is_from_root => {
                self.access.insert_page(&page, &mut self.records);
                self.send_shard_message(from, ShardMessage::MoreSigners(next));
            }
            ShardMessage::WriteRules(rules) if is_from_root => {
                self.access.set_write_rules(rules, &mut self.records)
            }
            ShardMessage::Leave(ShardList(shards)) if is_from_root => {
                shards.into_iter().for_each(|shard| self.send_shard_message(shard, ShardMessage::Farewell));
            }
            ShardMessage::Farewell if !is_root && !is_from_root => {
                self.close_channels(from);
                self.send_shard_message(GroupId::ROOT, ShardMessage::Closed(from));
            }
            _ => {}
        }
    }

    fn send_shard_message(&mut self, to: GroupId, message: ShardMessage) {
        self.channels.send(to, Message::Shard(message).encode(), false);
    }

    /// Tells new shards this group's epoch, which may have changed since the root group set their fences.
    fn on_shards(&mut self, shards: ShardList) {
        let opened = Message::Opened { base: (self.epoch.base.height, self.epoch.base.id()) }.encode();
        let is_new = |shard: &&GroupId| **shard != self.me && !self.configuration.others().contains(shard);
        for shard in shards.0.iter().filter(is_new).filter(|_| self.epoch.terms.epoch() > Epoch(1)) {
            self.channels.send(*shard, opened.clone(), false);
        }
        self.set_shards(shards);
    }

    fn set_shards(&mut self, shards: ShardList) {
        self.records.put(Record::Shards, &shards);
        self.configuration.set_others(shards.0);
    }

    /// Takes the first terms and fences of a shard that was added after genesis. They never change, so they need no
    /// record in its own state.
    pub(crate) fn found(&mut self, directory: &Directory) {
        let Some((terms, fences)) = directory.founding(self.me) else { return };
        if self.epoch.terms.epoch() == Epoch(1) {
            self.epoch.terms = terms;
        }
        fences.iter().for_each(|(group, epoch)| self.default_fence(*group, *epoch));
    }
}

impl Directory {
    /// For a shard that was added after genesis: the terms of its first epoch, and the other groups' epochs at that time.
    pub fn founding(&self, group: GroupId) -> Option<(Terms, &[(GroupId, Epoch)])> {
        let fences = self.shard(group).map(|shard| shard.fences.as_slice()).filter(|it| !it.is_empty())?;
        Some((self.founding_terms(self.epoch(group, Epoch(1))?.record.clone()), fences))
    }
}
