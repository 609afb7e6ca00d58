//! Faults that are staged on a node of a development network.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::GroupId;

/// An injected fault: the result of `fault_set`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultStaged {
    /// The fault's id.
    pub id: u64,
}

/// The node's active injected faults: the result of `fault_list`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultList {
    /// The faults, oldest first.
    pub items: Vec<FaultView>,
}

/// The cleared faults: the result of `fault_clear`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultsCleared {
    /// Their ids.
    pub cleared: Vec<u64>,
}

/// An injected fault.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultView {
    /// The fault's id.
    pub id: u64,
    /// The fault's kind and parameters.
    #[serde(flatten)]
    pub effect: FaultEffect,
    /// Milliseconds until the fault ends, if it has a duration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_in_ms: Option<u64>,
}

/// What a fault does to the node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum FaultEffect {
    /// The node's wall clock is skewed.
    Clock {
        /// The offset in milliseconds; negative if the clock is behind.
        offset_ms: i64,
    },
    /// The node's disk is slow.
    Disk {
        /// The extra time per fsync, in milliseconds.
        delay_ms: u64,
    },
    /// The node's disk is full. The node exits before it loses a write.
    DiskFull,
    /// The node's fsyncs fail. The node exits rather than send messages that are not durable.
    DiskFailSync,
    /// The node is partitioned from other nodes.
    Network {
        /// The blocked nodes, by name or node id.
        drop: Vec<String>,
        /// The blocked direction.
        direction: CutDirection,
    },
    /// The node's outgoing links are degraded.
    Line {
        /// The destination nodes, by name or node id; null for all other validators.
        nodes: Option<Vec<String>>,
        /// The link's impairments.
        line: BadLine,
    },
    /// The node is Byzantine in every group that it is a member of.
    Byzantine {
        /// The Byzantine behaviour.
        behaviour: Lie,
    },
    /// The node's proposals in a group are delayed.
    Proposals {
        /// The group.
        group: GroupId,
        /// The delay in milliseconds.
        delay_ms: u64,
    },
    /// The node does not relay one group's messages to another.
    Channel {
        /// The sending group.
        from_group: GroupId,
        /// The receiving group.
        to_group: GroupId,
    },
    /// The node votes and executes, but sends no seal shares.
    Shares,
}

/// The kinds of faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum FaultKind {
    /// The wall clock is skewed.
    Clock,
    /// The disk is slow.
    Disk,
    /// The disk is full.
    DiskFull,
    /// Every fsync fails.
    DiskFailSync,
    /// The node is partitioned from other nodes.
    Network,
    /// The node's outgoing links are degraded.
    Line,
    /// The node is Byzantine.
    Byzantine,
    /// The node's proposals are delayed.
    Proposals,
    /// The node does not relay one group's messages to another.
    Channel,
    /// The node votes and executes, but sends no seal shares.
    Shares,
}

/// The impairments of a network link. A field that is absent or 0 has no effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct BadLine {
    /// Added latency in milliseconds, at most 60000.
    pub delay_ms: u64,
    /// Additional random latency in milliseconds, at most 60000. It preserves message order.
    pub jitter_ms: u64,
    /// The percentage of messages lost.
    pub loss_percent: u8,
    /// The percentage of messages duplicated.
    pub duplicate_percent: u8,
    /// The percentage of messages reordered.
    pub reorder_percent: u8,
    /// The bandwidth limit, in bytes per second.
    pub bytes_per_second: u64,
}

/// A Byzantine behaviour.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Lie {
    /// Sends no messages.
    Mute,
    /// Sends conflicting proposals and votes to different nodes.
    Equivocate,
    /// Holds messages back, often beyond a timeout.
    Delay,
    /// Sends proposals to only some nodes.
    Withhold,
    /// Resends old messages.
    Replay,
    /// Alters the bytes of outgoing messages.
    Corrupt,
    /// Gives false status and data to nodes that are catching up.
    MisleadSync,
    /// Signs wrong execution results.
    FalseShares,
}

/// The direction in which traffic between two nodes is blocked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CutDirection {
    /// Both directions.
    #[default]
    Both,
    /// Incoming traffic.
    In,
    /// Outgoing traffic.
    Out,
}
