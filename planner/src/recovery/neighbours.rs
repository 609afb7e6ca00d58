//! Whether the reports show all that the other shards have done.
//!
//! A recovery must not drop a block on which another shard has acted. A stale copy of that shard, such as one from a
//! snapshot, would hide this until its members return.

use super::survey::Group;
use crate::Refusal;
use witan_ledger::directory::Validator;
use witan_types::GroupId;

/// Names the validators that may return with sealed blocks of a shard that no responding node knows of. Those that were
/// removed from the network count as lost for good.
pub(super) fn unseen_members(shard: &Group<'_>) -> Option<String> {
    let (latest, survey) = (shard.latest, shard.survey);
    // Until an ordered epoch starts, its predecessor runs, whose members no report lists.
    let is_changing = latest.starting && latest.recovered_at.is_none();
    let is_witnessed = shard.successor().is_some() || (shard.is_witnessed() && !is_changing);
    if shard.quorum_witness().is_some() || is_witnessed {
        return None;
    }
    let responds = |name: &String| {
        survey.reports.iter().any(|report| survey.reference.is_named(report.node, std::slice::from_ref(name)))
    };
    let validators = survey.reference.roster.validators.iter().map(|it| Validator::from(it).name);
    let unseen: Vec<String> =
        validators.filter(|name| (is_changing || latest.members.contains(name)) && !responds(name)).collect();
    (!unseen.is_empty()).then(|| unseen.join(", "))
}

/// The other shards that have [`unseen_members`], each with their names.
pub(super) fn doubts(group: &Group<'_>) -> impl Iterator<Item = (GroupId, String)> {
    let id = group.id;
    let shards = group.survey.groups().filter(move |other| other.id != id && other.id != GroupId::ROOT);
    shards.filter_map(|other| Some((other.id, unseen_members(&other)?)))
}

/// Refuses to recover a shard alone while another has [`unseen_members`].
pub(super) fn require_witnesses(group: &Group<'_>) -> Result<(), Refusal> {
    let refusal = |(other, members)| Refusal::Unwitnessed { group: group.id, other, members };
    doubts(group).next().map(refusal).map_or(Ok(()), Err)
}

/// Another group that runs, and of which every responding copy is behind or cut off.
pub(super) fn lagging(group: &Group<'_>) -> Option<GroupId> {
    let is_behind =
        |other: &Group<'_>| !other.hosts.iter().any(|it| it.replica.has_quorum && it.replica.is_current);
    let mut others = group.survey.groups().filter(|other| other.id != group.id);
    others.find(|other| other.quorum_witness().is_some() && is_behind(other)).map(|it| it.id)
}
