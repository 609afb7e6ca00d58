//! The anomalies that the checker reports, named as in Adya and Elle.

use super::{Cycle, Key, Value};
use std::fmt;

/// A transaction's name in reports, such as `T7 (client 2)`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransactionName {
    /// The transaction's index in the history.
    pub number: usize,
    /// The client that submitted it.
    pub client: u64,
}

/// An invalid recording. It indicates a bug in the recorder and says nothing about the system under test.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Malformed {
    /// The completion time precedes the invocation time.
    #[error("{0} completed before it was invoked")]
    CompletedBeforeInvoked(TransactionName),
    /// A known outcome has no completion time, or an unknown outcome has one.
    #[error("{0} must have a completion time if its outcome is known, and none if it is unknown")]
    CompletionAgainstOutcome(TransactionName),
    /// A committed transaction lacks a read result, or a transaction with unknown outcome has one.
    #[error("{0} must have the lists that it read if it committed, and none if its outcome is unknown")]
    ReadAgainstOutcome(TransactionName),
    /// Two appends have the same key and value, or one append was recorded twice.
    #[error("{first} and {second} both append {value} to key {key}, but values must be unique")]
    ValueNotUnique {
        /// The transaction that comes first in the history.
        first: TransactionName,
        /// The other transaction, which may be the same one.
        second: TransactionName,
        /// The list's key.
        key: Key,
        /// The repeated value.
        value: Value,
    },
}

/// An anomaly that shows that a history is not strictly serializable.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Violation {
    /// The recording itself is invalid.
    #[error("malformed history: {0}")]
    Malformed(#[from] Malformed),
    /// An append took effect twice.
    #[error("duplicate append: {reader} read {value} twice in key {key}")]
    DuplicateAppend {
        /// The reading transaction.
        reader: TransactionName,
        /// The list's key.
        key: Key,
        /// The value that appears twice.
        value: Value,
    },
    /// A read returned a value that no transaction appended (Elle: garbage read).
    #[error("garbage read: {reader} read {value} in key {key}, which no transaction appended")]
    GarbageRead {
        /// The reading transaction.
        reader: TransactionName,
        /// The list's key.
        key: Key,
        /// The value that was read.
        value: Value,
    },
    /// A read returned an aborted transaction's append (Adya: G1a).
    #[error(
        "aborted read: {reader} read {value} in key {key}, which {writer} appended, and {writer} aborted"
    )]
    AbortedRead {
        /// The reading transaction.
        reader: TransactionName,
        /// The aborted transaction.
        writer: TransactionName,
        /// The list's key.
        key: Key,
        /// The value that was read.
        value: Value,
    },
    /// A read returned another transaction's intermediate state (Adya: G1b).
    #[error(
        "intermediate read: {reader} read key {key} up to {value} of {writer}, without the append of {missing} that {writer} made after it"
    )]
    IntermediateRead {
        /// The reading transaction.
        reader: TransactionName,
        /// The transaction whose appends were partly visible.
        writer: TransactionName,
        /// The list's key.
        key: Key,
        /// The writer's last visible append.
        value: Value,
        /// The writer's next append to the same list.
        missing: Value,
    },
    /// A read contradicts the transaction's own earlier reads or appends (Elle: internal).
    #[error(
        "internal inconsistency: operation {operation} of {transaction} reads key {key}, contradicting \
         its own earlier operations"
    )]
    InternalInconsistency {
        /// The inconsistent transaction.
        transaction: TransactionName,
        /// Index of the read among its operations.
        operation: usize,
        /// The key that was read.
        key: Key,
    },
    /// Two reads of an append-only list diverge: neither is a prefix of the other (Elle: incompatible order).
    #[error(
        "incompatible orders: at index {place} of key {key}, {first} read {first_value} and {second} read {second_value}"
    )]
    IncompatibleOrders {
        /// The list's key.
        key: Key,
        /// The first index at which the reads differ.
        place: usize,
        /// The transaction that made the longest read.
        first: TransactionName,
        /// The value that `first` read at that index.
        first_value: Value,
        /// The transaction that made the conflicting read.
        second: TransactionName,
        /// The value that `second` read at that index.
        second_value: Value,
    },
    /// A list contains a transaction's appends out of program order, or skips one of them.
    #[error(
        "misordered appends: {reader} read {value} of {writer} in key {key} without the earlier append of {missing}"
    )]
    MisorderedAppends {
        /// The reading transaction.
        reader: TransactionName,
        /// The appending transaction.
        writer: TransactionName,
        /// The list's key.
        key: Key,
        /// The later append, which is in the list.
        value: Value,
        /// The earlier append, which should precede it.
        missing: Value,
    },
    /// A cycle of ww dependencies (Adya: G0).
    #[error("write cycle:\n{0}")]
    WriteCycle(Cycle),
    /// Circular information flow: a cycle of ww and wr dependencies (Adya: G1c).
    #[error("information cycle:\n{0}")]
    InformationCycle(Cycle),
    /// A cycle with anti-dependencies: a read missed an append that must precede it (Adya: G-single with one
    /// anti-dependency, G2 with more).
    #[error("anti-dependency cycle:\n{0}")]
    AntiDependencyCycle(Cycle),
    /// The history is serializable, but in no order that respects real time. A stale read, which misses an append
    /// committed before it began, is reported this way.
    #[error("real-time cycle (serializable, but not strictly):\n{0}")]
    RealTimeCycle(Cycle),
}

impl fmt::Display for TransactionName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "T{} (client {})", self.number, self.client)
    }
}
