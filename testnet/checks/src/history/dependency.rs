//! Dependencies between transactions, dependency cycles, and their display format.

use super::{Key, TransactionName, Value};
use std::fmt;

/// A dependency cycle: each transaction must precede the next, and the last must precede the first. Displays as one
/// line per step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cycle {
    /// The steps in order, at least two; each starts where the previous one ends.
    pub steps: Vec<Step>,
}

/// One edge of a cycle: `from` must precede `to`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    /// The transaction that must come first.
    pub from: TransactionName,
    /// The transaction that must come second.
    pub to: TransactionName,
    /// The dependency that orders them.
    pub dependency: Dependency,
}

/// Dependency kinds as in Adya and Elle, ordered with the most basic first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kind {
    /// Write-write dependency (ww).
    WriteWrite,
    /// Write-read dependency (wr).
    WriteRead,
    /// Read-write dependency (rw), also called an anti-dependency.
    ReadWrite,
    /// Real-time order: one transaction completed before the other was invoked.
    RealTime,
}

/// The reason that one transaction must precede another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dependency {
    /// Both transactions appended to the same list, in this order.
    WriteWrite {
        /// The list's key.
        key: Key,
        /// The value appended by the earlier transaction.
        earlier: Value,
        /// The value appended by the later transaction.
        later: Value,
    },
    /// The later transaction read the earlier one's append.
    WriteRead {
        /// The list's key.
        key: Key,
        /// The value that was read.
        value: Value,
    },
    /// The earlier transaction read a list that lacked the later one's append.
    ReadWrite {
        /// The list's key.
        key: Key,
        /// The value missing from the read.
        value: Value,
    },
    /// The earlier transaction completed before the later one was invoked.
    RealTime {
        /// Completion time of the earlier transaction, in microseconds.
        completed_us: u64,
        /// Invocation time of the later transaction, in microseconds.
        invoked_us: u64,
    },
}

impl Dependency {
    /// Returns the kind of this dependency.
    pub fn kind(&self) -> Kind {
        match self {
            Dependency::WriteWrite { .. } => Kind::WriteWrite,
            Dependency::WriteRead { .. } => Kind::WriteRead,
            Dependency::ReadWrite { .. } => Kind::ReadWrite,
            Dependency::RealTime { .. } => Kind::RealTime,
        }
    }
}

impl fmt::Display for Cycle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, step) in self.steps.iter().enumerate() {
            let start = if index == 0 { "  " } else { "\n  " };
            write!(out, "{start}{step}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Step { from, to, dependency } = self;
        write!(out, "{from} before {to}: ")?;
        match dependency {
            Dependency::WriteWrite { key, earlier, later } => {
                write!(
                    out,
                    "key {key} has {earlier} of T{} before {later} of T{} (ww)",
                    from.number, to.number
                )
            }
            Dependency::WriteRead { key, value } => {
                write!(out, "T{} appended {value} to key {key}, and T{} read it (wr)", from.number, to.number)
            }
            Dependency::ReadWrite { key, value } => {
                write!(out, "T{} read key {key} without the {value} of T{} (rw)", from.number, to.number)
            }
            Dependency::RealTime { completed_us, invoked_us } => {
                write!(
                    out,
                    "completed at {completed_us} us, before the invocation at {invoked_us} us (real time)"
                )
            }
        }
    }
}
