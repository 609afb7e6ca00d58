//! Fault types and their expected effects.
//!
//! [`Fault`] is the vocabulary shared by the simulator, real processes, scenario files and
//! `witan testnet fault`. It covers crashes, pauses, partitions, degraded links, twins, Byzantine
//! behaviour, clock skew, disk faults and lost cross-shard messages. [`Who`] names a fault's
//! target, and [`Fault::sense`] validates a fault against a network.
//!
//! [`theory`] predicts, for each group, whether it stays live and whether it can fork.

mod connectivity;
mod duration;
mod target;
pub mod theory;
mod validate;

pub use connectivity::Reach;
pub use duration::Span;
pub use target::Who;
pub use theory::Theory;

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use witan_replica::attack::Attack;
use witan_types::GroupId;

/// A fault that stays active until it is healed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case", deny_unknown_fields)]
pub enum Fault {
    /// Nodes crash without cleanup. Healing restarts them.
    Kill {
        /// The nodes to kill.
        nodes: Vec<Who>,
    },
    /// Nodes are suspended. Healing resumes them with their state intact.
    Pause {
        /// The nodes to pause.
        nodes: Vec<Who>,
    },
    /// Messages between sides are dropped. A node on no side still reaches all nodes.
    Partition {
        /// Two or more disjoint sets of nodes.
        sides: Vec<Vec<Who>>,
        /// Whether to drop only the first side's outgoing messages.
        #[serde(default)]
        one_way: bool,
    },
    /// Each listed node is disconnected from every other node.
    Isolate {
        /// The nodes to isolate.
        nodes: Vec<Who>,
    },
    /// Links from some nodes to others are degraded.
    Link {
        /// The senders. A leader target tracks leader changes.
        from: Vec<Who>,
        /// The receivers; all nodes if empty.
        #[serde(default)]
        to: Vec<Who>,
        /// The impairments to apply.
        line: Line,
    },
    /// A validator runs as two processes with the same key and name. The audience is connected to
    /// the second process, and all other nodes to the first.
    Twin {
        /// The validator to duplicate.
        node: Who,
        /// The nodes connected to the second process instead of the first.
        audience: Vec<Who>,
    },
    /// A validator behaves in a Byzantine way.
    Byzantine {
        /// The Byzantine validator.
        node: Who,
        /// The attack that it runs.
        behaviour: Attack,
    },
    /// Wall clocks are skewed.
    Clock {
        /// The affected nodes.
        nodes: Vec<Who>,
        /// The skew in milliseconds: positive is ahead, negative is behind.
        offset_ms: i64,
    },
    /// Disks are slow, full or failing.
    Disk {
        /// The affected nodes.
        nodes: Vec<Who>,
        /// The kind of disk fault.
        trouble: DiskTrouble,
    },
    /// Two-phase commit messages (prepare requests, votes and decisions) from one group to another
    /// are dropped.
    TwoPhase {
        /// The sending group.
        from: GroupId,
        /// The receiving group.
        to: GroupId,
    },
}

/// The impairments of a network link. A zero field has no effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default, deny_unknown_fields)]
pub struct Line {
    /// The fixed delay added to each message.
    #[serde(skip_serializing_if = "Span::is_zero")]
    pub delay: Span,
    /// The maximum random delay added to each message. Jitter preserves order.
    #[serde(skip_serializing_if = "Span::is_zero")]
    pub jitter: Span,
    /// The percentage of messages dropped.
    #[serde(skip_serializing_if = "is_zero")]
    pub loss_percent: u8,
    /// The percentage of messages delivered twice.
    #[serde(skip_serializing_if = "is_zero")]
    pub duplicate_percent: u8,
    /// The percentage of messages delivered after later ones.
    #[serde(skip_serializing_if = "is_zero")]
    pub reorder_percent: u8,
    /// The bandwidth limit from one node to another; 0 means unlimited.
    #[serde(skip_serializing_if = "is_zero")]
    pub kilobytes_per_second: u32,
}

