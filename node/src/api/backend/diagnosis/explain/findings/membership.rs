//! Findings about who votes, with the remedies that change it: rejoins, recoveries and cancelled changes.

use super::super::situation::{GroupSituation, Joining, MissingKey, Situation};
use super::super::words::{MAX_NAMED, by_count, listed};
use super::{Found, critical, info};
use witan_replica::Standing;
use witan_types::GroupId;

/// The command that recovers these groups. A shard's recovery needs a working root group.
pub(super) fn recover_command(situation: &Situation, groups: &[GroupId]) -> String {
    match groups {
        [shard] if !situation.lacks_root_quorum() => format!("`witan chain recover --group {shard}`"),
        _ => "`witan chain recover --all`".to_owned(),
    }
}

/// Reports ledgers that a recovery has left behind. The root group's takes the shards with it.
pub(super) fn abandoned(situation: &Situation, found: &mut Vec<Found>) {
    let (me, has_root) = (situation.node.as_str(), situation.abandoned.contains(&GroupId::ROOT));
    for group in situation.abandoned.iter().filter(|group| !has_root || **group == GroupId::ROOT) {
        let is_behind =
            !has_root && situation.groups.iter().any(|it| it.group == GroupId::ROOT && it.is_outdated);
        let holds = if is_behind { "may hold" } else { "holds" };
        let text = format!("{me} {holds} sealed blocks of group {group} that a recovery has dropped.");
        let fix = if has_root {
            format!("Stop {me}, move its data/ledger away, and start it: it fetches the recovered chain.")
        } else if is_behind {
            format!(
                "If the recovery has removed {me}, add it again, or run `witan chain followers allow {}`. It then \
                 fetches the recovered chain.",
                situation.node_id
            )
        } else {
            format!(
                "Wait: it fetches the recovered chain once that has a block. If all members report this, run {} again.",
                recover_command(situation, &[*group])
            )
        };
        found.push(critical("ABANDONED_CHAIN", Some(*group), &[me], text, fix));
    }
}

/// Reports shards that a forced recovery has cut off from each other. The node stays ready, since no other does better.
pub(super) fn broken_channels(situation: &Situation, found: &mut Vec<Found>) {
    for GroupSituation { group, broken_channels, unverified_channels, .. } in &situation.groups {
        for other in broken_channels.iter().take(MAX_NAMED) {
            let text = format!(
                "The channels between shards {other} and {group} are broken: a recovery has dropped blocks of shard \
                 {other} on which shard {group} had acted. Transactions between them may be half applied, and new ones \
                 may abort."
            );
            let fix = "Run `witan chain repair`, which lists the transactions in doubt.".to_owned();
            found.push(info("BROKEN_CHANNEL", Some(*group), &[], text, fix));
        }
        for other in unverified_channels.iter().take(MAX_NAMED) {
            let text = format!(
                "The channels between shards {other} and {group} may be broken: shard {group} has received nothing from \
                 shard {other} since its recovery, and this node lacks the blocks that would show a loss."
            );
            let fix = "If this lasts while both shards run, run `witan chain repair`, which compares them."
                .to_owned();
            found.push(info("UNVERIFIED_CHANNEL", Some(*group), &[], text, fix));
        }
    }
}

/// Reports replicas that have yet to reach their group's current members. The former ones say nothing about its health.
pub(super) fn outdated(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    for GroupSituation { group, .. } in
        situation.groups.iter().filter(|it| it.is_outdated && it.behind().is_none())
    {
        let text = format!("{me} is catching up: group {group} has changed its members or their keys.");
        let fix = format!(
            "Wait, or add {me} again if a permissioned network has removed it. Only if no member has the later \
             blocks, run {}.",
            recover_command(situation, &[*group])
        );
        found.push(critical("SYNCING", Some(*group), &[me], text, fix));
    }
}

/// Reports that this node is not voting in a group of which it is a member.
pub(super) fn vote(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    // A missing signer has a finding of its own.
    let is_unsigned = |group: &GroupSituation| situation.unsigned.iter().any(|(id, ..)| *id == group.group);
    if !situation.groups.iter().any(|group| group.lacks_own_vote() && !is_unsigned(group)) {
        return;
    }
    let (cause, fix) = if situation.voting_paused {
        (
            "voting was paused through its admin socket",
            format!("Call admin_resumeVoting on {me}'s admin socket to resume."),
        )
    } else if situation.groups.iter().any(|group| group.waits_for_disk) {
        (
            "its disk can't keep up with the group",
            format!(
                "Check {me}'s disk and other processes that write to it. Voting resumes once the disk has caught up."
            ),
        )
    } else if let Some(outdated) = situation.groups.iter().find(|group| group.has_outdated_log) {
        (
            "its consensus log depends on a block that another group's recovery dropped",
            format!(
                "If group {} has no quorum, run {}.",
                outdated.group,
                recover_command(situation, &[outdated.group])
            ),
        )
    } else if let Some(key) = &situation.missing_key {
        ("its ledger lists a key for it that it does not hold", key_remedy(situation, key))
    } else {
        let (cause, with_quorum) = missing_data(situation);
        (cause, recovery_remedy(situation).unwrap_or(with_quorum))
    };
    // The node stays ready: it still serves reads and accepts transactions.
    found.push(info("NOT_VOTING", None, &[me], format!("{me} is not voting: {cause}."), fix));
}

