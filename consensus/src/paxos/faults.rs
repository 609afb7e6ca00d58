//! Mutants of Paxos, which prove that the tests detect such bugs.

use crate::replication;

/// A deliberate bug that only tests can enable. Each forks the chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A new leader ignores the blocks that others report.
    IgnoresReports,
    /// A new leader recovers the block with the lowest ballot.
    LowestBallotWins,
    /// A new leader recovers a block whatever its parent is.
    IgnoresParents,
    /// A candidate leads with one promise too few.
    TooFewPromises,
    /// A promise counts before the last page of its accepted blocks has arrived.
    FirstPageSuffices,
    /// An acceptor promises although it has dropped blocks that the candidate lacks.
    ReportsPastTruncation,
    /// A mutant of phase two.
    Replication(replication::PlantedFault),
}
