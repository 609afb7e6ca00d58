//! The checkers of one group's chain, across all nodes.

use super::check::{Agreement, Durability, Fairness, Liveness, Seals};
use super::scenario::Scenario;
use witan_types::{Genesis, GroupId};

/// Per-group checker state.
#[derive(Debug)]
pub(super) struct Chain {
    pub(super) agreement: Agreement,
    pub(super) seals: Seals,
    pub(super) durability: Durability,
    pub(super) fairness: Fairness,
    /// Set once all faults have healed.
    pub(super) liveness: Option<Liveness>,
    /// The highest round, view or term of an honest node.
    pub(super) views: u64,
}

impl Chain {
    pub(super) fn new(scenario: &Scenario, genesis: &Genesis, group: GroupId) -> Chain {
        Chain {
            agreement: Agreement::default(),
            seals: Seals::new(genesis, group, scenario.scheme),
            durability: Durability::default(),
            fairness: Fairness::default(),
            liveness: None,
            views: 0,
        }
    }
}
