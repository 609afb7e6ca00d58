//! The quorum guard: the effect of an action on each group, and the checks that keep it from stalling or weakening one.

use crate::{Refusal, Report, Standing, ValidatorReport};
use serde::Serialize;
use std::fmt;
use witan_ledger::configuration::{GroupPlan, Roster};
use witan_ledger::directory::Validator;
use witan_types::action::REPAIRS_PROTOCOL;
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, Committee, EngineKind, FIRST_PROTOCOL, GroupId, PublicKey, ValidatorIndex};

/// The effect of an action that has passed the guard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Review {
    /// The roster afterwards.
    pub roster: Roster,
    /// The groups whose engine or members change.
    pub groups: Vec<GroupChange>,
    /// Warnings for the operators.
    pub notes: Vec<String>,
    /// The groups that halt until a member restarts with its new node key.
    pub pauses: Vec<GroupId>,
}

/// A change of one group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct GroupChange {
    /// The group.
    pub group: GroupId,
    /// What the roster wants now.
    pub before: Shape,
    /// What it wants afterwards.
    pub after: Shape,
}

/// A group's engine and members.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Shape {
    /// The engine.
    pub engine: EngineKind,
    /// The members' names.
    pub members: Vec<String>,
    /// The number of members that seal a block.
    pub quorum: usize,
    /// The number of faulty members that it survives.
    pub tolerates: usize,
}

impl Shape {
    pub(crate) fn new(engine: EngineKind, members: Vec<String>) -> Shape {
        // The thresholds depend only on the number of keys.
        let committee = Committee::new(vec![PublicKey([0; 32]); members.len()], engine.faults());
        Shape { engine, members, quorum: committee.quorum(), tolerates: committee.max_faulty() }
    }

    fn of(roster: &Roster, group: GroupId, engine: EngineKind) -> Shape {
        Shape::new(engine, roster.members(group).map(|member| Validator::from(member).name).collect())
    }

    /// The number of members that must run to start the group. Primary-backup starts with all of them.
    pub(crate) fn founders(&self) -> usize {
        if self.engine.has_views() { self.members.len() } else { self.quorum }
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults = if self.engine.faults().trusts_members() { "crashed" } else { "Byzantine" };
        write!(out, "{} on {}; tolerates {} {faults}", self.engine, self.members.join(" "), self.tolerates)
    }
}

/// Checks an action against the report with the newest configuration. `others` add what is known of the shards' members.
/// `force` accepts a lower fault tolerance, and a pause while a validator restarts with new keys.
///
/// # Errors
/// If the action is invalid or unsafe.
pub fn review(
    reference: &Report,
    others: &[Report],
    action: &Action,
    force: bool,
) -> Result<Review, Refusal> {
    let before = &reference.roster;
    let roster = match *action {
        Action::Upgrade { protocol } if protocol == before.protocol => before.clone(),
        _ => before.after(action).map_err(Refusal::Invalid)?,
    };
    let change = |(old, new): (&GroupPlan, &GroupPlan)| {
        let group = old.group;
        let is_same = old.engine == new.engine && before.members(group).eq(roster.members(group));
        let (before, after) = (Shape::of(before, group, old.engine), Shape::of(&roster, group, new.engine));
        (!is_same).then_some(GroupChange { group, before, after })
    };
    let groups: Vec<GroupChange> = before.groups.iter().zip(&roster.groups).filter_map(change).collect();
    let mut guard = Guard { reference, others, roster, force, notes: Vec::new(), pauses: Vec::new() };
    match *action {
        Action::Upgrade { protocol } if protocol != before.protocol => guard.check_support(protocol)?,
        Action::AddShard { group, engine, .. } => guard.check_new_shard(group, engine)?,
        Action::ReplaceValidator { place, ref validator } => {
            groups.iter().try_for_each(|change| guard.check_group(change))?;
            guard.check_handover(place, validator)?;
        }
        Action::RemoveValidator { place, .. } => {
            guard.check_views(place)?;
            groups.iter().try_for_each(|change| guard.check_group(change))?;
        }
        Action::MoveSlots { .. } | Action::DrainShard { .. } => {
            before
                .groups
                .iter()
                .for_each(|it| guard.note_stalled(it.group, "no move that needs it finishes"));
        }
        // A recovery seats only nodes that have reported.
        _ if action.recovery().is_some() => {}
        _ => groups.iter().try_for_each(|change| guard.check_group(change))?,
    }
    guard.note_followers();
    Ok(Review { roster: guard.roster, groups, notes: guard.notes, pauses: guard.pauses })
}

