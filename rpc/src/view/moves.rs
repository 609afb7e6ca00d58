//! Slot moves, and the load by which they are planned.

use super::SlotRange;
use crate::encoding::Blob;
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::{Account, GroupId, Height};

/// The result of `shard_listMoves`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MoveList {
    /// The version of the slot map, which rises by one with each move that changes it.
    pub map_version: u64,
    /// All unfinished moves and the latest finished ones, by ascending id.
    pub items: Vec<MoveView>,
    /// The shards that are not simply active, including the retired ones, in ascending order.
    pub shards: Vec<ShardChange>,
    /// The number of the next shard to be added.
    pub next_group: GroupId,
    /// The account that may move slots without approvals, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebalancer: Option<RebalancerView>,
}

/// A shard that is being added or drained, or is retired.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ShardChange {
    /// The shard.
    pub group: GroupId,
    /// Its stage.
    pub stage: ShardState,
    /// Why it does not advance and what helps, if this node can tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

/// The stage of a shard that is not simply active.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ShardState {
    /// It is new, and receives the configuration.
    Starting,
    /// Its slots move to other shards.
    Draining,
    /// It has no slots, and the other shards consume its last messages.
    Leaving,
    /// No node runs it. Its former hosts still serve its history.
    Retired,
}

/// The permission to move slots without approvals.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RebalancerView {
    /// The account.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub account: Account,
    /// The maximum number of slots in one plan.
    pub max_slots: u16,
    /// The minimum time between two plans.
    pub interval_seconds: u32,
    /// The block time from which the next plan may start.
    pub next_at_ms: u64,
}

/// A move of slots from one shard to another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MoveView {
    /// The move's number, from 1.
    pub id: u32,
    /// The shard that gives up the slots.
    pub source: GroupId,
    /// The shard that receives them.
    pub target: GroupId,
    /// The slots, as ranges in order.
    pub slots: Vec<SlotRange>,
    /// How far it has come.
    pub stage: MoveState,
    /// The number of entries sent, including changes. Present while this node's replica of the source sends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_entries: Option<u64>,
    /// In the stage `waiting`: the block time from which the source drains the slots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_at_ms: Option<u64>,
    /// Why the move does not advance and what helps, if this node can tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

/// The stage of a move. A node that does not host the source reports `copying` for `waiting`, `draining` and `frozen`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum MoveState {
    /// The target has not answered yet.
    Planned,
    /// The source copies the slots while it serves them.
    Copying,
    /// The source sends changes, and waits for older transactions to expire.
    Waiting,
    /// The source defers new transactions on the slots, and lets earlier ones finish.
    Draining,
    /// The source waits for the target to accept the slots.
    Frozen,
    /// The target serves the slots, and the source deletes its copy.
    Cleaning,
    /// The move is complete.
    Done,
    /// The move is being cancelled.
    Cancelling,
    /// The source has kept the slots.
    Cancelled,
}

impl MoveState {
    /// Whether the move has ended.
    pub fn is_final(self) -> bool {
        matches!(self, MoveState::Done | MoveState::Cancelled)
    }
}

/// The result of `shard_listHandoffs`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HandoffPage {
    /// The handoffs, by ascending height.
    pub items: Vec<HandoffView>,
    /// The value of `from` that continues the list. Items at or above it are listed again, unless a recovery discards them.
    pub next: Height,
    /// Whether further handoffs exist already.
    pub more: bool,
}

/// The block in which a shard gained or lost slots.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HandoffView {
    /// The move's number.
    pub id: u32,
    /// The shard that gave up the slots.
    pub source: GroupId,
    /// The shard that received them.
    pub target: GroupId,
    /// The block after which the listed shard holds the slots, or no longer does.
    pub height: Height,
    /// At the source: the block that froze the slots. All its changes to them are in earlier blocks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen_at: Option<Height>,
}

/// The result of `shard_getLoad`. Each list has one number for each slot.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SlotLoad {
    /// The number of keys in the slots that the shard holds; 0 for the others.
    pub keys: Vec<u64>,
    /// The size of these keys and their entries. For a shard with over 50,000 keys it is estimated from the first 50,000.
    pub bytes: Vec<u64>,
    /// Key accesses per minute by the transactions that the shard admitted, including their keys in other shards.
    pub load: Vec<u64>,
    /// The time over which the load was measured.
    pub window_ms: u64,
    /// The most used keys, busiest first.
    pub hot_keys: Vec<HotKey>,
}

/// A much used key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HotKey {
    /// The key, as hex.
    pub key: Blob,
    /// Its slot.
    pub slot: u16,
    /// Its accesses per minute.
    pub load: u64,
}
