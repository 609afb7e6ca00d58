//! The checkers of one group's chain, across all nodes.

use super::{Agreement, Durability, EpochChecker, Fairness, Liveness, Seals};
use crate::scenario::Scenario;
use witan_types::{Genesis, GroupId};

/// Per-group checker state.
#[derive(Debug)]
pub(crate) struct GroupCheckers {
    pub(crate) agreement: Agreement,
    pub(crate) seals: Seals,
    pub(crate) durability: Durability,
    pub(crate) epochs: EpochChecker,
    pub(crate) fairness: Fairness,
    /// Set once all faults have healed.
    pub(crate) liveness: Option<Liveness>,
    /// The highest round, view or term of an honest node.
    pub(crate) views: u64,
}

impl GroupCheckers {
    pub(crate) fn new(scenario: &Scenario, genesis: &Genesis, group: GroupId) -> GroupCheckers {
        GroupCheckers {
            agreement: Agreement::default(),
            seals: Seals::new(genesis, group, scenario.scheme),
            durability: Durability::default(),
            epochs: EpochChecker::default(),
            fairness: Fairness::default(),
            liveness: None,
            views: 0,
        }
    }
}
