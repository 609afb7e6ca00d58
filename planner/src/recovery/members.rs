//! The members of a recovered group: validators that run, with the keys that they hold.

use super::Request;
use super::survey::Group;
use crate::{Refusal, Report, ValidatorReport};
use witan_ledger::directory::Validator;
use witan_types::genesis::GenesisValidator;
use witan_types::{GroupId, Hash, NodeId, PublicKey, Survivor};

/// Why a node may take a validator's seat, from the strongest reason to the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    /// The operators name it.
    Replacement,
    /// It has both keys that the roster lists.
    Planned,
    /// It has both keys from before a pending change.
    Former,
    /// It has the validator key. Its node key was rotated in a lost block.
    ValidatorKey,
    /// It has the node key. Its validator key was rotated in a lost block.
    NodeKey,
}

/// Chooses the members, with notes on who they are and how they differ from the roster.
pub(super) fn choose(group: &Group<'_>, request: &Request) -> Result<(Vec<Survivor>, Vec<String>), Refusal> {
    let mut seats = seats(group, request)?;
    let mut notes = Vec::new();
    if !request.members.is_empty() {
        seats.retain(|(_, seat)| request.members.contains(&seat.validator.name));
    } else if group.id == GroupId::ROOT {
        let keyed = group.hosts.iter().filter(|host| host.replica.log.is_some()).map(|host| host.report);
        for report in keyed.filter(|it| seats.iter().all(|(_, seat)| seat.validator.node != it.node)) {
            notes.push(format!("{} gets no seat. If it replaces a validator, pass --replace.", report.name));
        }
    }
    if let Some(name) =
        request.members.iter().find(|name| seats.iter().all(|(_, it)| it.validator.name != **name))
    {
        return Err(Refusal::AbsentMember { group: group.id, name: name.clone() });
    } else if seats.is_empty() {
        return Err(Refusal::NoMembers(group.id));
    }
    let names: Vec<&str> = seats.iter().map(|(_, seat)| seat.validator.name.as_str()).collect();
    notes.push(format!("Members: {}.", names.join(" ")));
    let listed = group.survey.reference.roster.validators.iter().map(Validator::from);
    let unseated = listed.filter(|it| seats.iter().all(|(_, seat)| seat.place != it.place));
    let removed: Vec<String> = unseated.map(|it| it.name).collect();
    if group.id == GroupId::ROOT && !removed.is_empty() {
        notes.push(format!("Removed from the network: {}.", removed.join(" ")));
    }
    if let Some(names) = omitted(group) {
        notes.push(format!(
            "Warning: the plan omits members that are still connected ({names}). They may hold later blocks."
        ));
    }
    notes.extend(seats.iter().filter_map(|(claim, seat)| describe(*claim, &seat.validator)));
    Ok((seats.into_iter().map(|(_, seat)| seat).collect(), notes))
}

/// The names of the possible members that the roster wants in a shard. Other validators may only follow it.
pub(super) fn planned(group: &Group<'_>, request: &Request) -> Result<Vec<String>, Refusal> {
    let (roster, seats) = (&group.survey.reference.roster, seats(group, request)?.into_iter());
    let planned = seats.filter(|(_, seat)| roster.members(group.id).any(|member| member.place == seat.place));
    Ok(planned.map(|(_, seat)| seat.validator.name).collect())
}

/// Gives each place to its strongest claim, and each node and key at most one place.
fn seats(group: &Group<'_>, request: &Request) -> Result<Vec<(Claim, Survivor)>, Refusal> {
    check_replacements(group, request)?;
    let reference = group.survey.reference;
    let mut claims = Vec::new();
    for entry in &reference.validators {
        let Validator { place, name, key, node } = &entry.validator;
        let is_removed = reference.roster.validators.iter().all(|member| member.place != *place);
        let mut others =
            reference.roster.validators.iter().filter(|it| it.place != *place).map(Validator::from);
        let is_eligible = match group.id {
            GroupId::ROOT => !is_removed || request.members.contains(name),
            // The roster may have given part of a former identity to another validator.
            _ => !is_removed && !others.any(|it| it.name == *name || it.key == *key || it.node == *node),
        };
        if !is_eligible {
            continue;
        }
        for host in &group.hosts {
            if let Some(((claim, key), log)) = claim(group, request, entry, host.report).zip(host.replica.log)
            {
                let validator = GenesisValidator { name: name.clone(), key, node: host.report.node };
                claims.push((claim, Survivor { place: *place, validator, log }));
            }
        }
    }
    claims.sort_by_key(|(claim, _)| *claim);
    let mut seats: Vec<(Claim, Survivor)> = Vec::new();
    for (claim, new) in claims {
        let collides = |old: &Survivor| {
            old.place == new.place
                || old.validator.name == new.validator.name
                || old.validator.node == new.validator.node
                || old.validator.key == new.validator.key
        };
        if !seats.iter().any(|(_, old)| collides(old)) {
            seats.push((claim, new));
        }
    }
    seats.sort_by_key(|(_, seat)| seat.place);
    Ok(seats)
}

