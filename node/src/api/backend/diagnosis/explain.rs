//! The node's self-diagnosis.
//!
//! [`collect`] gathers the facts, [`findings`] derives problems from them, and this module writes the summary. Only
//! collection performs I/O.

mod cache;
mod collect;
mod findings;
mod situation;
mod words;

use cache::Cached;
use findings::Found;
use situation::{GroupSituation, Lock, Situation};
use std::time::Duration;
use witan_rpc::view::{ExplainedGroup, Explanation, Finding, Health};
use words::{listed, seconds};

/// The maximum number of findings in the summary; the list of findings is complete.
const MAX_FINDINGS: usize = 4;
/// The maximum number of groups in the summary.
const MAX_GROUPS_LISTED: usize = 4;
/// The time without a block after which a group with no pending work is reported as idle.
const IDLE_AFTER: Duration = Duration::from_secs(2);

/// A short-lived cache of the held locks.
#[derive(Debug, Default)]
pub(crate) struct LockCache(Cached<Vec<Lock>>);

/// Builds the explanation: findings, per-group state and a summary.
fn explain(situation: &Situation) -> Explanation {
    let found = findings::diagnose(situation);
    let groups: Vec<ExplainedGroup> =
        situation.groups.iter().map(|group| describe(situation, group)).collect();
    let ready = found.iter().all(|found| found.ready);
    let is_up = situation.live && !situation.stopping && !situation.groups.is_empty();
    Explanation {
        summary: summary(situation, &found),
        progressing: is_up && groups.iter().all(|group| group.progressing),
        ready,
        findings: found.into_iter().map(|found| found.finding).collect(),
        groups,
    }
}

/// Derives liveness and readiness, with the reasons for not being ready.
fn health(situation: &Situation) -> Health {
    let (info, found): (Vec<Found>, Vec<Found>) =
        findings::diagnose(situation).into_iter().partition(|found| found.ready);
    let info = info.into_iter().map(|found| found.finding);
    // This node also refuses writes for its peers' lack of space, and a broken channel concerns all hosts alike.
    let is_own = |it: &Finding| {
        it.nodes == [situation.node.as_str()]
            || ["LOW_DISK", "BROKEN_CHANNEL", "UNVERIFIED_CHANNEL"].contains(&it.reason.as_str())
    };
    let mut warnings: Vec<_> = info.filter(is_own).collect();
    // Health needs no token, so it must not name keys or transactions.
    for warning in warnings.iter_mut().filter(|warning| warning.reason == "LOCKED_KEY") {
        warning.text =
            "A transaction keeps keys locked while it waits for another group; node_explain names them."
                .into();
    }
    warnings.dedup();
    let mut reasons: Vec<String> = Vec::new();
    for Found { finding, .. } in &found {
        if !reasons.contains(&finding.reason) {
            reasons.push(finding.reason.clone());
        }
    }
    let details = found.iter().map(|found| format!("{} {}", found.finding.text, found.finding.fix)).collect();
    Health {
        live: situation.live,
        ready: found.is_empty(),
        reasons,
        details,
        voting: situation.is_voting(),
        clock_rejects_transactions: findings::expires_everything(situation).map(|_| true),
        warnings,
    }
}

fn describe(situation: &Situation, group: &GroupSituation) -> ExplainedGroup {
    let missing = group.missing().into_iter().map(|member| member.name.clone()).collect();
    ExplainedGroup {
        group: group.group,
        engine: group.engine,
        height: group.height,
        sealed_height: group.sealed,
        leader: group.leader_name().map(str::to_owned),
        view: group.view,
        next_timeout_ms: group.next_timeout_ms,
        missing,
        reached: group.reached(),
        quorum: group.quorum,
        progressing: situation.live && group.is_progressing(),
    }
}

fn summary(situation: &Situation, found: &[Found]) -> String {
    let mut sentences: Vec<String> = Vec::new();
    for Found { finding, .. } in found.iter().take(MAX_FINDINGS) {
        sentences.push(finding.text.clone());
        sentences.push(finding.fix.clone());
    }
    if found.len() > MAX_FINDINGS {
        sentences.push(format!("There are {} more problems: see the findings.", found.len() - MAX_FINDINGS));
    }
    let keys: Vec<&GroupSituation> = situation.groups.iter().filter(|group| group.group.0 != 0).collect();
    let told = if keys.is_empty() { situation.groups.iter().collect() } else { keys };
    let states: Vec<String> =
        told.iter().take(MAX_GROUPS_LISTED).map(|group| state_of(situation, group)).collect();
    if !states.is_empty() {
        let states = states.join("; ");
        let more = told.len().saturating_sub(MAX_GROUPS_LISTED);
        let more = if more > 0 { format!("; and {more} more groups") } else { String::new() };
        let me = &situation.node;
        let intro = if found.is_empty() { format!("{me} is healthy: ") } else { format!("{me} sees ") };
        sentences.push(format!("{intro}{states}{more}."));
    }
    sentences.join(" ")
}

/// Describes a group's height, leader, reachable members and next timeout.
fn state_of(situation: &Situation, group: &GroupSituation) -> String {
    let doing = match () {
        () if !group.is_progressing() => "stopped",
        () if situation.catching_up.contains(&group.group) => "catching up",
        () if group.has_work || group.still < IDLE_AFTER => "committing",
        () => "idle",
    };
    let mut text =
        format!("group {} ({}) {doing} at block {}", group.group, group.engine.label(), group.height);
    if group.sealed < group.height {
        text += &format!(", sealed up to {}", group.sealed);
    }
    if let Some(leader) = group.leader_name() {
        text += &format!(", led by {leader} in view {}", group.view);
    }
    let reached: Vec<&str> =
        group.members.iter().filter(|it| it.reached).map(|it| it.name.as_str()).collect();
    text += &format!(", reaching {}", listed(&reached));
    text += &match group.quorum_reported {
        true => ", which report that a quorum is available".to_owned(),
        false => format!(" ({} reachable, quorum is {})", reached.len(), group.quorum),
    };
    if let Some(next) = group.next_timeout_ms {
        text += &format!(", next timeout in {}", seconds(next));
    }
    text
}

#[cfg(test)]
mod tests;