/// The action that cancels a validator's pending key rotation or replacement. `name` is its old or its new name.
///
/// # Errors
/// If the root group already runs with the new identity.
pub fn cancel_replacement(reference: &Report, name: &str) -> Result<Action, Refusal> {
    let named = reference.validators.iter().find(|it| it.validator.name == name);
    let place =
        named.ok_or_else(|| Refusal::Invalid(format!("there is no validator {name:?}")))?.validator.place;
    let has_successor = reference.roster.validators.iter().any(|member| member.place == place);
    let seated = reference.validators.iter().filter(|it| it.groups.contains(&GroupId::ROOT));
    let old = seated.map(|it| &it.validator).find(|it| it.place == place);
    let Some(old) = old.filter(|old| has_successor && !reference.is_planned(old)) else {
        return Err(Refusal::Invalid(format!("{name} has no pending key rotation or replacement")));
    };
    let validator = GenesisValidator { name: old.name.clone(), key: old.key, node: old.node };
    Ok(Action::ReplaceValidator { place, validator })
}

/// What a member would do in a group's next epoch.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outlook {
    Votes,
    /// It takes its seat only once it runs and has enrolled.
    Joins,
    /// Its seat passes to a new node ID without an enrolment, so it stops voting until it restarts.
    Restarts,
    Down,
}

struct Guard<'a> {
    reference: &'a Report,
    others: &'a [Report],
    /// The roster after the action.
    roster: Roster,
    force: bool,
    notes: Vec<String>,
    pauses: Vec<GroupId>,
}

