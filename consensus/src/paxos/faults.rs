//! Deliberate bugs in Paxos. Mutation tests enable each bug to show that it is detected.

use crate::replication;

/// A deliberate bug that only tests can enable. Each forks the chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A new leader ignores the blocks that others report.
    IgnoresReports,
    /// A new leader re-proposes the reported block with the lowest ballot instead of the highest.
    LowestBallotWins,
    /// A new leader re-proposes a reported block even if it does not extend the block at the previous height.
    IgnoresParents,
    /// A candidate leads with one promise too few.
    TooFewPromises,
    /// A candidate counts an acceptor's promise before it has received all pages of that acceptor's accepted blocks.
    FirstPageSuffices,
    /// An acceptor promises although it has dropped blocks that the candidate lacks.
    ReportsPastTruncation,
    /// A deliberate bug in phase two of Paxos, which replicates blocks.
    Replication(replication::PlantedFault),
}
