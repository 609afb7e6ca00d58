//! The wait until the running nodes of a local network have applied a change.

use super::{Node, Nodes, Plan};
use crate::context::Context;
use crate::error::CliError;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use witan_rpc::{GroupMembership, HostedGroup, MembershipView, Standing};
use witan_types::{Epoch, GroupId, Height};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const NOTE_INTERVAL: Duration = Duration::from_secs(5);

/// Paces a polling loop, and now and then tells the user what it waits for.
pub(in crate::commands) struct Waiting {
    started: Instant,
    noted: Instant,
}

impl Waiting {
    pub(in crate::commands) fn start() -> Waiting {
        Waiting { started: Instant::now(), noted: Instant::now() }
    }

    pub(in crate::commands) fn exceeds(&self, timeout: Duration) -> bool {
        self.started.elapsed() >= timeout
    }

    pub(in crate::commands) async fn pause(&mut self, obstacle: &str, context: &Context) {
        if self.noted.elapsed() >= NOTE_INTERVAL {
            self.noted = Instant::now();
            context.output.note(&format!("Still waiting: {obstacle}."));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The state that every running node has to reach.
pub(in crate::commands) struct Goal {
    version: u64,
    /// A height of the root group that includes the change.
    height: Height,
    /// The groups that have to adopt the change.
    groups: Vec<GroupId>,
    /// The epoch that a recovery imposes.
    epoch: Option<Epoch>,
    is_permissioned: bool,
    /// The groups that the change concerns too, but that cannot adopt it for lack of a quorum.
    pub(super) skipped: Vec<GroupId>,
}

impl Goal {
    pub(in crate::commands) fn of(
        plan: &Plan,
        height: Height,
        view: &MembershipView,
        stalled: &BTreeSet<GroupId>,
    ) -> Goal {
        let (groups, skipped): (Vec<GroupId>, Vec<GroupId>) = match plan.action.recovery() {
            Some((recovery, _)) => (vec![recovery.group], Vec::new()),
            _ if plan.groups.is_empty() => {
                view.groups.iter().map(|it| it.group).partition(|it| !stalled.contains(it))
            }
            _ => plan.groups.iter().map(|it| it.group).partition(|it| !stalled.contains(it)),
        };
        let is_permissioned = plan.roster.permissioned;
        // A recovery of the root group may drop blocks that had raised the version.
        let (version, epoch) = match plan.action.recovery() {
            Some((recovery, _)) => (0, Some(recovery.epoch)),
            None => (plan.version, None),
        };
        Goal { version, epoch, height, groups, is_permissioned, skipped }
    }

    /// Adds the skipped groups that are no longer stalled, and returns whether there are any.
    pub(super) fn resume(&mut self, stalled: &BTreeSet<GroupId>) -> bool {
        let before = self.groups.len();
        self.groups.extend(self.skipped.extract_if(.., |group| !stalled.contains(group)));
        self.groups.len() > before
    }

    /// Returns what a node still has to do.
    fn obstacle(&self, node: &Node, running: &[Node]) -> Option<String> {
        let root = node.hosted(GroupId::ROOT).filter(|root| root.sealed_height >= self.height);
        let Some(root) = root.filter(|_| node.view.version >= self.version) else {
            return Some(format!("{} is catching up", node.name));
        };
        let mut groups = self.groups.iter().filter_map(|group| node.group(*group));
        let late =
            groups.find(|group| Some(group.epoch) < self.epoch || !has_adopted(group, root, running))?;
        Some(match late.awaited.as_slice() {
            [] => format!("{} is changing the epoch of group {}", node.name, late.group),
            awaited => format!("group {} waits for {} to catch up", late.group, awaited.join(", ")),
        })
    }

    /// Whether a node still hears from the network.
    fn admits(&self, newest: &MembershipView, node: &Node) -> bool {
        let id = node.view.node_id;
        let is_listed = newest.validators.iter().any(|entry| entry.validator.node == id)
            || newest.followers.iter().any(|follower| follower.0 == id);
        (is_listed || !self.is_permissioned) && node.hosted(GroupId::ROOT).is_none_or(|root| !root.abandoned)
    }
}

fn has_adopted(group: &GroupMembership, root: &HostedGroup, running: &[Node]) -> bool {
    let awaits_absent = group.awaited.iter().any(|name| running.iter().all(|node| node.name != *name));
    let is_current = |hosted: &HostedGroup| {
        let sent = root.channels.iter().find(|it| it.group == group.group).map_or(0, |it| it.sent);
        let consumed =
            hosted.channels.iter().find(|it| it.group == GroupId::ROOT).map_or(0, |it| it.consumed);
        let is_starting = matches!(hosted.standing, Standing::Starting | Standing::Joining) && !awaits_absent;
        hosted.epoch == group.epoch && consumed >= sent && !is_starting
    };
    (group.settled || (awaits_absent && !group.starting)) && group.hosted.as_ref().is_none_or(is_current)
}

/// Waits for a goal and records the new members in `testnet.json`. Returns the awaited joiners that are not running.
///
/// # Errors
/// If the goal is not reached in time.
pub(super) async fn wait(
    nodes: &Nodes,
    goal: &Goal,
    timeout: Duration,
    context: &Context,
) -> Result<Vec<String>, CliError> {
    let mut waiting = Waiting::start();
    loop {
        let running = nodes.all().await;
        let best = running.iter().max_by_key(|node| (node.progress(), node.view.at.height));
        let best = best.ok_or_else(|| context.none_runs())?;
        let newest = &best.view;
        let mut admitted = running.iter().filter(|node| goal.admits(newest, node)).peekable();
        let obstacle = match admitted.peek() {
            Some(_) => admitted.find_map(|node| goal.obstacle(node, &running)),
            // A recovery may replace every node key that the ledger lists.
            None => goal.obstacle(best, &running),
        };
        let is_late = waiting.exceeds(timeout);
        if let Some(mut network) = nodes.local.clone().filter(|_| obstacle.is_none() || is_late) {
            network.record_members(newest)?;
        }
        let Some(obstacle) = obstacle else {
            let groups = newest.groups.iter().filter(|it| goal.groups.contains(&it.group));
            let awaited: BTreeSet<&String> = groups.flat_map(|it| &it.awaited).collect();
            return Ok(awaited.into_iter().cloned().collect());
        };
        if is_late {
            return Err(CliError::failed(format!(
                "the change is approved, but not in force after {} s: {obstacle}. It stays approved; run `{}`",
                timeout.as_secs(),
                context.command("explain")
            )));
        }
        waiting.pause(&obstacle, context).await;
    }
}
