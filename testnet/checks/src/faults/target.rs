//! The target of a fault.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::str::FromStr;
use witan_types::GroupId;

/// A node given by index, or the current leader of a group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Who {
    /// A node index, written as `n3`.
    Node(u16),
    /// A group's leader, written as `leader` for group 1 or `leader:2` for group 2.
    Leader(GroupId),
}

impl Who {
    /// Returns the node index, or `None` for a leader target.
    pub fn place(self) -> Option<u16> {
        match self {
            Who::Node(index) => Some(index),
            Who::Leader(_) => None,
        }
    }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Who::Node(index) => write!(f, "n{index}"),
            Who::Leader(GroupId(1)) => f.write_str("leader"),
            Who::Leader(group) => write!(f, "leader:{group}"),
        }
    }
}

impl FromStr for Who {
    type Err = String;

    fn from_str(text: &str) -> Result<Who, String> {
        let found = match text.strip_prefix("leader") {
            Some("") => Some(Who::Leader(GroupId(1))),
            Some(group) => group
                .strip_prefix(':')
                .and_then(|group| group.parse().ok())
                .map(|id| Who::Leader(GroupId(id))),
            None => text.strip_prefix('n').and_then(|index| index.parse().ok()).map(Who::Node),
        };
        found.ok_or_else(|| format!("invalid node {text:?}: expected a name such as n0, leader or leader:2"))
    }
}

impl Serialize for Who {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Who {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Who, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}
