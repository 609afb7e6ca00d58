//! The inputs and observations of a scenario that the simulator and local networks share.

use crate::faults::{Fault, Span};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use witan_types::{GroupId, Height};

/// An open-loop client load: transactions are sent at a fixed rate, regardless of responses.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Load {
    /// Transactions per second.
    pub tps: u32,
    /// The percentage of cross-shard transactions, if there are several shards.
    #[serde(default)]
    pub cross_shard_percent: u8,
}

/// A fault and its schedule, relative to the start of the scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Timed {
    /// The fault to inject.
    pub fault: Fault,
    /// The start time.
    pub at: Duration,
    /// The end time, no later than the final heal.
    pub until: Duration,
}

/// A node's height in one group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Standing {
    /// The node's index.
    pub node: u16,
    /// The group id.
    pub group: GroupId,
    /// The height of the last executed block.
    pub height: Height,
}

/// The heights of all responsive nodes at one point in a scenario.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sample {
    /// The time since the start of the scenario.
    pub at: Span,
    /// One entry per responsive node and group.
    pub standings: Vec<Standing>,
}

impl Sample {
    /// Returns a node's height in a group, if the node responded.
    pub fn height(&self, node: u16, group: GroupId) -> Option<Height> {
        let found = self.standings.iter().find(|standing| (standing.node, standing.group) == (node, group));
        found.map(|standing| standing.height)
    }
}

/// An event in a scenario's timeline.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Note {
    /// The time since the start of the scenario.
    pub at: Span,
    /// A description of the event.
    pub text: String,
}

impl std::fmt::Display for Note {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Note { at, text } = self;
        write!(f, "{:>7.2} s  {text}", at.0.as_secs_f64())
    }
}