/// A node's claim to a validator's seat, with the key that it would sign with.
fn claim(
    group: &Group<'_>,
    request: &Request,
    entry: &ValidatorReport,
    node: &Report,
) -> Option<(Claim, PublicKey)> {
    let (reference, listed) = (group.survey.reference, &entry.validator);
    let replacement = request.replacements.iter().find(|new| new.name == listed.name);
    if let Some(new) = replacement {
        let is_applied = (new.key, new.node) == (listed.key, listed.node) && reference.is_planned(listed);
        let claim = if is_applied { Claim::Planned } else { Claim::Replacement };
        return (new.node == node.node).then_some((claim, new.key));
    }
    let has_key = match &node.keys {
        Some(keys) => keys.contains(&listed.key),
        // An older release does not say. During a rotation, only the key that has a seat is certain.
        None => {
            let own = reference.validators.iter().filter(|it| it.validator.node == node.node);
            own.min_by_key(|it| !it.groups.contains(&GroupId::ROOT)).is_some_and(|it| it == entry)
        }
    };
    match (has_key, listed.node == node.node) {
        (true, true) if reference.is_planned(listed) => Some((Claim::Planned, listed.key)),
        (true, true) => Some((Claim::Former, listed.key)),
        // A running root group has lost no rotation, so keys that it does not list are retired or unapproved.
        _ if group.id != GroupId::ROOT => None,
        (true, false) => Some((Claim::ValidatorKey, listed.key)),
        (false, true) => Some((Claim::NodeKey, *node.keys.as_ref()?.first()?)),
        (false, false) => None,
    }
}

fn check_replacements(group: &Group<'_>, request: &Request) -> Result<(), Refusal> {
    let survey = group.survey;
    for (index, new) in request.replacements.iter().enumerate() {
        let name = &new.name;
        if survey.reference.roster.validators.iter().all(|member| Validator::from(member).name != *name) {
            return Err(Refusal::Invalid(format!("there is no validator {name:?} to replace")));
        }
        let mut earlier = request.replacements.iter().take(index);
        let mut others =
            survey.reference.roster.validators.iter().map(Validator::from).filter(|it| it.name != *name);
        if earlier.any(|it| it.name == *name || it.key == new.key || it.node == new.node)
            || others.any(|it| it.key == new.key || it.node == new.node)
        {
            return Err(Refusal::Invalid(format!(
                "{name} needs exactly one replacement, with keys of its own"
            )));
        }
        let holds =
            |it: &Report| it.node == new.node && it.keys.as_ref().is_none_or(|keys| keys.contains(&new.key));
        if !survey.reports.iter().any(holds) {
            return Err(Refusal::AbsentReplacement(name.clone()));
        }
    }
    Ok(())
}

/// Refuses to plan without the [`omitted`] members.
pub(super) fn require_reports(group: &Group<'_>) -> Result<(), Refusal> {
    omitted(group).map_or(Ok(()), |names| {
        Err(Refusal::Incomplete(format!("--rpc omits members that are still connected ({names})")))
    })
}

/// Names the members that have no report, although they are connected to a node that has one.
fn omitted(group: &Group<'_>) -> Option<String> {
    let reports = group.survey.reports;
    let is_omitted = |node: NodeId| {
        let mut peers = reports.iter().flat_map(|report| &report.validators);
        reports.iter().all(|report| report.node != node)
            && peers.any(|peer| peer.connected && peer.validator.node == node)
    };
    let members = group.survey.reference.validators.iter().filter(|it| it.groups.contains(&group.id));
    let omitted = members.filter(|it| is_omitted(it.validator.node));
    let names: Vec<&str> = omitted.map(|it| it.validator.name.as_str()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

/// Fails if a replacement has not taken effect, once no group is left to recover.
pub(super) fn require_replaced(reference: &Report, request: &Request) -> Result<(), Refusal> {
    let is_listed = |new: &GenesisValidator| {
        let mut listed = reference.roster.validators.iter().map(Validator::from);
        listed.any(|it| it.name == new.name && it.key == new.key && it.node == new.node)
    };
    request.replacements.iter().find(|new| !is_listed(new)).map_or(Ok(()), |new| {
        Err(Refusal::Invalid(format!(
            "every group has a quorum, so no recovery replaces {}: use `witan validator replace`, or `witan \
             validator add` if it was removed",
            new.name
        )))
    })
}

fn describe(claim: Claim, GenesisValidator { name, key, node }: &GenesisValidator) -> Option<String> {
    let key = Hash(key.0);
    let unlisted = "which the ledger does not list. Confirm it with its owner.";
    match claim {
        Claim::Planned => None,
        Claim::Replacement => Some(format!("{name} is replaced by key {key}, node {node}.")),
        Claim::Former => {
            Some(format!("{name} keeps key {key}, node {node}. Its pending change is cancelled."))
        }
        Claim::ValidatorKey => {
            Some(format!("{name} is seated with the node key that it holds, {node}, {unlisted}"))
        }
        Claim::NodeKey => {
            Some(format!("{name} is seated with the validator key that it holds, {key}, {unlisted}"))
        }
    }
}

#[cfg(test)]
mod tests;