/// A kind of disk fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskTrouble {
    /// Each fsync takes this much longer.
    Slow(Span),
    /// The disk is full. The node must stop voting before it loses a write.
    Full,
    /// Each fsync fails. The node must exit rather than send messages that depend on unsynced
    /// state.
    FailSync,
}

fn is_zero<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Fault {
    /// Returns the fault's subcommand name under `witan testnet fault`.
    pub fn kind(&self) -> &'static str {
        match self {
            Fault::Kill { .. } => "kill",
            Fault::Pause { .. } => "pause",
            Fault::Partition { .. } => "partition",
            Fault::Isolate { .. } => "isolate",
            Fault::Link { .. } => "link",
            Fault::Twin { .. } => "twin",
            Fault::Byzantine { .. } => "byzantine",
            Fault::Clock { .. } => "clock",
            Fault::Disk { .. } => "disk",
            Fault::TwoPhase { .. } => "two-phase",
        }
    }

    /// Returns every target that the fault names.
    pub fn named(&self) -> Vec<Who> {
        match self {
            Fault::Kill { nodes }
            | Fault::Pause { nodes }
            | Fault::Isolate { nodes }
            | Fault::Clock { nodes, .. }
            | Fault::Disk { nodes, .. } => nodes.clone(),
            Fault::Partition { sides, .. } => sides.concat(),
            Fault::Link { from, to, .. } => [from.as_slice(), to].concat(),
            Fault::Twin { node, audience } => [std::slice::from_ref(node), audience].concat(),
            Fault::Byzantine { node, .. } => vec![*node],
            Fault::TwoPhase { .. } => Vec::new(),
        }
    }

    /// Whether the fault tracks leader changes instead of binding to the leader at its start.
    pub fn follows_leaders(&self) -> bool {
        matches!(self, Fault::Link { from, .. } if from.iter().any(|who| who.place().is_none()))
    }

    /// Returns the fault with each leader target replaced by the current leader.
    ///
    /// # Errors
    /// Returns the id of a group that has no leader.
    pub fn resolve(&self, leader: &dyn Fn(GroupId) -> Option<u16>) -> Result<Fault, GroupId> {
        let one = |who: &Who| match who {
            Who::Node(index) => Ok(Who::Node(*index)),
            Who::Leader(group) => leader(*group).map(Who::Node).ok_or(*group),
        };
        let all = |targets: &Vec<Who>| targets.iter().map(one).collect::<Result<Vec<Who>, GroupId>>();
        Ok(match self {
            Fault::Kill { nodes } => Fault::Kill { nodes: all(nodes)? },
            Fault::Pause { nodes } => Fault::Pause { nodes: all(nodes)? },
            Fault::Isolate { nodes } => Fault::Isolate { nodes: all(nodes)? },
            Fault::Partition { sides, one_way } => Fault::Partition {
                sides: sides.iter().map(all).collect::<Result<_, _>>()?,
                one_way: *one_way,
            },
            Fault::Link { from, to, line } => Fault::Link { from: all(from)?, to: all(to)?, line: *line },
            Fault::Twin { node, audience } => Fault::Twin { node: one(node)?, audience: all(audience)? },
            Fault::Byzantine { node, behaviour } => {
                Fault::Byzantine { node: one(node)?, behaviour: *behaviour }
            }
            Fault::Clock { nodes, offset_ms } => Fault::Clock { nodes: all(nodes)?, offset_ms: *offset_ms },
            Fault::Disk { nodes, trouble } => Fault::Disk { nodes: all(nodes)?, trouble: *trouble },
            Fault::TwoPhase { from, to } => Fault::TwoPhase { from: *from, to: *to },
        })
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |targets: &[Who]| targets.iter().map(Who::to_string).collect::<Vec<_>>().join(", ");
        match self {
            Fault::Kill { nodes } => write!(f, "{} killed", list(nodes)),
            Fault::Pause { nodes } => write!(f, "{} paused", list(nodes)),
            Fault::Isolate { nodes } => write!(f, "{} isolated", list(nodes)),
            Fault::Partition { sides, one_way } => {
                let sides = sides.iter().map(|side| list(side)).collect::<Vec<_>>();
                let cut = if *one_way { " cannot send to " } else { " | " };
                write!(f, "partition {}", sides.join(cut))
            }
            Fault::Link { from, to, line } => {
                let to = if to.is_empty() { "all nodes".to_owned() } else { list(to) };
                write!(f, "links from {} to {to}: {line}", list(from))
            }
            Fault::Twin { node, audience } => {
                write!(f, "twin of {node}, connected to {}", list(audience))
            }
            Fault::Byzantine { node, behaviour } => write!(f, "{node} Byzantine ({behaviour})"),
            Fault::Clock { nodes, offset_ms } if *offset_ms < 0 => {
                write!(f, "clock of {} {} ms behind", list(nodes), offset_ms.unsigned_abs())
            }
            Fault::Clock { nodes, offset_ms } => write!(f, "clock of {} {offset_ms} ms ahead", list(nodes)),
            Fault::Disk { nodes, trouble } => write!(f, "disk of {} {trouble}", list(nodes)),
            Fault::TwoPhase { from, to } => {
                write!(f, "two-phase commit messages from group {from} to group {to} dropped")
            }
        }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Line { delay, jitter, loss_percent, duplicate_percent, reorder_percent, kilobytes_per_second } =
            self;
        let shares =
            [(loss_percent, "lost"), (duplicate_percent, "duplicated"), (reorder_percent, "reordered")];
        let mut words = Vec::new();
        if !delay.is_zero() {
            words.push(format!("{delay} delay"));
        }
        if !jitter.is_zero() {
            words.push(format!("{jitter} jitter"));
        }
        words.extend(
            shares.iter().filter(|(share, _)| **share > 0).map(|(share, what)| format!("{share}% {what}")),
        );
        if *kilobytes_per_second > 0 {
            words.push(format!("{kilobytes_per_second} kB/s"));
        }
        f.write_str(&words.join(", "))
    }
}

