//! A strict serializability checker for histories of list-append transactions.
//!
//! A history is strictly serializable if some serial order of its transactions respects real time and explains every
//! read. The caller records a [`History`] of client invocations and outcomes and passes it to [`check`], which returns
//! a [`Summary`] or one [`Violation`]. The checker sees only what clients saw and knows nothing about consensus.
//!
//! # Method
//!
//! The method is Elle's for lists (K. Kingsbury and P. Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
//! Observations", VLDB 2020). Appended values are unique per key, so the longest read of a key reveals its version
//! order, and the dependencies between transactions follow from that order. A history whose reads are individually
//! valid is strictly serializable if and only if its dependency graph is acyclic. The cost is linear in the size of the
//! history, apart from sorting.
//!
//! The check runs in five stages and stops at the first violation:
//!
//! - `appends` indexes every append and rejects malformed histories.
//! - `order` infers each key's version order and detects garbage reads, aborted reads (G1a) and duplicate appends.
//! - `reads` checks each read for internal inconsistency, incompatible orders, misordered appends and intermediate
//!   reads (G1b).
//! - `graph` and `real_time` build the ww, wr, rw and real-time edges. Helper nodes keep the edge count linear.
//! - `components` finds the strongly connected components, and `cycle` extracts a short [`Cycle`] of the most basic
//!   [`Kind`] as the counterexample.
//!
//! # Recording a history
//!
//! All timestamps must come from one clock, and each value may be appended to a key at most once. Record a transaction
//! whose result the client never learned as [`Outcome::Unknown`]: the checker treats it as committed if a committed
//! transaction read one of its appends, and ignores it otherwise.

mod appends;
mod components;
mod cycle;
mod dependency;
mod graph;
mod order;
mod reads;
mod real_time;
#[cfg(test)]
mod tests;
mod violation;

pub use dependency::{Cycle, Dependency, Kind, Step};
pub use violation::{Malformed, TransactionName, Violation};

use appends::Appends;
use graph::Graph;
use order::Orders;

/// A list's identifier, assigned by the recorder.
pub type Key = u64;

/// A list element. Each value is appended to a given list at most once.
pub type Value = u64;

/// All client transactions and their outcomes, in any order.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct History {
    /// Completed and incomplete transactions. Reports identify a transaction by its index here.
    pub transactions: Vec<Transaction>,
}

/// One transaction as observed by its client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Transaction {
    /// The client (process) that submitted it, used only in reports. The check uses timestamps alone: real-time order
    /// already implies the session order of a sequential client.
    pub client: u64,
    /// Invocation time in microseconds, on a clock shared by all clients.
    pub invoked_us: u64,
    /// Time at which the client learned the outcome, on the same clock. `None` if and only if the outcome is unknown.
    pub completed_us: Option<u64>,
    /// The outcome reported to the client.
    pub outcome: Outcome,
    /// The operations in program order.
    pub operations: Vec<MicroOperation>,
}

/// A transaction's outcome as known to its client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The transaction took effect.
    Committed,
    /// The transaction had no effect and never will. Its reads are not checked.
    Aborted,
    /// The transaction may take effect at any time after its invocation, or never. It counts as committed if a
    /// committed transaction reads one of its appends; otherwise no observation depends on it.
    Unknown,
}

/// One operation of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MicroOperation {
    /// Appends a value to a list.
    Append {
        /// The list's key.
        key: Key,
        /// The appended value. The pair of key and value must be unique in the history.
        value: Value,
    },
    /// Reads a whole list.
    Read {
        /// The list's key.
        key: Key,
        /// The list as read, oldest first, including the transaction's own earlier appends. `None` if the client did
        /// not see the result: always for an unknown outcome, never for a committed one.
        values: Option<Vec<Value>>,
    },
}

/// Size of a history that passed, so that callers can detect a vacuous check.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Summary {
    /// Total number of transactions.
    pub transactions: usize,
    /// Number of committed transactions.
    pub committed: usize,
    /// Number of transactions with unknown outcome that are inferred to have committed, because their appends were
    /// read.
    pub inferred: usize,
    /// Number of keys read or appended to.
    pub keys: usize,
    /// Number of edges in the dependency graph.
    pub edges: EdgeCounts,
}

/// Edge counts by kind. A dependency through a helper node counts both its edge into and its edge out of the helper.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct EdgeCounts {
    /// Edges from an append to the next append to the same key.
    pub write_write: usize,
    /// Edges from an append to a read that ends with it.
    pub write_read: usize,
    /// Edges from a read to the first append that it missed.
    pub read_write: usize,
    /// Edges into, between and out of the helper nodes for completion times.
    pub real_time: usize,
}

/// Checks a history for strict serializability. Equal timestamps count as concurrent.
///
/// # Errors
///
/// [`Violation::Malformed`] if the recording is invalid, which is a bug in the recorder. Otherwise the first anomaly
/// found, most basic kind first. Only one violation is returned, even if the history has many.
pub fn check(history: &History) -> Result<Summary, Violation> {
    let appends = Appends::of(history)?;
    let orders = Orders::of(history, &appends)?;
    reads::check(history, &appends, &orders)?;
    let graph = Graph::of(history, &appends, &orders);
    cycle::none_in(history, &graph)?;
    let of_outcome = |outcome| history.transactions.iter().filter(|one| one.outcome == outcome).count();
    let effective = (0..history.transactions.len()).filter(|one| orders.takes_effect(history, *one)).count();
    Ok(Summary {
        transactions: history.transactions.len(),
        committed: of_outcome(Outcome::Committed),
        inferred: effective - of_outcome(Outcome::Committed),
        keys: orders.keys(),
        edges: graph.counts(),
    })
}

impl History {
    /// Returns the name that reports use for a transaction.
    fn name(&self, number: usize) -> TransactionName {
        TransactionName { number, client: self.transactions.get(number).map_or(0, |one| one.client) }
    }

    /// Returns the committed transactions with their indexes.
    fn committed(&self) -> impl Iterator<Item = (usize, &Transaction)> {
        let numbered = self.transactions.iter().enumerate();
        numbered.filter(|(_, transaction)| transaction.outcome == Outcome::Committed)
    }
}

impl Transaction {
    /// Returns the reads that have a result, in program order.
    fn reads(&self) -> impl Iterator<Item = (Key, &[Value])> {
        self.operations.iter().filter_map(|operation| match operation {
            MicroOperation::Read { key, values: Some(values) } => Some((*key, values.as_slice())),
            _ => None,
        })
    }
}
