//! The default scenario, and the methods that vary it.

use super::plan::Plan;
use super::{Attacks, Disks, Epochs, Relays, Scenario, Signatures};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::{EngineKind, GroupId};

impl Scenario {
    /// Creates the default scenario for a seed, with `nodes` validators and one follower. Most seeds use stand-in
    /// signatures; a fixed fraction uses real ones.
    pub fn of(seed: u64, nodes: usize) -> Scenario {
        Scenario {
            seed,
            nodes,
            followers: 1,
            shards: 1,
            root: false,
            members: BTreeMap::new(),
            engine: EngineKind::HotStuff,
            engines: BTreeMap::new(),
            scheme: Signatures::Mixed.of(seed),
            attacks: Attacks::None,
            disks: Disks::Honest,
            relays: Relays::Patient,
            plan: Plan::Drawn,
            #[cfg(feature = "planted-faults")]
            rule_fault: None,
            #[cfg(feature = "planted-faults")]
            ledger_fault: None,
            #[cfg(feature = "planted-faults")]
            replica_fault: None,
            unchecked: BTreeSet::new(),
        }
    }

    /// Sets the default engine.
    #[must_use]
    pub fn with(self, engine: EngineKind) -> Scenario {
        Scenario { engine, ..self }
    }

    /// Sets the number of shards.
    #[must_use]
    pub fn sharded(self, shards: u32) -> Scenario {
        Scenario { shards, ..self }
    }

    /// Enables the root group, whose operators change the parameters.
    #[must_use]
    pub fn rooted(self) -> Scenario {
        Scenario { root: true, ..self }
    }

    /// Enables epoch changes, with the root group and two spare nodes.
    #[must_use]
    pub fn with_epochs(self) -> Scenario {
        let plan = Plan::Epochs(Epochs::Changing, Box::new(self.inner_plan().clone()));
        Scenario { plan, root: true, followers: 2, ..self }
    }

    /// Enables slot moves beside epoch changes, with at least two shards.
    #[must_use]
    pub fn with_moves(self) -> Scenario {
        let plan = Plan::Epochs(Epochs::Moving, Box::new(self.inner_plan().clone()));
        Scenario { plan, shards: self.shards.max(2), ..self.with_epochs() }
    }

    /// Enables slot moves, and adding and retiring shards.
    #[must_use]
    pub fn with_resharding(self) -> Scenario {
        Scenario {
            plan: Plan::Epochs(Epochs::Resharding, Box::new(self.inner_plan().clone())),
            ..self.with_moves()
        }
    }

    /// Enables disasters and recoveries, beside epoch changes and slot moves.
    #[must_use]
    pub fn with_recoveries(self) -> Scenario {
        Scenario {
            plan: Plan::Epochs(Epochs::Recovering, Box::new(self.inner_plan().clone())),
            ..self.with_epochs()
        }
    }

    /// Adds strict reads and consistent scans. Call it after the methods that change the plan.
    #[must_use]
    pub fn with_reads(self) -> Scenario {
        let plan = Plan::Reads(Box::new(self.inner_plan().clone()));
        self.planned(plan)
    }

    /// Adds contracts, with epoch changes and at least two shards. Call it after the methods that change the plan.
    #[must_use]
    pub fn with_contracts(self) -> Scenario {
        let scenario = if self.has_epochs() { self } else { self.with_epochs() };
        let plan = Plan::Contracts(Box::new(scenario.inner_plan().clone()));
        Scenario { shards: scenario.shards.max(2), ..scenario.planned(plan) }
    }

    /// Mixes three-phase commit into the load, with epoch changes and at least two shards. Call it last.
    #[must_use]
    pub fn with_three_phase(self) -> Scenario {
        let plan = self.plan.clone();
        let scenario = if self.has_epochs() { self } else { self.with_epochs().planned(plan) };
        let plan = scenario.plan.clone().wrap_innermost(Plan::ThreePhase);
        Scenario { shards: scenario.shards.max(2), plan, ..scenario }
    }

    /// Gives every node a remote signer. Call it after all methods that change the plan.
    #[must_use]
    pub fn with_signers(self) -> Scenario {
        Scenario { plan: self.plan.clone().wrap_innermost(Plan::Signers), ..self }
    }

    /// Creates one shard per member list. Each list contains ascending validator indexes.
    #[must_use]
    pub fn among(self, members: &[&[u16]]) -> Scenario {
        let members: BTreeMap<GroupId, Vec<u16>> =
            (1..).map(GroupId).zip(members.iter().map(|places| places.to_vec())).collect();
        Scenario { shards: u32::try_from(members.len()).unwrap_or(u32::MAX), members, ..self }
    }

    /// Assigns these engines to the current shards, round-robin.
    #[must_use]
    pub fn mixed(self, engines: &[EngineKind]) -> Scenario {
        let engines = self.groups().zip(engines.iter().copied().cycle()).collect();
        Scenario { engines, ..self }
    }

    /// Sets the fault plan. Epoch changes stay enabled.
    #[must_use]
    pub fn planned(self, plan: Plan) -> Scenario {
        match self.epochs().filter(|_| !matches!(plan, Plan::Epochs(..))) {
            Some(epochs) => Scenario { plan: Plan::Epochs(epochs, Box::new(plan)), ..self },
            None => Scenario { plan, ..self },
        }
    }

    /// Sets the Byzantine behaviour.
    #[must_use]
    pub fn under(self, attacks: Attacks) -> Scenario {
        Scenario { attacks, ..self }
    }

    /// Sets the signature scheme.
    #[must_use]
    pub fn signed(self, signatures: Signatures) -> Scenario {
        Scenario { scheme: signatures.of(self.seed), ..self }
    }

    /// Adds the root group and epochs if a shard needs a view service.
    pub(crate) fn with_view_service(self) -> Scenario {
        if self.has_epochs() || !self.groups().any(|group| self.engine_of(group).has_views()) {
            return self;
        }
        Scenario { plan: Plan::Epochs(Epochs::Failover, Box::new(self.plan.clone())), root: true, ..self }
    }
}
