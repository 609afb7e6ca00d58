//! The roster: the validators, engines and protocol version that operators want. The root group moves each group toward
//! it one epoch at a time, so a later change can always replace a plan that has not taken effect.

use super::open_budget::MAX_BYTES_PER_MINUTE;
use super::{EpochRecord, Member, ValidatorRecord};
use crate::model::rules::Rule;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::genesis::{GenesisValidator, MAX_FOLLOWERS, MAX_GROUPS};
use witan_types::{
    Action, EngineKind, Genesis, GenesisError, GroupId, NodeId, Recovery, ValidatorIndex, Wire,
};

/// The wanted state of the network.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Roster {
    /// The protocol version.
    pub protocol: u32,
    /// Whether only validators and listed followers may connect. It never changes.
    pub permissioned: bool,
    /// The validators, by ascending place.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub validators: Vec<Member>,
    /// The place of the next validator to be added.
    pub next_place: u16,
    /// The followers that a permissioned network admits.
    #[borsh(deserialize_with = "bounded::<MAX_FOLLOWERS, _, _>")]
    pub followers: Vec<NodeId>,
    /// The groups, in ascending order.
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    pub groups: Vec<GroupPlan>,
}

/// The wanted engine and members of one group.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct GroupPlan {
    /// The group.
    pub group: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// Its members, in ascending order. The root group has all validators.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub places: Vec<ValidatorIndex>,
}

impl Wire for Roster {
    const MAX_BYTES: usize = 32
        + MAX_VALIDATORS * (2 + ValidatorRecord::MAX_BYTES)
        + MAX_FOLLOWERS * 32
        + MAX_GROUPS * (9 + 2 * MAX_VALIDATORS);
}

/// Checks the name of a new validator. Genesis files are not held to this rule, because earlier ones may break it.
///
/// # Errors
/// The rule, as a sentence for users.
pub fn check_validator_name(name: &str) -> Result<(), &'static str> {
    if name.is_empty() || name.chars().any(char::is_control) {
        return Err("a validator's name must not be empty or contain control characters");
    }
    Ok(())
}

impl Roster {
    /// The roster that genesis describes.
    pub fn first(genesis: &Genesis) -> Roster {
        let member =
            |(place, it)| Member { place: ValidatorIndex(place), validator: ValidatorRecord::of(it) };
        let plan = |record: EpochRecord| GroupPlan {
            group: record.group,
            engine: record.engine,
            places: record.members.iter().map(|member| member.place).collect(),
        };
        Roster {
            protocol: genesis.protocol(),
            permissioned: genesis.permissioned,
            validators: (0..).zip(&genesis.validators).map(member).collect(),
            next_place: u16::try_from(genesis.validators.len()).unwrap_or(u16::MAX),
            followers: genesis.followers.clone(),
            groups: genesis.groups.iter().map(|it| plan(EpochRecord::of_genesis(genesis, it))).collect(),
        }
    }

    /// A group's plan, if the group exists.
    pub fn plan(&self, group: GroupId) -> Option<&GroupPlan> {
        self.groups.iter().find(|plan| plan.group == group)
    }

    /// The wanted members of a group, in committee order.
    pub fn members(&self, group: GroupId) -> impl Iterator<Item = &Member> {
        let places = self.plan(group).map_or(&[][..], |plan| &plan.places);
        self.validators.iter().filter(|member| places.binary_search(&member.place).is_ok())
    }

