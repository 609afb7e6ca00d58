//! The protocol version from which each rule of execution applies.
//!
//! A block replays under the version of its epoch for ever, so a change to what a block does needs a new rule here. The
//! version of an op or action is with its type: see [`Transaction::protocol`](witan_types::Transaction::protocol) and
//! [`Action::protocol`](witan_types::Action::protocol).

use witan_types::action::{
    ACTIONS_PROTOCOL, BUDGET_PROTOCOL, CONTRACTS_PROTOCOL, FAILOVER_PROTOCOL, FORCE_PROTOCOL,
    GENERATIONS_PROTOCOL, LEASES_PROTOCOL, MOVES_PROTOCOL, REPAIRS_PROTOCOL, THREE_PHASE_PROTOCOL,
};

/// A rule that older protocol versions lack.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Rule {
    /// The root group starts epochs, and its validators approve changes if there are no operators.
    Epochs,
    /// Groups obey messages about moves and shards, and routed prepares.
    Moves,
    /// The root group records the protocol version at which it adds a shard.
    FoundingRecords,
    /// Keys can expire, and adds can have bounds.
    Leases,
    /// An outcome names the check that failed.
    NamedChecks,
    /// A recovery starts a generation, and a move's ID must be in the past before it appears in versions.
    Generations,
    /// Shards obey the root group's open budget.
    OpenBudget,
    /// Reads are metered, and count against a signer's quota.
    MeteredReads,
    /// Protected prefixes have a reserve of expiring keys.
    ExpiryReserves,
    /// Transactions may deploy, upgrade and call contracts.
    Contracts,
    /// A devnet's first account may force writes.
    Force,
    /// A channel that a recovery has broken stops until operators repair it.
    Repairs,
    /// Transactions may select three-phase commit, and groups obey its messages.
    ThreePhase,
    /// A move's deadlines scale with the base timeout.
    ScaledMoves,
    /// A shard that is added after a recovery of the root group starts in that generation's epochs.
    FreshEpochs,
    /// No attempt waits for a shard that has left.
    Farewells,
}

impl Rule {
    /// The first protocol version with this rule.
    pub(crate) const fn since(self) -> u32 {
        match self {
            Rule::Epochs => ACTIONS_PROTOCOL,
            Rule::Moves => MOVES_PROTOCOL,
            Rule::FoundingRecords => FAILOVER_PROTOCOL,
            Rule::Leases | Rule::NamedChecks => LEASES_PROTOCOL,
            Rule::Generations => GENERATIONS_PROTOCOL,
            Rule::OpenBudget | Rule::MeteredReads | Rule::ExpiryReserves => BUDGET_PROTOCOL,
            Rule::Repairs => REPAIRS_PROTOCOL,
            Rule::Contracts => CONTRACTS_PROTOCOL,
            Rule::Force => FORCE_PROTOCOL,
            Rule::ThreePhase => THREE_PHASE_PROTOCOL,
            Rule::ScaledMoves | Rule::FreshEpochs | Rule::Farewells => REPAIRS_PROTOCOL,
        }
    }

    pub(crate) const fn applies_in(self, protocol: u32) -> bool {
        protocol >= self.since()
    }
}
