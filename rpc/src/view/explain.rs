//! What a node is doing, or why it isn't.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::{EngineKind, GroupId, Height};

/// A diagnosis of the node: the result of `node_explain`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    /// A human-readable paragraph. Its first sentence names the affected nodes.
    pub summary: String,
    /// Whether every hosted group produces blocks when it has work.
    pub progressing: bool,
    /// Whether transactions can be expected to commit here; as in `node_health`.
    pub ready: bool,
    /// The problems found, most important first; empty if the node is healthy.
    pub findings: Vec<Finding>,
    /// The status of each hosted group.
    pub groups: Vec<ExplainedGroup>,
}

/// One diagnosed problem.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The problem's code: `NO_QUORUM`, `DEAD_LEADER`, ...
    pub reason: String,
    /// The affected group, if the problem is specific to one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupId>,
    /// The names of the affected nodes, at most 8.
    pub nodes: Vec<String>,
    /// A human-readable description.
    pub text: String,
    /// A human-readable remedy.
    pub fix: String,
}

/// The status of one group on the node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExplainedGroup {
    /// The group.
    pub group: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// The height of the latest block executed on this node.
    pub height: Height,
    /// The height of the latest block that is sealed on this node.
    pub sealed_height: Height,
    /// The leader, if the node votes and knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The engine's round, view or term; 0 if the node does not vote.
    pub view: u64,
    /// Milliseconds until the view times out, if its timer is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_timeout_ms: Option<u64>,
    /// The members that can't be reached or don't vote.
    pub missing: Vec<String>,
    /// The number of members that can be reached and vote, the node itself included.
    pub reached: usize,
    /// The quorum size.
    pub quorum: usize,
    /// Whether the group produces blocks when it has work.
    pub progressing: bool,
}
