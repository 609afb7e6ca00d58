//! The block from which a group restarts.

use super::survey::{Group, Host};
use crate::{Channel, Refusal, ReplicaReport};
use witan_types::{GroupId, Height};

/// Finds a node with the highest sealed block, and checks that nothing depends on a later one.
pub(super) fn find<'a>(group: &Group<'a>) -> Result<Host<'a>, Refusal> {
    let rank = |host: &&Host<'a>| (host.replica.sealed_height, std::cmp::Reverse(host.replica.height));
    let base = *group.hosts.iter().max_by_key(rank).ok_or(Refusal::NoHost(group.id))?;
    if let Some(other) = group.hosts.iter().find(|other| diverges(base.replica, other.replica)) {
        return Err(Refusal::diverged(group.id, &base.report.name, &other.report.name));
    }
    for other in group.survey.groups().filter(|other| other.id != group.id) {
        let own = base.replica.channels.iter().find(|it| it.group == other.id);
        let (sent, consumed) = own.map_or((0, 0), |own| (own.sent, own.sealed_consumed));
        let is_ahead = |host: &&Host<'a>| {
            let theirs = host.replica.channels.iter().find(|it| it.group == group.id);
            // The other group has deleted what was acknowledged, so it could never send that again.
            theirs.is_some_and(|it| it.consumed.saturating_add(it.pending) > sent || it.acknowledged > consumed)
                // The root group imposes a shard's recovery without a message.
                || (group.id == GroupId::ROOT && host.replica.sealed_epoch > Some(other.latest.epoch))
        };
        if let Some(host) = other.hosts.iter().find(is_ahead) {
            let (height, node) = (base.replica.sealed_height, host.report.name.clone());
            return Err(Refusal::InconsistentCut { group: group.id, height, other: other.id, node });
        }
    }
    Ok(base)
}

/// Refuses a base that may have acted on blocks that another group's recovery dropped. The copies of running groups must
/// be current.
pub(super) fn require_kept_inputs(group: &Group<'_>, base: Host<'_>) -> Result<(), Refusal> {
    let height = base.replica.sealed_height;
    match group.survey.groups().find(|other| other.id != group.id && has_dropped_input(group, base, other)) {
        Some(other) => Err(Refusal::DroppedInput {
            group: group.id,
            height,
            other: other.id,
            node: base.report.name.clone(),
        }),
        None => Ok(()),
    }
}

fn has_dropped_input(group: &Group<'_>, base: Host<'_>, other: &Group<'_>) -> bool {
    let Some(own) = base.replica.channels.iter().find(|it| it.group == other.id) else { return false };
    let is_imposed = other.latest.recovered_at.is_some();
    if !is_imposed && other.latest.generation == 0 {
        return false;
    }
    // The copies of a stalled group may be stale. Its own recovery compares them with this base.
    let is_known = other.quorum_witness().is_some() || (is_imposed && other.latest.starting);
    let is_ahead = own.sealed_consumed > kept(other, group.id, |it| it.sent)
        || own.acknowledged > kept(other, group.id, |it| it.consumed);
    // A recovered group reuses the positions of its dropped messages, so its count does not vouch for blocks that turn
    // up later.
    let is_unconfirmed = replaced_base(group, base).is_some_and(|height| {
        let earlier = group.hosts.iter().filter(|host| host.replica.sealed_height <= height);
        let mut channels = earlier.flat_map(|host| &host.replica.channels);
        own.sealed_consumed > kept(other, group.id, |it| it.acknowledged)
            && !channels.any(|it| it.group == other.id && it.sealed_consumed >= own.sealed_consumed)
    });
    let may_be_recent = is_imposed || other.latest.generation >= group.latest.generation;
    (is_known && is_ahead) || (may_be_recent && is_unconfirmed)
}

/// The highest count of a group's channel with `peer` in the blocks that no recovery has discarded.
fn kept(group: &Group<'_>, peer: GroupId, count: fn(&Channel) -> u64) -> u64 {
    let hosts = group.hosts.iter().filter(|host| !host.replica.abandoned);
    hosts.flat_map(|host| &host.replica.channels).filter(|it| it.group == peer).map(count).max().unwrap_or(0)
}

/// The height of the pending recovery that one from `base` [contradicts](contradicts_pending).
fn replaced_base(group: &Group<'_>, base: Host<'_>) -> Option<Height> {
    group.latest.recovered_at.filter(|_| contradicts_pending(group, base))
}

/// Whether a recovery from `base` replaces one from another block. Without generations, that block stays on record as
/// the end of its epoch, which misleads block sync and verifiers.
pub(super) fn contradicts_pending(group: &Group<'_>, base: Host<'_>) -> bool {
    let (latest, replica) = (group.latest, base.replica);
    latest.starting
        && latest.recovered_at.is_some_and(|height| height != replica.sealed_height)
        && replica.sealed_epoch.unwrap_or(replica.epoch) < latest.epoch
}

/// Whether the sealed chain of `other` cannot be a prefix of the longest.
fn diverges(longest: &ReplicaReport, other: &ReplicaReport) -> bool {
    (other.sealed_height == longest.sealed_height && other.sealed_block_id != longest.sealed_block_id)
        || other.sealed_epoch > Some(longest.sealed_epoch.unwrap_or(longest.epoch))
}
