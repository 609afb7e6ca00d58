//! Findings about primary-backup shards.

use super::super::situation::{GroupSituation, Situation};
use super::super::words::{by_count, listed};
use super::isolation::is_isolated;
use super::membership::recover_command;
use super::network::start_command;
use super::{Found, critical, info};
use witan_types::GroupId;

/// Reports shards that miss a member of their view, without which they commit nothing.
pub(super) fn stopped(situation: &Situation, found: &mut Vec<Found>) {
    let is_stopped = |it: &&GroupSituation| {
        it.engine.has_views() && !it.has_quorum() && !it.is_outdated && !is_isolated(situation)
    };
    for group in
        situation.groups.iter().filter(is_stopped).filter(|it| !situation.abandoned.contains(&it.group))
    {
        let absent = group.members.iter().filter(|member| !member.reached);
        let absent: Vec<&str> = absent.map(|member| member.name.as_str()).collect();
        found.push(if group.reached() == 0 {
            let (text, fix) = no_current_replica(situation, group.group, &absent);
            critical("NO_CURRENT_REPLICA", Some(group.group), &absent, text, fix)
        } else {
            awaiting_view(situation, group, &absent)
        });
    }
}

/// The text and the fix for a shard whose whole view is absent.
pub(super) fn no_current_replica(situation: &Situation, id: GroupId, absent: &[&str]) -> (String, String) {
    let (names, count) = (listed(absent), absent.len());
    let text = format!(
        "Group {id} has stopped: only {names} {} known to hold all its committed writes, and {} sees {} down or not voting. \
         Promoting another node could lose writes.",
        by_count(count, "is", "are"),
        situation.node,
        by_count(count, "it", "them"),
    );
    let fix = format!(
        "Start {names} with {} data ({}). If that data is lost for good, {} continues from \
         another node's copy, without the later writes, unless other groups depend on them.",
        by_count(count, "its", "their"),
        start_command(absent),
        recover_command(situation, &[id])
    );
    (text, fix)
}

fn awaiting_view(situation: &Situation, group: &GroupSituation, absent: &[&str]) -> Found {
    let (id, names, them) = (group.group, listed(absent), by_count(absent.len(), "it", "them"));
    let text = format!(
        "{} gets no vote from {names}, so group {id} commits nothing until the root group removes {them} from view {}.",
        situation.node, group.view
    );
    let start = format!("{names} ({})", start_command(absent));
    let fix = if situation.lacks_root_quorum() {
        format!("Restore the root group's quorum, or start {start}.")
    } else if group.height == 0 {
        format!("Start {start}: a new shard needs all its members for its first block.")
    } else {
        "Wait: this takes a few seconds.".to_owned()
    };
    critical("AWAITING_VIEW", Some(id), absent, text, fix)
}

/// Reports shards that have fewer members than the operators want.
pub(super) fn under_replicated(situation: &Situation, found: &mut Vec<Found>) {
    for (group, candidates) in &situation.vacancies {
        let names: Vec<&str> = candidates.iter().map(String::as_str).collect();
        let text =
            format!("Group {group} has fewer replicas than configured, so it tolerates fewer failures.");
        let fix = format!(
            "The first of these validators to catch up becomes a backup: {}. Make sure that one runs, or see \
             `witan chain spares --group {group}` for others.",
            names.join(", ")
        );
        found.push(info("UNDER_REPLICATED", Some(*group), &names, text, fix));
    }
}
