//! The invariants that the simulator and the checks of a running network verify.

use serde::Serialize;
use std::fmt;

/// An invariant that Witan guarantees and the simulator checks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Promise {
    /// Each height has one block and one result, across all nodes and restarts.
    Agreement,
    /// Every seal carries a quorum of signatures over the agreed result.
    ValidSeals,
    /// Every acknowledged transaction stays in every node's chain, exactly once.
    Durability,
    /// Strict serializability: some order of all transactions respects real time and explains every read.
    Serializability,
    /// No transaction stays pending, and no key stays locked, once all groups make progress.
    NoOrphans,
    /// Transfers neither create nor destroy balance.
    Conservation,
    /// After all faults heal, every node makes progress in every group within a deadline.
    Liveness,
    /// After all faults heal, a parameter change commits and every group adopts it.
    Configuration,
    /// Decisions, writes and notifications ascend without gaps, including across restarts.
    Order,
    /// No message is sent before the state that it depends on is durable.
    WriteAhead,
    /// No honest node's message is rejected, no honest validator is accused, and all equivocation evidence is valid.
    Innocence,
    /// The mempool, the consensus log and outstanding requests stay within their limits.
    Bounds,
    /// Nothing panics.
    NoPanic,
    /// A flood of expensive transactions neither delays another client nor fills blocks with transactions that cannot
    /// execute.
    Fairness,
    /// Blocks, signatures and cross-group messages count only in their own epoch, and each group has at most one epoch
    /// change in flight.
    Epochs,
    /// At most one shard serves a slot, a move carries all its entries, and no transaction ends in two shards.
    Ownership,
}

impl Promise {
    /// All invariants.
    pub const ALL: [Promise; 16] = [
        Promise::Agreement,
        Promise::ValidSeals,
        Promise::Durability,
        Promise::Serializability,
        Promise::NoOrphans,
        Promise::Conservation,
        Promise::Liveness,
        Promise::Configuration,
        Promise::Order,
        Promise::WriteAhead,
        Promise::Innocence,
        Promise::Bounds,
        Promise::NoPanic,
        Promise::Fairness,
        Promise::Epochs,
        Promise::Ownership,
    ];
}

/// Scenario reports use these texts as JSON values, so they are frozen.
impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Promise::Agreement => "agreement",
            Promise::ValidSeals => "validity of seals",
            Promise::Durability => "durability",
            Promise::Serializability => "strict serializability",
            Promise::NoOrphans => "no orphan locks",
            Promise::Conservation => "conservation",
            Promise::Liveness => "liveness after heal",
            Promise::Configuration => "the newest parameters everywhere",
            Promise::Order => "order",
            Promise::WriteAhead => "nothing before it is durable",
            Promise::Innocence => "innocence",
            Promise::Bounds => "bounds",
            Promise::NoPanic => "no panic",
            Promise::Fairness => "fairness",
            Promise::Epochs => "epoch boundaries",
            Promise::Ownership => "slot ownership",
        })
    }
}
