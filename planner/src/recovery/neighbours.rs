//! Whether the reports show all that the other shards have done.
//!
//! A recovery must not drop a block on which another shard has acted. A stale copy of that shard, such as one from a
//! snapshot, would hide this until its members return.

use super::survey::Group;
use crate::{Refusal, Report, Shape, Standing, ValidatorReport};
use witan_ledger::directory::Validator;
use witan_types::GroupId;

/// The validators that may return with sealed blocks of a shard that no responding node knows of. One that was removed
/// from the network keeps its seat in the shard's running epoch.
fn unseen<'a>(shard: &Group<'a>) -> Vec<&'a Validator> {
    let (latest, reference) = (shard.latest, shard.survey.reference);
    if shard.quorum_witness().is_some() || shard.successor().is_some() {
        return Vec::new();
    }
    // Until an ordered epoch starts, its predecessor runs, whose members no report lists.
    let is_changing = latest.starting && latest.recovered_at.is_none();
    let is_seated = |it: &ValidatorReport| {
        latest.members.contains(&it.validator.name)
            && (reference.is_planned(&it.validator) || it.groups.contains(&shard.id))
    };
    let is_from = |report: &Report, it: &Validator| match reference.is_planned(it) {
        true => reference.is_named(report.node, std::slice::from_ref(&it.name)),
        // Its replacement may have taken the name.
        false => report.node == it.node || report.keys.as_ref().is_some_and(|keys| keys.contains(&it.key)),
    };
    let members = reference.validators.iter().filter(|it| is_changing || is_seated(it));
    let missing: Vec<&ValidatorReport> = members
        .filter(|it| !shard.survey.reports.iter().any(|report| is_from(report, &it.validator)))
        .collect();
    let is_witnessed = match is_changing {
        true => !missing.iter().any(|it| is_seated(it)) && is_predecessor_witnessed(shard, missing.len()),
        false => shard.is_witnessed(),
    };
    if is_witnessed { Vec::new() } else { missing.into_iter().map(|it| &it.validator).collect() }
}

/// Whether every quorum of the epoch before the latest has a responding voter, even if all `missing` validators belong
/// to it.
fn is_predecessor_witnessed(shard: &Group<'_>, missing: usize) -> bool {
    let replicas = || shard.hosts.iter().map(|host| host.replica);
    let running = || replicas().filter(|it| it.epoch.0.saturating_add(1) == shard.latest.epoch.0);
    let voters = running().filter(|it| it.standing == Standing::Voting).count();
    let outsiders =
        running().filter(|it| matches!(it.standing, Standing::Follower | Standing::Joining)).count();
    let members = shard.hosts.len() - outsiders + missing;
    voters > 0
        && replicas().all(|it| it.highest_epoch <= shard.latest.epoch)
        && running().all(|it| voters + Shape::new(it.engine, vec![String::new(); members]).quorum > members)
}

/// Names the [`unseen`] members of a shard.
pub(super) fn unseen_members(shard: &Group<'_>) -> Option<String> {
    let mut names: Vec<&str> = unseen(shard).into_iter().map(|it| it.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    (!names.is_empty()).then(|| names.join(", "))
}

/// The other shards that have [`unseen_members`], each with their names.
pub(super) fn doubts(group: &Group<'_>) -> impl Iterator<Item = (GroupId, String)> {
    let id = group.id;
    let shards = group.survey.groups().filter(move |other| other.id != id && other.id != GroupId::ROOT);
    shards.filter_map(|other| Some((other.id, unseen_members(&other)?)))
}

/// Refuses to recover a shard alone while another has [`unseen_members`]. If both lack the same removed validators, as
/// after a recovery of the root group, neither order is safer, and operators may go group by group.
pub(super) fn require_witnesses(group: &Group<'_>) -> Result<(), Refusal> {
    let own = unseen(group);
    for (other, members) in doubts(group) {
        let theirs = unseen(&group.survey.group(other)?);
        if theirs.iter().any(|it| group.survey.reference.is_planned(it) || !own.contains(it)) {
            return Err(Refusal::Unwitnessed { group: group.id, other, members });
        }
    }
    Ok(())
}

/// Another group that runs, and of which every responding copy is behind or cut off.
pub(super) fn lagging(group: &Group<'_>) -> Option<GroupId> {
    let is_behind =
        |other: &Group<'_>| !other.hosts.iter().any(|it| it.replica.has_quorum && it.replica.is_current);
    let mut others = group.survey.groups().filter(|other| other.id != group.id);
    others.find(|other| other.quorum_witness().is_some() && is_behind(other)).map(|it| it.id)
}
