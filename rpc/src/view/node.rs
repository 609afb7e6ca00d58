//! Answers about the node itself.

use super::{Finding, Incarnation};
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::{BlockId, ChainId, EngineKind, FaultModel, GroupId, Hash, Height, NodeId, ValidatorIndex};

/// The node's status: the result of `node_status`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeStatus {
    /// The release version.
    pub version: String,
    /// The name in its configuration or, for a validator, in genesis.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub name: Option<String>,
    /// Its network identity.
    #[serde(with = "text")]
    #[schemars(with = "NodeId")]
    pub node_id: NodeId,
    /// Its index among the validators, if it is one.
    pub validator: Option<ValidatorIndex>,
    /// The chain id.
    #[serde(with = "text")]
    #[schemars(with = "ChainId")]
    pub chain: ChainId,
    /// The ID of a local network's run, which a revert or a reset changes.
    #[serde(with = "text::option", skip_serializing_if = "Option::is_none", default)]
    #[schemars(with = "Option<String>")]
    pub incarnation: Option<Incarnation>,
    /// Whether genesis allows fault injection and development accounts.
    pub devnet: bool,
    /// Whether transactions can be expected to commit here.
    pub ready: bool,
    /// The reasons if it is not ready: `SYNCING`, `NO_QUORUM`, ...
    pub reasons: Vec<String>,
    /// Every group that the node hosts.
    pub groups: Vec<GroupStatus>,
    /// The number of connected peers.
    pub peers: usize,
}

/// The status of one group on this node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GroupStatus {
    /// The group.
    pub group: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// The fault model.
    pub faults: FaultModel,
    /// The height of the latest block executed on this node.
    pub height: Height,
    /// Its id.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub block_id: BlockId,
    /// The state root after the block.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub state_root: Hash,
    /// The height of the latest block that is sealed on this node.
    pub sealed_height: Height,
    /// The state root at the sealed height.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub sealed_state_root: Hash,
    /// The engine's round, view or term.
    pub view: u64,
    /// The view's leader.
    pub leader: Option<ValidatorIndex>,
    /// Number of validators.
    pub validators: usize,
    /// The number of validators connected to this node, including itself.
    pub connected_validators: usize,
    /// The number of transactions in the mempool.
    pub mempool: usize,
    /// Whether the node is catching up.
    pub syncing: bool,
    /// The oldest height whose block and state this node keeps; 0 unless it was pruned or started from a snapshot.
    #[serde(default)]
    pub oldest_height: Height,
    /// The progress of state sync, while the node needs or fetches a snapshot of this group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_sync: Option<StateSyncView>,
    /// The epoch that this node's replica runs. Absent on nodes that predate epochs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<witan_types::Epoch>,
    /// This node's part in the group. Absent on nodes that predate epochs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standing: Option<super::Standing>,
    /// The leader's name. `leader` is an index among the members of the epoch, which may differ from genesis.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_name: Option<String>,
}

/// The progress of fetching a snapshot from peers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StateSyncView {
    /// The stage.
    pub phase: StateSyncPhase,
    /// The snapshot's height, once it is chosen.
    pub height: Option<Height>,
    /// The number of keys that are fetched and verified.
    pub keys: u64,
    /// The number of keys in the snapshot, according to a peer.
    pub total_keys: u64,
    /// The bytes fetched in this attempt, since the node started.
    pub bytes: u64,
    /// The number of peers that serve the snapshot.
    pub sources: usize,
}

/// A stage of state sync.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum StateSyncPhase {
    /// The peers have pruned the next block, and sync.mode forbids a snapshot.
    Blocked,
    /// The node waits for a peer that serves snapshots, or for another group to finish.
    Waiting,
    /// Peers are exporting the snapshot.
    Preparing,
    /// Parts are arriving.
    Downloading,
    /// The snapshot is being written to the ledger. The group answers no reads meanwhile.
    Installing,
}

/// The node's liveness and readiness: the result of `node_health`, `/livez` and `/readyz`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Health {
    /// Whether its event loop is running.
    pub live: bool,
    /// Whether transactions can be expected to commit here.
    pub ready: bool,
    /// The reasons if it is not ready: `SYNCING`, `NO_QUORUM`, ...
    pub reasons: Vec<String>,
    /// Human-readable explanations of the reasons, with remedies.
    #[serde(default)]
    pub details: Vec<String>,
    /// Whether this validator votes in every group that it is a member of. Absent if the node is not a validator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voting: Option<bool>,
    /// Present and true if block time is so far ahead of the clocks that every new transaction has expired already.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_rejects_transactions: Option<bool>,
    /// Problems that do not affect readiness: `NOT_VOTING`, `CLOCK_SKEW`, `SLOW_DISK`, ... Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Finding>,
}

/// The software version: the result of `node_version`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionView {
    /// The release version.
    pub version: String,
    /// The supported engines of protocol version 1, which every client can decode.
    pub engines: Vec<EngineKind>,
    /// All supported engines. Absent means `engines`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub all_engines: Vec<EngineKind>,
    /// The newest supported protocol version. Absent means 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<u32>,
}
