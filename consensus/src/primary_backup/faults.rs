//! Mutants of primary-backup, which prove that the tests detect such bugs.

use crate::replication;

/// A deliberate bug that only tests can enable. Each forks the chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A member removes suspected peers from the view itself, without waiting for the view service (the root group).
    SkipsViewService,
    /// A restarted primary leads under its previous ballot.
    ReusesAttempt,
    /// A member that has lost decided blocks goes on as if it held them.
    IgnoresLostBlocks,
    /// A mutant of replication.
    Replication(replication::PlantedFault),
}
