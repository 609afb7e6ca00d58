//! The default scenario, and the methods that vary it.

use super::plan::Plan;
use super::{Attacks, Disks, Epochs, Relays, Scenario, Signatures};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::genesis::MAX_GROUPS;
use witan_types::{EngineKind, GroupId};

impl Scenario {
    /// Creates the default scenario for a seed, with `nodes` validators and one follower. Most seeds use stand-in
    /// signatures; a fixed fraction uses real ones.
    ///
    /// The builders combine in any order. Of two that give one setting different values, such as the shard count or the
    /// plan, the later one wins.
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
        Scenario { shards, ..self }.seated()
    }

    /// Enables the root group, whose operators change the parameters.
    #[must_use]
    pub fn rooted(self) -> Scenario {
        Scenario { root: true, ..self }
    }

    /// Enables epoch changes, with the root group and two spare nodes.
    #[must_use]
    pub fn with_epochs(self) -> Scenario {
        self.changing(Epochs::Changing)
    }

    /// Enables slot moves beside epoch changes, with at least two shards.
    #[must_use]
    pub fn with_moves(self) -> Scenario {
        self.changing(Epochs::Moving).across_shards()
    }

    /// Enables slot moves, and adding and retiring shards.
    #[must_use]
    pub fn with_resharding(self) -> Scenario {
        self.changing(Epochs::Resharding).across_shards()
    }

    /// Enables disasters and recoveries, beside epoch changes and slot moves.
    #[must_use]
    pub fn with_recoveries(self) -> Scenario {
        self.changing(Epochs::Recovering)
    }

    /// Adds strict reads and consistent scans.
    #[must_use]
    pub fn with_reads(self) -> Scenario {
        self.layered(Plan::Reads)
    }

    /// Adds contracts, with epoch changes and at least two shards.
    #[must_use]
    pub fn with_contracts(self) -> Scenario {
        self.across_shards().layered(Plan::Contracts)
    }

    /// Mixes three-phase commit into the load, with epoch changes and at least two shards.
    #[must_use]
    pub fn with_three_phase(self) -> Scenario {
        self.across_shards().layered(Plan::ThreePhase)
    }

    /// Gives every node a remote signer.
    #[must_use]
    pub fn with_signers(self) -> Scenario {
        self.layered(Plan::Signers)
    }

    /// Creates one shard per member list. Each list contains ascending validator indexes.
    #[must_use]
    pub fn among(self, members: &[&[u16]]) -> Scenario {
        let members: BTreeMap<GroupId, Vec<u16>> =
            (1..).map(GroupId).zip(members.iter().map(|places| places.to_vec())).collect();
        Scenario { shards: u32::try_from(members.len()).unwrap_or(u32::MAX), members, ..self }.seated()
    }

    /// Assigns these engines to the shards, round-robin. The shard count may still change, so [`Scenario::engines`] gets
    /// an entry for every group ID up to [`MAX_GROUPS`].
    #[must_use]
    pub fn mixed(self, engines: &[EngineKind]) -> Scenario {
        let engines = (1..).map(GroupId).take(MAX_GROUPS).zip(engines.iter().copied().cycle()).collect();
        Scenario { engines, ..self }
    }

    /// Sets the fault plan. Whatever the `with_` methods have enabled stays enabled.
    #[must_use]
    pub fn planned(self, plan: Plan) -> Scenario {
        Scenario { plan: plan.with_layers_of(&self.plan), ..self }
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

    /// Adds one of the plans that wrap another.
    pub(super) fn layered(self, layer: impl FnOnce(Box<Plan>) -> Plan) -> Scenario {
        let plan = layer(Box::new(self.inner_plan().clone()));
        self.planned(plan)
    }

    /// Enables these epoch changes, unless the current ones take precedence.
    fn changing(self, epochs: Epochs) -> Scenario {
        let epochs = self.epochs().filter(|it| it.precedence() > epochs.precedence()).unwrap_or(epochs);
        let followers = if self.is_foretold() { 0 } else { 2 };
        Scenario { root: true, followers, ..self.layered(|plan| Plan::Epochs(epochs, plan)) }
    }

    /// Ensures epoch changes and at least two shards.
    fn across_shards(self) -> Scenario {
        let scenario = if self.has_epochs() { self } else { self.with_epochs() };
        if scenario.shards < 2 { scenario.sharded(2) } else { scenario }
    }

    /// Adds the root group and epochs if a shard needs a view service.
    pub(crate) fn with_view_service(self) -> Scenario {
        if self.has_epochs() || !self.groups().any(|group| self.engine_of(group).has_views()) {
            return self;
        }
        Scenario { plan: Plan::Epochs(Epochs::Failover, Box::new(self.plan.clone())), root: true, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Costs, Hardware, Offered, Prospect};
    use std::time::Duration;

    /// A scenario has one plan, so these exclude each other.
    const PLANS: [fn(Scenario) -> Scenario; 4] = [
        |it| it.planned(Plan::Pruning(None)),
        |it| it.planned(Plan::Prospect(prospect(Some(2)))),
        |it| it.foretold(prospect(None)),
        |it| it.foretold(prospect(Some(2))),
    ];
    const BUILDERS: [fn(Scenario) -> Scenario; 15] = [
        |it| it.sharded(3),
        |it| it.among(&[&[0], &[1, 2], &[1, 3]]),
        |it| it.with(EngineKind::Pbft),
        |it| it.mixed(&EngineKind::ALL),
        |it| it.under(Attacks::Drawn),
        |it| it.signed(Signatures::StandIn),
        Scenario::rooted,
        Scenario::with_epochs,
        Scenario::with_moves,
        Scenario::with_resharding,
        Scenario::with_recoveries,
        Scenario::with_reads,
        Scenario::with_contracts,
        Scenario::with_three_phase,
        Scenario::with_signers,
    ];

    fn prospect(members: Option<u16>) -> Prospect {
        let costs = Costs { transaction: 1, message: 1 };
        let hardware = Hardware { machines: 1, cores: 1, regions: 1, costs };
        Prospect { hardware, members, offered: Offered::OneByOne, lasts: Duration::ZERO }
    }

    /// Any two builders commute, after any third one and after all the others.
    #[test]
    fn builders_combine_in_any_order() {
        for plan in PLANS {
            let all = [BUILDERS.as_slice(), &[plan]].concat();
            for (a, b) in (0..all.len()).flat_map(|a| (0..a).map(move |b| (a, b))) {
                let others = (0..all.len()).filter(|at| ![a, b].contains(at));
                for before in others.clone().map(|at| vec![at]).chain([Vec::new(), others.collect()]) {
                    let start = before
                        .iter()
                        .fold(Scenario::of(1, 4).signed(Signatures::Real), |it, at| all[*at](it));
                    let (one, other) = (all[a](all[b](start.clone())), all[b](all[a](start)));
                    assert_eq!(format!("{one:?}"), format!("{other:?}"), "{a} and {b} after {before:?}");
                }
            }
        }
    }

    #[test]
    fn mixed_engines_apply_to_the_shards_of_genesis_only() {
        let mixed = Scenario::of(1, 4).mixed(&[EngineKind::Raft, EngineKind::Pbft]).sharded(3);
        assert_eq!(mixed.check(), Ok(()));
        assert!(mixed.other_engines().into_values().eq([
            EngineKind::Raft,
            EngineKind::Pbft,
            EngineKind::Raft
        ]));
        assert_eq!(mixed.engine_of(GroupId(4)), mixed.engine);
    }

    #[test]
    fn layers_nest_as_the_plans_document() {
        let scenario = Scenario::of(1, 4).with_signers().with_three_phase().with_reads().with_moves();
        assert_eq!(format!("{:?}", scenario.plan), "Epochs(Moving, Reads(ThreePhase(Signers(Drawn))))");
    }
}
