//! Nodes whose sealed blocks are not on one chain, because a recovery has discarded some.

use super::survey::{Group, Survey};
use crate::{Refusal, Report};
use witan_types::{BlockId, GroupId, Height, Recovery};

/// Whether a node has sealed blocks of the root group that a recovery discarded, by its own report or another's.
pub(super) fn is_abandoned(report: &Report, all: &[Report]) -> bool {
    knows_it_is_abandoned(report)
        || all.iter().any(|other| !knows_it_is_abandoned(other) && supersedes(other, report))
}

fn knows_it_is_abandoned(report: &Report) -> bool {
    report.replica(GroupId::ROOT).is_some_and(|root| root.abandoned)
}

/// Whether `newer` has a recovery that `older` has gone past without it.
fn supersedes(newer: &Report, older: &Report) -> bool {
    let (Some(all), Some(known)) = (&newer.root_recoveries, &older.root_recoveries) else { return false };
    let generation = |report: &Report| report.group(GroupId::ROOT).map(|root| root.generation);
    match all.strip_prefix(known.as_slice()) {
        Some(missed) => missed
            .first()
            .zip(older.replica(GroupId::ROOT))
            .is_some_and(|((base, _), root)| root.sealed_height > *base),
        None => conflict(newer, older) && generation(newer) > generation(older),
    }
}

/// Whether each node has a recovery that the other lacks.
fn conflict(one: &Report, other: &Report) -> bool {
    one.root_recoveries.iter().flatten().zip(other.root_recoveries.iter().flatten()).any(|(a, b)| a != b)
}

/// Refuses nodes that separate recoveries put on two branches. Without generations, nothing shows which came later.
pub(super) fn require_one(Survey { reports, reference }: Survey<'_>) -> Result<(), Refusal> {
    let rival = reports.iter().find(|it| conflict(reference, it) && !is_abandoned(it, reports));
    rival.map_or(Ok(()), |it| Err(Refusal::diverged(GroupId::ROOT, &reference.name, &it.name)))
}

/// A block that a plan assumes to be on a node's chain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Assumption {
    /// The name of the node with the group's longest chain.
    pub node: String,
    /// The group.
    pub group: GroupId,
    /// The height of another node's latest sealed block.
    pub height: Height,
    /// The ID of that block.
    pub block_id: BlockId,
    /// The consequence if the node has another block there.
    pub refusal: Refusal,
}

/// The blocks to look up before a group's recovery. Older releases report too little to tell a branch from a lag.
pub fn assumptions(reports: &[Report], group: GroupId) -> Vec<Assumption> {
    let groups = Survey::new(reports).into_iter().flat_map(Survey::groups);
    let mut found = Vec::new();
    for Group { id, hosts, .. } in groups.filter(|it| it.id == group || it.id == GroupId::ROOT) {
        let Some(longest) = hosts.iter().max_by_key(|it| it.replica.sealed_height) else { continue };
        let shorter =
            hosts.iter().filter(|it| (1..longest.replica.sealed_height).contains(&it.replica.sealed_height));
        found.extend(shorter.map(|host| Assumption {
            node: longest.report.name.clone(),
            group: id,
            height: host.replica.sealed_height,
            block_id: host.replica.sealed_block_id,
            refusal: Refusal::diverged(id, &longest.report.name, &host.report.name),
        }));
    }
    found
}

/// The effect of an approved recovery on one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Uptake {
    /// The node may still seal a block above the base.
    Pending,
    /// It has entered the new epoch.
    Entered,
    /// It has sealed blocks of an earlier epoch above the base, up to this height.
    Overtaken(Height),
}

impl Uptake {
    /// The effect according to a node's report, or `None` if it does not host the group.
    pub fn of(report: &Report, recovery: &Recovery) -> Option<Uptake> {
        let replica = report.replica(recovery.group)?;
        let is_old = replica.sealed_epoch.unwrap_or(replica.epoch) < recovery.epoch;
        Some(if is_old && replica.sealed_height > recovery.height {
            Uptake::Overtaken(replica.sealed_height)
        } else if replica.epoch >= recovery.epoch {
            Uptake::Entered
        } else {
            Uptake::Pending
        })
    }
}
