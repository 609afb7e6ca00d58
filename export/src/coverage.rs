//! How much of each group's chain an export holds.

use crate::manifest::BlockRange;
use serde::Serialize;
use std::fmt;
use witan_types::{GroupId, Height};

/// The verified blocks of one group in an export. They are consecutive.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[non_exhaustive]
pub struct Coverage {
    /// The group.
    pub group: GroupId,
    /// Whether it is a retired shard.
    pub retired: bool,
    /// The height of its first exported block, if it has any.
    pub first: Option<Height>,
    /// The height of its last exported block, if it has any.
    pub last: Option<Height>,
    /// The height that a complete export reaches: that of the exported state, or of the block in which a retired shard was told
    /// to leave. `None` if the export lacks that block.
    pub end: Option<Height>,
    /// Whether the export has every block from 1 to `end`.
    pub complete: bool,
}

impl Coverage {
    /// `ranges` are ascending, and those of one group have no gaps.
    pub(crate) fn of(group: GroupId, retired: bool, end: Option<Height>, ranges: &[BlockRange]) -> Coverage {
        let first = ranges.iter().find(|range| range.group == group).map(|range| range.first);
        let last = ranges.iter().rfind(|range| range.group == group).map(|range| range.last);
        let coverage = Coverage { group, retired, first, last, end, complete: false };
        Coverage { complete: end.is_some_and(|end| coverage.has_all_up_to(end)), ..coverage }
    }

    pub(crate) fn has_all_up_to(&self, height: Height) -> bool {
        self.first.unwrap_or(1) == 1 && self.last.unwrap_or(0) >= height
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {} has ", if self.retired { "retired shard" } else { "group" }, self.group)?;
        match (self.first.zip(self.last), self.end) {
            (None, _) => write!(out, "no blocks"),
            (Some((first, last)), Some(end)) => write!(out, "blocks {first}..{last} of {}", end.max(last)),
            (Some((first, last)), None) => write!(out, "blocks {first}..{last}, without a proven end"),
        }
    }
}

#[cfg(test)]
mod tests;