    /// Returns the roster after an action. Actions on signers, enrolments and slots leave it as it is.
    ///
    /// # Errors
    /// The rule that the action breaks, as a sentence for users.
    pub fn after(&self, action: &Action) -> Result<Roster, String> {
        let mut next = self.clone();
        match action {
            Action::Upgrade { protocol } if *protocol <= self.protocol => {
                return Err(format!("the network already runs protocol version {}", self.protocol));
            }
            Action::Upgrade { protocol } => next.protocol = *protocol,
            Action::AddValidator { validator, shards } => next.add(validator, shards)?,
            Action::RemoveValidator { place, .. } => {
                self.require(*place)?;
                next.retain(|kept| kept != *place);
            }
            Action::ReplaceValidator { place, validator } => {
                self.require(*place)?;
                next.seat(*place, validator)?;
            }
            Action::SetMembers { group: GroupId::ROOT, .. } => {
                return Err(
                    "the root group consists of all validators: add or remove a validator instead".into()
                );
            }
            Action::SetMembers { group, places } => next.set_members(*group, places.clone())?,
            Action::SetEngine { group, engine } => next.set_engine(*group, *engine)?,
            Action::Recover { recovery } => next.recover(recovery)?,
            Action::StartGeneration { recovery, .. } => next.start_generation(recovery)?,
            Action::SetSpares { group, limited, places } => self.check_spares(*group, *limited, places)?,
            Action::AllowFollower { node, allowed } => next.allow_follower(*node, *allowed)?,
            Action::AddShard { group, engine, places } => next.add_shard(*group, *engine, places)?,
            Action::SetOpenBudget { bytes_per_minute } if *bytes_per_minute > MAX_BYTES_PER_MINUTE => {
                return Err(format!("a budget is at most {MAX_BYTES_PER_MINUTE} bytes a minute"));
            }
            Action::RestrictSigners { .. }
            | Action::SetOpenBudget { .. }
            | Action::RepairChannels { .. }
            | Action::AllowSigners { .. }
            | Action::SetQuota { .. }
            | Action::AllowWriter { .. }
            | Action::OpenPrefix { .. }
            | Action::Enrol { .. }
            | Action::Suspect { .. }
            | Action::MoveSlots { .. }
            | Action::CancelMove { .. }
            | Action::DrainShard { .. }
            | Action::SetRebalancer { .. }
            | Action::Rebalance { .. } => {}
        }
        match next.groups.iter().find(|plan| plan.places.is_empty()) {
            Some(plan) => Err(format!("group {} would have no members", plan.group)),
            None => Ok(next),
        }
    }

    fn require(&self, place: ValidatorIndex) -> Result<&Member, String> {
        let found = self.validators.iter().find(|member| member.place == place);
        found.ok_or_else(|| format!("there is no validator with index {place}"))
    }

    fn plan_mut(&mut self, group: GroupId) -> Result<&mut GroupPlan, String> {
        let found = self.groups.iter_mut().find(|plan| plan.group == group);
        found.ok_or_else(|| format!("there is no group {group}"))
    }

    fn add(&mut self, validator: &GenesisValidator, shards: &[GroupId]) -> Result<(), String> {
        let place = ValidatorIndex(self.next_place);
        self.next_place = self.next_place.checked_add(1).ok_or("all validator indices have been used")?;
        if self.validators.len() >= MAX_VALIDATORS {
            return Err(format!("a network has at most {MAX_VALIDATORS} validators"));
        }
        self.seat(place, validator)?;
        for group in shards.iter().chain([&GroupId::ROOT]) {
            let places = &mut self.plan_mut(*group)?.places;
            if places.last() != Some(&place) {
                places.push(place);
            }
        }
        Ok(())
    }

    fn add_shard(
        &mut self,
        group: GroupId,
        engine: EngineKind,
        places: &[ValidatorIndex],
    ) -> Result<(), String> {
        if self.groups.last().is_some_and(|last| last.group >= group) {
            return Err(format!("the number {group} is taken"));
        } else if self.groups.len() >= MAX_GROUPS {
            return Err(format!("a network has at most {} shards", MAX_GROUPS - 1));
        }
        self.groups.push(GroupPlan { group, engine, places: Vec::new() });
        self.set_engine(group, engine)?;
        self.set_members(group, places.to_vec())
    }

    /// Puts a validator at a place, which may be new.
    fn seat(&mut self, place: ValidatorIndex, validator: &GenesisValidator) -> Result<(), String> {
        check_validator_name(&validator.name)?;
        if validator.key.is_of_small_order() {
            return Err("the validator key has small order, so anyone could forge its signatures".into());
        }
        let new = ValidatorRecord::of(validator);
        self.validators.retain(|member| member.place != place);
        for Member { validator: other, .. } in &self.validators {
            let shared = [
                ("name", other.name == new.name),
                ("key", other.key == new.key),
                ("node ID", other.node == new.node),
            ];
            if let Some((what, _)) = shared.into_iter().find(|(_, is_shared)| *is_shared) {
                return Err(format!(
                    "validator {} already has that {what}",
                    String::from_utf8_lossy(&other.name)
                ));
            }
        }
        self.validators.push(Member { place, validator: new });
        self.validators.sort_by_key(|member| member.place);
        Ok(())
    }