impl FromStr for Line {
    type Err = String;

    /// Parses a list such as `delay=40ms,jitter=5ms,loss=1%,duplicate=1%,reorder=1%,bandwidth=500`.
    fn from_str(text: &str) -> Result<Line, String> {
        let mut line = Line::default();
        for part in text.split(',') {
            let (what, value) = part.split_once('=').ok_or_else(|| {
                format!(
                    "invalid link setting {part:?}: expected a list such as delay=40ms,jitter=5ms,loss=1%"
                )
            })?;
            match what {
                "delay" => line.delay = value.parse()?,
                "jitter" => line.jitter = value.parse()?,
                "loss" => line.loss_percent = percent(value)?,
                "duplicate" => line.duplicate_percent = percent(value)?,
                "reorder" => line.reorder_percent = percent(value)?,
                "bandwidth" => {
                    let rate = value
                        .parse()
                        .map_err(|_| format!("invalid bandwidth {value:?}: expected kilobytes per second"));
                    line.kilobytes_per_second = rate?;
                }
                _ => {
                    return Err(format!(
                        "unknown link setting {what:?}: expected delay, jitter, loss, duplicate, reorder or bandwidth"
                    ));
                }
            }
        }
        Ok(line)
    }
}

/// Parses a percentage written as `1%` or `1`.
///
/// # Errors
/// Returns a message describing the expected format.
pub fn percent(text: &str) -> Result<u8, String> {
    let number = text.strip_suffix('%').unwrap_or(text).parse().ok().filter(|percent| *percent <= 100);
    number.ok_or_else(|| format!("invalid percentage {text:?}: expected 0% to 100%"))
}

impl fmt::Display for DiskTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskTrouble::Slow(delay) => write!(f, "slowed by {delay} per fsync"),
            DiskTrouble::Full => f.write_str("full"),
            DiskTrouble::FailSync => f.write_str("failing fsync"),
        }
    }
}

#[cfg(test)]
mod tests;
