//! Answers to who runs the node.

use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::NodeId;

/// The added or removed peer: the result of `admin_addPeer` and `admin_removePeer`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PeerChange {
    /// The peer's node id.
    #[serde(with = "text")]
    #[schemars(with = "NodeId")]
    pub node_id: NodeId,
}

/// The log filter: the result of `admin_setLogFilter`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogFilter {
    /// The active directives.
    pub filter: String,
}

/// Whether the node takes part in consensus: the result of `admin_pauseVoting` and `admin_resumeVoting`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Voting {
    /// Whether voting is paused.
    pub paused: bool,
}

/// The result of `admin_shutdown`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Stopping {
    /// Whether the node is stopping.
    pub stopping: bool,
}
