//! Answers about mempools, peers and consensus.

use super::ReadPoint;
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::{EngineKind, Epoch, FaultModel, GroupId, Height, NodeId, ValidatorIndex};

/// The mempools of this node: the result of `mempool_status`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MempoolStatus {
    /// One item per group, or only the requested group.
    pub items: Vec<MempoolView>,
}

/// The mempool of one group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MempoolView {
    /// The group.
    pub group: GroupId,
    /// The number of waiting transactions.
    pub transactions: usize,
    /// Their total size in bytes.
    pub bytes: usize,
    /// The maximum number of transactions.
    pub max_transactions: usize,
    /// The maximum total size in bytes.
    pub max_bytes: usize,
}

/// This node's network information: the result of `net_info`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NetInfo {
    /// Its network identity.
    #[serde(with = "text")]
    #[schemars(with = "NodeId")]
    pub node_id: NodeId,
    /// The listening addresses.
    pub listen: Vec<String>,
    /// The number of connected peers.
    pub peers: usize,
    /// The number of connected peers that are validators.
    pub validators: usize,
    /// Whether only listed nodes may connect.
    pub permissioned: bool,
}

/// The connected peers: the result of `net_peers`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PeerList {
    /// One item per peer.
    pub items: Vec<PeerView>,
}

/// The side that opened a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    /// The peer.
    Inbound,
    /// This node.
    Outbound,
}

/// One connected peer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PeerView {
    /// Its network identity.
    #[serde(with = "text")]
    #[schemars(with = "NodeId")]
    pub node_id: NodeId,
    /// Its name, if genesis lists it.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub name: Option<String>,
    /// Its index among the validators, if it is one.
    pub validator: Option<ValidatorIndex>,
    /// Its address; null if unknown.
    pub address: Option<String>,
    /// The side that opened the connection; null if unknown.
    pub direction: Option<Direction>,
    /// The latest round-trip time, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub round_trip_us: Option<u64>,
    /// The version that it reports, at most 64 printable characters.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub version: Option<String>,
    /// The failure detector's phi, from 0 to 99: a live peer leaves pings unanswered for this long with a probability of
    /// at most 10^-phi.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub suspicion: Option<u32>,
}

/// A group's consensus status, as seen by this node: the result of `consensus_status`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConsensusStatusView {
    /// The group.
    pub group: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// The fault model.
    pub faults: FaultModel,
    /// The epoch.
    pub epoch: Epoch,
    /// The engine's round, view or term.
    pub view: u64,
    /// The view's leader.
    pub leader: Option<ValidatorIndex>,
    /// The height of the latest decided block.
    pub decided_height: Height,
    /// The height of the latest certified block.
    pub certified_height: Height,
    /// The height of the latest executed block.
    pub executed_height: Height,
    /// The height of the latest sealed block.
    pub sealed_height: Height,
    /// The number of consecutive views that timed out.
    pub consecutive_timeouts: u32,
    /// The validators known to have timed out in the current view.
    pub timed_out: Vec<ValidatorIndex>,
    /// Whether the view's timer is running. It runs only while work is pending.
    pub timer_running: bool,
    /// Under primary-backup, the members of the current view: the leader and its backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view_members: Option<Vec<ValidatorIndex>>,
}

/// A group's validator set: the result of `consensus_validators`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ValidatorSetView {
    /// Where the read stands: the group, and after which of its blocks.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// The epoch.
    pub epoch: Epoch,
    /// The fault model.
    pub faults: FaultModel,
    /// The maximum number of faulty members that the group tolerates.
    pub max_faulty: usize,
    /// The quorum size.
    pub quorum: usize,
    /// The members, in committee order.
    pub validators: Vec<ValidatorView>,
}

/// One validator.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ValidatorView {
    /// Its index in the committee.
    pub index: ValidatorIndex,
    /// Its name in genesis.
    pub name: String,
    /// Its key for signing votes and seals, as `0x` hex.
    #[serde(with = "text")]
    #[schemars(with = "witan_types::Hash")]
    pub key: witan_types::Hash,
    /// Its network identity.
    #[serde(with = "text")]
    #[schemars(with = "NodeId")]
    pub node_id: NodeId,
    /// Whether it is connected to this node, or is this node.
    pub connected: bool,
}
