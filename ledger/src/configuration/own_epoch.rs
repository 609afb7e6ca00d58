//! A group's own epoch. It is in the group's own state, because a node's root replica may lag behind its shards.

use super::{EpochRecord, Terms};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::{Genesis, GroupId, Header, Wire};

#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct OwnEpoch {
    /// The terms of the latest block's epoch.
    pub(crate) terms: Terms,
    /// The block before that epoch's first.
    pub(crate) base: Header,
    /// The terms of the next block's epoch, if the latest block has ended this one.
    pub(crate) next: Option<Terms>,
}

impl Wire for OwnEpoch {
    const MAX_BYTES: usize = 2 * Terms::MAX_BYTES + Header::MAX_BYTES + 1;
}

impl OwnEpoch {
    pub(crate) fn first(genesis: &Genesis, group: GroupId) -> OwnEpoch {
        let listed = genesis.groups.iter().find(|entry| entry.id == group).cloned();
        let unlisted =
            || witan_types::genesis::GenesisGroup::of_all(group, witan_types::EngineKind::HotStuff);
        let record = EpochRecord::of_genesis(genesis, &listed.unwrap_or_else(unlisted));
        OwnEpoch { terms: Terms::of_genesis(genesis, record), base: genesis.base_header(group), next: None }
    }

    /// Ends the epoch with the current block, if `next` directly follows it. Returns whether it does. An order from before
    /// a recovery does not.
    pub(crate) fn close(&mut self, next: Terms) -> bool {
        let (current, record) = (&self.terms.record, &next.record);
        let follows = record.group == current.group && current.epoch.0.checked_add(1) == Some(record.epoch.0);
        let is_valid = follows && record.check().is_ok() && next.logs.len() == record.members.len();
        self.next.is_none() && is_valid && self.next.replace(next).is_none()
    }
}