    fn retain(&mut self, keeps: impl Fn(ValidatorIndex) -> bool) {
        self.validators.retain(|member| keeps(member.place));
        self.groups.iter_mut().for_each(|plan| plan.places.retain(|place| keeps(*place)));
    }

    fn set_members(&mut self, group: GroupId, places: Vec<ValidatorIndex>) -> Result<(), String> {
        if !places.is_sorted_by(|one, next| one < next) {
            return Err("the members must be in ascending order, without duplicates".into());
        }
        places.iter().try_for_each(|place| self.require(*place).map(drop))?;
        self.plan_mut(group)?.places = places;
        Ok(())
    }

    fn set_engine(&mut self, group: GroupId, engine: EngineKind) -> Result<(), String> {
        if engine.faults().trusts_members() && !self.permissioned {
            return Err(format!("{engine} tolerates only crashes, so it requires a permissioned network"));
        }
        if engine.has_views() && group == GroupId::ROOT {
            return Err(GenesisError::RootEngine(engine).to_string());
        }
        self.plan_mut(group)?.engine = engine;
        Ok(())
    }

    /// Makes the survivors the group's members. For the root group this removes all other validators, and a shard
    /// that is left without members gets all survivors.
    fn recover(&mut self, Recovery { group, engine, members, .. }: &Recovery) -> Result<(), String> {
        let places: Vec<ValidatorIndex> = members.iter().map(|member| member.place).collect();
        self.set_members(*group, places.clone())?;
        self.set_engine(*group, *engine)?;
        // A survivor may still run with the identity from before a pending replacement.
        for survivor in members {
            if self.require(survivor.place)?.validator != ValidatorRecord::of(&survivor.validator) {
                self.seat(survivor.place, &survivor.validator)?;
            }
        }
        if *group == GroupId::ROOT {
            self.protocol = self.protocol.max(Rule::Epochs.since());
            self.retain(|place| places.contains(&place));
            let orphans = self.groups.iter_mut().filter(|plan| plan.places.is_empty());
            orphans.for_each(|plan| plan.places.clone_from(&places));
        }
        Ok(())
    }

    /// Checks an [`Action::SetSpares`]. Any engine will do, so that the limit can precede a swap to primary-backup.
    fn check_spares(&self, group: GroupId, limited: bool, places: &[ValidatorIndex]) -> Result<(), String> {
        let unknown = places.iter().find(|place| self.validators.iter().all(|it| it.place != **place));
        if group == GroupId::ROOT || self.plan(group).is_none() {
            Err(format!("there is no shard {group}"))
        } else if !limited && !places.is_empty() {
            Err("spares can be listed only if they are limited".into())
        } else if !places.is_sorted_by(|one, next| one < next) {
            Err("the spares must be in ascending order, without duplicates".into())
        } else {
            unknown.map_or(Ok(()), |place| Err(format!("there is no validator with index {place}")))
        }
    }

    /// Like [`Roster::recover`], but the root group's members need not be listed: they may have joined after the backup,
    /// or have been about to leave.
    fn start_generation(&mut self, recovery: &Recovery) -> Result<(), String> {
        if recovery.group == GroupId::ROOT {
            self.protocol = self.protocol.max(Rule::Generations.since());
            self.validators.clear();
            for member in &recovery.members {
                let next = member.place.0.checked_add(1).ok_or("all validator indices have been used")?;
                self.next_place = self.next_place.max(next);
                self.seat(member.place, &member.validator)?;
            }
        }
        self.recover(recovery)
    }

    fn allow_follower(&mut self, node: NodeId, allowed: bool) -> Result<(), String> {
        if !self.permissioned {
            return Err("this network is not permissioned, so it admits any follower".into());
        }
        self.followers.retain(|listed| *listed != node);
        self.followers.extend(allowed.then_some(node));
        match self.followers.len() {
            0..=MAX_FOLLOWERS => Ok(()),
            _ => Err(format!("a network lists at most {MAX_FOLLOWERS} followers")),
        }
    }
}
