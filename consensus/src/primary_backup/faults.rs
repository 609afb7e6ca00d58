//! Deliberate bugs in the primary-backup engine. Tests enable them to prove that the test suite detects such bugs.

use crate::replication;

/// A deliberate bug that only tests can enable. Each of these bugs can fork the chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A member removes suspected peers from the view itself, without waiting for the view service (the root group).
    SkipsViewService,
    /// A restarted primary leads under its previous ballot.
    ReusesAttempt,
    /// A member that has lost decided blocks keeps participating as if it still had those blocks.
    IgnoresLostBlocks,
    /// A deliberate bug in the `replication` module.
    Replication(replication::PlantedFault),
}