impl Guard<'_> {
    /// Warns of node keys that lose their seat but not their access.
    fn note_followers(&mut self) {
        for Validator { name, node, .. } in self.reference.roster.validators.iter().map(Validator::from) {
            let stays = self.roster.validators.iter().any(|member| member.validator.node == node);
            if !stays && self.roster.followers.contains(&node) {
                self.notes.push(format!(
                    "The node of {name} keeps its access as a follower. `witan chain followers revoke {node}` ends it."
                ));
            }
        }
    }

    fn check_support(&mut self, protocol: u32) -> Result<(), Refusal> {
        let names = |is_meant: &dyn Fn(&ValidatorReport) -> bool| {
            let meant = self.reference.validators.iter().filter(|entry| is_meant(entry));
            meant.map(|entry| entry.validator.name.as_str()).collect::<Vec<_>>().join(", ")
        };
        let nodes = names(&|it| it.connected && it.supported_protocol.unwrap_or(FIRST_PROTOCOL) < protocol);
        if !nodes.is_empty() {
            return Err(Refusal::Unsupported { protocol, nodes });
        }
        let unknown = names(&|it| !it.connected);
        if !unknown.is_empty() {
            self.notes.push(format!("Not connected, so their release is unknown: {unknown}."));
        }
        self.notes.push(format!(
            "Nodes and verifiers need a release that supports version {protocol} from then on. There is no way back."
        ));
        Ok(())
    }

    fn check_new_shard(&mut self, group: GroupId, engine: EngineKind) -> Result<(), Refusal> {
        let shape = Shape::of(&self.roster, group, engine);
        let members = self.roster.members(group).map(Validator::from);
        let down = members.filter(|member| self.outlook(GroupId::ROOT, member) != Outlook::Votes);
        let down: Vec<String> = down.map(|member| member.name).collect();
        let (needed, live) = (shape.founders(), shape.members.len() - down.len());
        if live < needed {
            return Err(Refusal::NoQuorum { group, needed, live, down: down.join(", ") });
        }
        self.notes.push(format!("It runs {shape}."));
        let is_recovered = self.reference.root_recoveries.as_ref().is_some_and(|it| !it.is_empty());
        if is_recovered && self.roster.protocol < REPAIRS_PROTOCOL {
            self.notes.push(format!(
                "If a recovery dropped an earlier shard {group}, its proofs become valid again, and remote signers refuse \
                 the new one. Protocol version {REPAIRS_PROTOCOL} prevents that: run `witan chain upgrade` first."
            ));
        }
        Ok(())
    }

    fn check_group(
        &mut self,
        &GroupChange { group, ref before, ref after }: &GroupChange,
    ) -> Result<(), Refusal> {
        let planned: Vec<Validator> = self.roster.members(group).map(Validator::from).collect();
        self.check_quorum(group, after.engine, &planned)?;
        // A new engine does not wait for joiners: it starts on the seated members.
        if after.engine != before.engine
            && !before.engine.has_views()
            && planned.iter().any(|member| self.outlook(group, member) == Outlook::Joins)
        {
            let seated: Vec<Validator> = self.seated(group).map(|it| it.validator.clone()).collect();
            self.check_quorum(group, after.engine, &seated)?;
        }
        if after.engine.faults().trusts_members() && !before.engine.faults().trusts_members() {
            self.notes
                .push(format!("One Byzantine member could then corrupt group {group} and forge its proofs."));
        }
        let from = before.tolerates.min(self.tolerance_without_joiners(group, before.engine));
        if after.engine == before.engine && after.tolerates < from && !self.force {
            return Err(Refusal::LowersTolerance { group, from, to: after.tolerates });
        }
        self.note_stalled(group, "it keeps its engine and members, and they keep their access,");
        Ok(())
    }

    /// A joiner adds no tolerance before it is seated, so cancelling it takes none away.
    fn tolerance_without_joiners(&self, group: GroupId, engine: EngineKind) -> usize {
        let members = if engine.has_views() {
            // A member that a view has removed is expected back.
            let planned = self.reference.roster.members(group).map(Validator::from);
            let is_validator =
                |it: &Validator| self.seated(GroupId::ROOT).any(|seat| seat.validator.place == it.place);
            planned.filter(is_validator).map(|it| it.name).collect()
        } else {
            self.seated(group).map(|it| it.validator.name.clone()).collect()
        };
        Shape::new(engine, members).tolerates
    }

    /// Checks the time in which a group's running epoch still lists a node key that its validator gives up. A process has
    /// only one node key, and the members change only once every joiner has enrolled.
    fn check_handover(&self, place: ValidatorIndex, new: &GenesisValidator) -> Result<(), Refusal> {
        let old = self.reference.roster.validators.iter().map(Validator::from).find(|it| it.place == place);
        let Some(old) =
            old.filter(|old| old.node != new.node && (old.key == new.key || old.name == new.name))
        else {
            return Ok(());
        };
        for latest in &self.reference.groups {
            let group = latest.group;
            let seat = self.seated(group).find(|it| it.validator.place == place);
            if !seat.is_some_and(|seat| seat.validator.node != new.node && self.votes(group, seat)) {
                continue;
            }
            let is_needed = self.spare_votes(group) == Some(0);
            if old.key != new.key {
                if is_needed && !self.force {
                    return Err(Refusal::BothKeys { group, name: old.name });
                }
            } else if is_needed || !latest.engine.has_views() {
                let mut planned = self.roster.members(group).map(Validator::from);
                if let Some(joiner) = planned.find(|it| self.outlook(group, it) == Outlook::Joins) {
                    return Err(Refusal::AwaitsJoiner { group, name: old.name, joiner: joiner.name });
                }
            }
        }
        Ok(())
    }

    /// A removed validator leaves a primary-backup shard to the rest of its view, without waiting for a joiner. The roster
    /// does not show that for a stand-in.
    fn check_views(&self, place: ValidatorIndex) -> Result<(), Refusal> {
        for group in self.reference.groups.iter().filter(|it| it.engine.has_views()).map(|it| it.group) {
            let (leavers, rest): (Vec<_>, Vec<_>) =
                self.seated(group).partition(|it| it.validator.place == place);
            let any_votes = |seats: &[&ValidatorReport]| seats.iter().any(|seat| self.votes(group, seat));
            if any_votes(&leavers) && !rest.is_empty() && !any_votes(&rest) {
                let down: Vec<&str> = rest.iter().map(|it| it.validator.name.as_str()).collect();
                return Err(Refusal::NoQuorum { group, needed: 1, live: 0, down: down.join(", ") });
            }
        }
        Ok(())
    }

    /// Warns of a group without a quorum. That is no refusal, because a change may prepare the group's recovery.
    fn note_stalled(&mut self, group: GroupId, effect: &str) {
        if self.spare_votes(group).is_none() || self.needs_recovery(group) {
            self.notes.push(format!(
                "Group {group} has no quorum, so {effect} until it runs again or is recovered."
            ));
        }
    }

    /// The number of votes that a group's latest epoch has beyond its quorum, or `None` if it has no quorum.
    fn spare_votes(&self, group: GroupId) -> Option<usize> {
        let latest = self.reference.group(group)?;
        let votes = self.seated(group).filter(|seat| self.votes(group, seat)).count();
        votes.checked_sub(Shape::new(latest.engine, latest.members.clone()).quorum)
    }

    fn check_quorum(
        &mut self,
        group: GroupId,
        engine: EngineKind,
        members: &[Validator],
    ) -> Result<(), Refusal> {
        let names = |outlook: Outlook| -> Vec<&str> {
            members
                .iter()
                .filter(|it| self.outlook(group, it) == outlook)
                .map(|it| it.name.as_str())
                .collect()
        };
        let (down, restarting) = (names(Outlook::Down), names(Outlook::Restarts));
        let needed = Shape::new(engine, members.iter().map(|it| it.name.clone()).collect()).quorum;
        let live = members.len() - down.len() - restarting.len();
        match (down.as_slice(), restarting.as_slice()) {
            _ if live >= needed => Ok(()),
            ([], [name]) if self.force => {
                self.notes.push(format!(
                    "Group {group} halts until {name} restarts with its new node key. Restart it only once it has entered the \
                     group's new epoch."
                ));
                self.pauses.push(group);
                Ok(())
            }
            ([], [name]) => Err(Refusal::Pauses { group, name: (*name).to_owned() }),
            _ => {
                let restarting =
                    restarting.iter().map(|name| format!("{name} until it restarts with its new node key"));
                let down: Vec<String> = down.iter().map(ToString::to_string).chain(restarting).collect();
                Err(Refusal::NoQuorum { group, needed, live, down: down.join(", ") })
            }
        }
    }

    fn seated(&self, group: GroupId) -> impl Iterator<Item = &ValidatorReport> {
        self.reference.validators.iter().filter(move |it| it.groups.contains(&group))
    }

    fn outlook(&self, group: GroupId, member: &Validator) -> Outlook {
        // Seats and enrolments belong to the validator key.
        if let Some(seat) = self.seated(group).find(|it| it.validator.key == member.key) {
            // The recovery will seat any running validator, with or without its log.
            let votes = self.votes(group, seat) || (seat.votes && self.needs_recovery(group));
            return match (votes, seat.validator.node == member.node) {
                (true, true) => Outlook::Votes,
                (true, false) => Outlook::Restarts,
                (false, _) => Outlook::Down,
            };
        }
        let joiner =
            self.reference.roster.members(group).map(Validator::from).find(|it| it.key == member.key);
        let awaited = self.reference.group(group).map(|latest| &latest.awaited);
        if joiner.zip(awaited).is_none_or(|(joiner, awaited)| awaited.contains(&joiner.name)) {
            return Outlook::Joins;
        }
        // It has enrolled, and gets its seat even if it has stopped since.
        let is_up =
            self.reference.validators.iter().any(|it| it.validator.node == member.node && it.connected);
        if is_up { Outlook::Votes } else { Outlook::Down }
    }

    /// Whether a shard has lost so many logs that it would lack a quorum even if all stopped members returned.
    fn needs_recovery(&self, group: GroupId) -> bool {
        let Some(latest) = self.reference.group(group).filter(|it| !it.starting) else { return false };
        let reports = self.others.iter().chain([self.reference]);
        let replicas: Vec<_> = reports.filter_map(|it| it.replica(group)).collect();
        let may_vote = |seat: &&ValidatorReport| {
            !seat.votes || replicas.iter().any(|it| it.voters.contains(&seat.validator.name))
        };
        replicas.iter().any(|it| it.epoch == latest.epoch)
            && replicas.iter().all(|it| !it.has_quorum)
            && self.seated(group).filter(may_vote).count()
                < Shape::new(latest.engine, latest.members.clone()).quorum
    }

    /// Whether a seated member votes. It may have lost its log of one shard only.
    fn votes(&self, group: GroupId, seat: &ValidatorReport) -> bool {
        let reports = || self.others.iter().chain([self.reference]);
        let own = reports().find(|it| it.node == seat.validator.node).and_then(|it| it.replica(group));
        if let Some(own) = own {
            return seat.votes && !matches!(own.standing, Standing::Lost | Standing::Rejoining);
        }
        let running =
            self.reference.group(group).filter(|latest| !latest.starting).map(|latest| latest.epoch);
        let replicas = reports().filter_map(|it| it.replica(group));
        let mut peers =
            replicas.filter(|it| it.standing == Standing::Voting && Some(it.epoch) == running).peekable();
        seat.votes && (peers.peek().is_none() || peers.any(|it| it.voters.contains(&seat.validator.name)))
    }
}

#[cfg(test)]
mod tests;
