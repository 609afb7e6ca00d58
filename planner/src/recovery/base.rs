//! The block from which a group restarts.

use super::survey::{Group, Host};
use crate::{Refusal, ReplicaReport};
use witan_types::GroupId;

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
