//! Expectations about a group's progress within a time window.

use super::verdict::Seen;
use serde::{Deserialize, Serialize};
use std::fmt;
use witan_checks::faults::{Span, Who};
use witan_checks::timeline::Sample;
use witan_types::{GroupId, Height};

/// An assertion that a group does, or does not, make progress within a time window.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Expectation {
    /// The start of the window, relative to the start of the scenario.
    pub from: Span,
    /// The end of the window.
    pub to: Span,
    /// The group to observe.
    #[serde(default = "first_group")]
    pub group: GroupId,
    /// The nodes to observe; all members of the group if empty.
    #[serde(default)]
    pub nodes: Vec<Who>,
    /// If true, at least one observed node must execute a block. If false, none may.
    pub progress: bool,
    /// The reason for the expectation, shown in the report.
    pub because: String,
}

fn first_group() -> GroupId {
    GroupId(1)
}

/// A node's heights at the start and end of a window.
struct HeightRange {
    node: u16,
    from: Option<Height>,
    to: Option<Height>,
}

impl HeightRange {
    /// Whether the node responded at both times.
    fn answers(&self) -> bool {
        self.from.is_some() && self.to.is_some()
    }

    /// Whether the node executed a block in the window. False if either height is missing.
    fn rises(&self) -> bool {
        self.from.zip(self.to).is_some_and(|(from, to)| to > from)
    }
}

impl fmt::Display for HeightRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let HeightRange { node, from, to } = self;
        match (from, to) {
            (Some(from), Some(to)) => write!(f, "n{node} {from} to {to}"),
            (None, Some(to)) => write!(f, "n{node} unreachable to {to}"),
            (Some(from), None) => write!(f, "n{node} {from} to unreachable"),
            (None, None) => write!(f, "n{node} unreachable"),
        }
    }
}

impl Expectation {
    /// Evaluates the expectation against the samples.
    ///
    /// `members` lists the group's nodes, and `is_down` reports whether a fault keeps a node down
    /// for the whole window. Silence alone proves nothing, so at least one observed node must
    /// respond unless all are known to be down.
    pub(super) fn evaluate(
        &self,
        samples: &[Sample],
        members: &[u16],
        is_down: &dyn Fn(u16) -> bool,
    ) -> Seen {
        let at = |when: Span| samples.iter().find(|sample| sample.at == when);
        let (Some(from), Some(to)) = (at(self.from), at(self.to)) else {
            return self.seen(false, "the run ended before the end of the window".into());
        };
        let named: Vec<u16> = self.nodes.iter().filter_map(|who| who.place()).collect();
        let watched = if named.is_empty() { members } else { &named };
        let ends = |node: &u16| HeightRange {
            node: *node,
            from: from.height(*node, self.group),
            to: to.height(*node, self.group),
        };
        let ends: Vec<HeightRange> = watched.iter().map(ends).collect();
        let progress = ends.iter().any(HeightRange::rises);
        let heard = ends.iter().any(HeightRange::answers) || ends.iter().all(|ends| is_down(ends.node));
        let words = ends.iter().map(HeightRange::to_string).collect::<Vec<_>>();
        self.seen(progress == self.progress && heard, format!("heights: {}", words.join(", ")))
    }

    fn seen(&self, seen: bool, evidence: String) -> Seen {
        Seen { expectation: self.to_string(), because: self.because.clone(), seen, evidence }
    }
}

impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Expectation { from, to, group, nodes, progress, .. } = self;
        let what = if *progress { "makes progress" } else { "makes no progress" };
        write!(f, "group {group} {what} from {from} to {to}")?;
        if nodes.is_empty() {
            return Ok(());
        }
        let names = nodes.iter().map(Who::to_string).collect::<Vec<_>>();
        write!(f, " on {}", names.join(", "))
    }
}