fn key_remedy(situation: &Situation, key: &MissingKey) -> String {
    let (id, file) = match key {
        MissingKey::Validator(id) => (id, "validator"),
        MissingKey::Node(id) => (id, "node"),
    };
    let remedy = match (key, &situation.signer) {
        (MissingKey::Validator(_), Some(_)) => "restart it once its signer holds that".into(),
        _ => format!("restart it with that as keys/{file}.key"),
    };
    let mut fix = format!(
        "If {id} is its newest key, {remedy}. Otherwise its ledger predates a \
         rotation, and has to catch up."
    );
    if situation.lacks_root_quorum() {
        fix += " If no node has later blocks, `witan chain recover --all` adopts the keys that it holds.";
    }
    fix
}

/// What this validator lacks, and the remedy if the other members have a quorum.
fn missing_data(situation: &Situation) -> (&'static str, String) {
    let has = |standing: Standing| situation.standings.values().any(|own| *own == standing);
    if has(Standing::Lost) {
        let upgrade =
            if situation.has_actions { "" } else { " The network needs `witan chain upgrade` first." };
        (
            "it has lost its signing records",
            format!(
                "Make sure that no other node runs with its key, then run `witan validator rejoin --home DIR`.{upgrade}"
            ),
        )
    } else if has(Standing::Rejoining) {
        (
            "it has asked to rejoin, and waits for the next epoch",
            "It rejoins once it has caught up. After five rejoins, a validator gets one every eight hours."
                .into(),
        )
    } else {
        (
            "it lacks blocks, or has not heard from a quorum since it started",
            "It votes once it has caught up.".into(),
        )
    }
}

/// The remedy if the other members are too few to give this validator its vote back.
fn recovery_remedy(situation: &Situation) -> Option<String> {
    let is_lost = |standing: &Standing| matches!(standing, Standing::Lost | Standing::Rejoining);
    let is_stranded = |group: &&GroupSituation| {
        // Any voting member of a primary-backup shard can take over.
        let is_stopped = if group.engine.has_views() { group.reached() == 0 } else { !group.has_quorum() };
        let is_fetching =
            group.sealed < group.sealed_elsewhere || situation.state_sync.contains_key(&group.group);
        let needs_epoch = situation.standings.get(&group.group).is_some_and(is_lost);
        is_stopped
            && !group.is_outdated
            && !situation.abandoned.contains(&group.group)
            && group.lacks_own_vote()
            && (needs_epoch || !is_fetching)
    };
    let groups: Vec<GroupId> = situation.groups.iter().filter(is_stranded).map(|group| group.group).collect();
    // The root group grants the rejoins of all groups.
    let awaits_root = situation.lacks_root_quorum() && situation.standings.values().any(is_lost);
    (awaits_root || !groups.is_empty()).then(|| {
        format!(
            "Too few members vote to bring such a validator back. Start those that still have their data. If that \
             gives no quorum, as after restoring all nodes from a snapshot, run {}.",
            recover_command(situation, &groups)
        )
    })
}

/// Reports the joiners that a change of members waits for.
pub(super) fn joiners(situation: &Situation, found: &mut Vec<Found>) {
    let Some((group, joiners)) = situation.changes.first() else { return };
    let names: Vec<&str> = joiners.iter().map(|(name, _)| name.as_str()).collect();
    let has = by_count(names.len(), "has", "have");
    let text = format!("Group {group} keeps its members until {} {has} caught up.", listed(&names));
    let remedy = |(name, joining): &(String, Joining)| match joining {
        Joining::Network => {
            format!("Start {name}, or cancel its addition with `witan validator remove {name}`.")
        }
        Joining::WithNewKey => format!(
            "Start {name} with its new key (for a rotation, in keys/validator-next.key of its home or its signer's), or cancel with \
             `witan validator rotate-key {name} --cancel`."
        ),
        Joining::Shard => {
            format!(
                "Make sure that {name} runs and votes, or name other members with `witan chain set-members --group {group} NAME,...`."
            )
        }
    };
    let remedies: Vec<String> = joiners.iter().take(MAX_NAMED).map(remedy).collect();
    found.push(info("AWAITING_JOINER", Some(*group), &names, text, remedies.join(" ")));
}
