//! The messages that add and retire a shard.

use crate::model::configuration::WriteRules;
use crate::model::runs::Owners;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUPS;
use witan_types::{Account, GroupId, Wire};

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
