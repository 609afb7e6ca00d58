//! Where keys live.

use super::state::write_item;
use super::{Encoded, Phase};
use crate::encoding::{Blob, Encoding};
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::{EngineKind, FaultModel, GroupId, Height, TxId};

/// The shards: the result of `shard_list`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ShardList {
    /// One item per shard, in ascending order.
    pub items: Vec<ShardView>,
}

/// A shard: a group that owns keys.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ShardView {
    /// The group.
    pub group: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// The fault model.
    pub faults: FaultModel,
    /// The slots it owns, as ranges in order.
    pub slots: Vec<SlotRange>,
    /// The configuration version that set the group's current parameters; absent if this node does not host the group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters_version: Option<u64>,
}

/// A contiguous range of slots.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SlotRange {
    /// The first slot.
    pub first: u16,
    /// The last slot, inclusive.
    pub last: u16,
}

/// A key's slot and shard: the result of `shard_forKey`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KeyShardView {
    /// The key's slot, one of 4,096.
    pub slot: u16,
    /// The group that owns the slot.
    pub group: GroupId,
}

/// A lock's mode, which determines the access that other transactions have until the decision.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LockMode {
    /// Others may read the key.
    Read,
    /// Others have no access to the key.
    Write,
    /// Others may add to the key.
    Add,
}

impl LockMode {
    /// The name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            LockMode::Read => "read",
            LockMode::Write => "write",
            LockMode::Add => "add",
        }
    }
}

/// A key locked by a cross-shard transaction.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LockView {
    /// The key.
    pub key: Blob,
    /// The transaction.
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub tx_id: TxId,
    /// The lock's mode.
    pub mode: LockMode,
    /// The amount that an add reserves, as a decimal number; negative for a subtraction.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub delta: Option<String>,
    /// The height at which the transaction started in this group.
    pub since_height: Height,
    /// The key's encoding, if it could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// Under three-phase commit: `prepared`, `precommitted` or `appealed`. A coordinator has none before its precommit.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub phase: Option<Phase>,
}

/// A group's locks, grouped by transaction: the result of `shard_locks`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LockPage {
    /// One item per transaction and key.
    pub items: Vec<LockView>,
    /// The cursor for the next page; null on the last page. Locks may change between pages.
    pub next_cursor: Option<String>,
}

impl Encoded for LockPage {
    fn write_as(&mut self, encoding: Encoding) {
        for item in &mut self.items {
            item.encoding = write_item(Some(&mut item.key), None, encoding);
        }
    }
}
