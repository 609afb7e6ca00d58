//! The reports of a small network, for tests to modify.

use crate::{GroupReport, ReplicaReport, Report, Request, Shape, Standing, ValidatorReport};
use witan_ledger::configuration::{GroupPlan, Roster};
use witan_ledger::directory::Validator;
use witan_ledger::{Member, ValidatorRecord};
use witan_types::genesis::GenesisValidator;
use witan_types::{
    Action, BlockId, EngineKind, Epoch, GroupId, Hash, LogId, NEWEST_PROTOCOL, NodeId, SecretKey,
    ValidatorIndex, generation,
};

pub(crate) const ROOT: GroupId = GroupId::ROOT;
pub(crate) const ONE: GroupId = GroupId(1);
pub(crate) const TWO: GroupId = GroupId(2);
/// The current time, as a generation.
pub(crate) const NOW: u32 = 200_000_000;

pub(crate) fn identity(number: u8) -> GenesisValidator {
    let key = SecretKey::from_seed([number; 32]).public();
    GenesisValidator { name: format!("n{number}"), key, node: NodeId(Hash([number; 32])) }
}

pub(crate) fn replace(place: u16, validator: GenesisValidator) -> Action {
    Action::ReplaceValidator { place: ValidatorIndex(place), validator }
}

/// Gives a validator the validator key of `identity(9)`.
pub(crate) fn rotate_key(number: u8) -> Action {
    replace(number.into(), GenesisValidator { key: identity(9).key, ..identity(number) })
}

pub(crate) fn set_members(group: GroupId, places: &[u16]) -> Action {
    Action::SetMembers { group, places: places.iter().copied().map(ValidatorIndex).collect() }
}

pub(crate) fn request() -> Request {
    Request { now_ms: generation::start_ms(NOW), ..Request::default() }
}

fn healthy(group: GroupId, engine: EngineKind, members: &[String], node: u8) -> GroupReport {
    let replica = ReplicaReport {
        epoch: Epoch(2),
        engine,
        abandoned: false,
        failover_frozen: false,
        signer_fault: None,
        highest_generation: 0,
        highest_epoch: Epoch(2),
        standing: Standing::Voting,
        log: Some(LogId(Hash([node; 32]))),
        voters: members.to_vec(),
        has_quorum: true,
        is_current: true,
        height: 10,
        sealed_height: 10,
        sealed_block_id: BlockId::default(),
        sealed_epoch: Some(Epoch(2)),
        unsealed_transactions: 0,
        channels: Vec::new(),
    };
    GroupReport {
        group,
        epoch: Epoch(2),
        engine,
        protocol: NEWEST_PROTOCOL,
        members: members.to_vec(),
        starting: false,
        awaited: Vec::new(),
        generation: 0,
        min_generation: 1,
        recovered_at: None,
        replica: Some(replica),
    }
}

/// The reports of the running nodes.
#[derive(Clone)]
pub(crate) struct Network(pub(crate) Vec<Report>);

impl Network {
    /// Validators that all vote in the root group and two shards, each in epoch 2 at height 10.
    pub(crate) fn new(count: u8, engine: EngineKind) -> Network {
        let groups = [ROOT, ONE, TWO];
        let member = |it: u8| Member {
            place: ValidatorIndex(it.into()),
            validator: ValidatorRecord::of(&identity(it)),
        };
        let plan =
            |group| GroupPlan { group, engine, places: (0..count).map(|it| member(it).place).collect() };
        let roster = Roster {
            protocol: NEWEST_PROTOCOL,
            permissioned: true,
            validators: (0..count).map(member).collect(),
            next_place: count.into(),
            followers: Vec::new(),
            groups: groups.map(plan).into(),
        };
        let entry = |member: &Member| ValidatorReport {
            validator: member.into(),
            groups: groups.into(),
            connected: true,
            votes: true,
            supported_protocol: Some(NEWEST_PROTOCOL),
        };
        let names: Vec<String> = (0..count).map(|it| identity(it).name).collect();
        let report = |number: u8| Report {
            name: identity(number).name,
            node: identity(number).node,
            keys: Some(vec![identity(number).key]),
            now_ms: Some(request().now_ms),
            root_recoveries: Some(Vec::new()),
            version: 2,
            roster: roster.clone(),
            validators: roster.validators.iter().map(entry).collect(),
            groups: groups.map(|group| healthy(group, engine, &names, number)).into(),
        };
        Network((0..count).map(report).collect())
    }

    pub(crate) fn four() -> Network {
        Network::new(4, EngineKind::HotStuff)
    }

    pub(crate) fn without(mut self, name: &str) -> Network {
        self.0.retain(|report| report.name != name);
        for entry in
            self.0.iter_mut().flat_map(|it| &mut it.validators).filter(|it| it.validator.name == name)
        {
            (entry.connected, entry.votes) = (false, false);
        }
        for latest in self.0.iter_mut().flat_map(|report| &mut report.groups) {
            let replica = latest.replica.as_mut().unwrap();
            replica.voters.retain(|voter| voter != name);
            replica.has_quorum =
                replica.voters.len() >= Shape::new(latest.engine, latest.members.clone()).founders();
        }
        self
    }

    /// Every member has lost its log of these groups.
    pub(crate) fn losing(mut self, groups: &[GroupId]) -> Network {
        for group in groups {
            self.replicas(*group)
                .for_each(|it| (it.standing, it.voters, it.has_quorum) = (Standing::Lost, vec![], false));
        }
        self
    }

    pub(crate) fn at_protocol(mut self, protocol: u32) -> Network {
        for report in &mut self.0 {
            report.roster.protocol = protocol;
            report.groups.iter_mut().for_each(|latest| latest.protocol = protocol);
        }
        self
    }

    /// The roster has taken an action, whose joiners have not started.
    pub(crate) fn pending(mut self, action: &Action) -> Network {
        for report in &mut self.0 {
            report.roster = report.roster.after(action).unwrap();
            for validator in report.roster.validators.iter().map(Validator::from) {
                if report.validators.iter().all(|known| known.validator != validator) {
                    report.groups.iter_mut().for_each(|latest| latest.awaited.push(validator.name.clone()));
                    let entry = ValidatorReport {
                        validator,
                        groups: vec![],
                        connected: false,
                        votes: false,
                        supported_protocol: None,
                    };
                    report.validators.insert(0, entry);
                }
            }
        }
        self
    }

    pub(crate) fn latest(&mut self, group: GroupId) -> impl Iterator<Item = &mut GroupReport> {
        self.0.iter_mut().flat_map(|report| &mut report.groups).filter(move |latest| latest.group == group)
    }

    pub(crate) fn replicas(&mut self, group: GroupId) -> impl Iterator<Item = &mut ReplicaReport> {
        self.latest(group).filter_map(|latest| latest.replica.as_mut())
    }

    pub(crate) fn replica(&mut self, node: usize, group: GroupId) -> &mut ReplicaReport {
        self.replicas(group).nth(node).unwrap()
    }
}
