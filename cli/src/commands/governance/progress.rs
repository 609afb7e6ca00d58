//! The wait until the running nodes of a local network have applied a change.

use super::{Node, Nodes, Plan};
use crate::context::Context;
use crate::error::CliError;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use witan_rpc::{GroupMembership, HostedGroup, MembershipView, Standing};
use witan_types::{Action, Epoch, GroupId, Height};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const NOTE_INTERVAL: Duration = Duration::from_secs(5);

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
        let (groups, skipped): (Vec<GroupId>, Vec<GroupId>) = match &plan.action {
            Action::Recover { recovery } => (vec![recovery.group], Vec::new()),
            _ if plan.groups.is_empty() => {
                view.groups.iter().map(|it| it.group).partition(|it| !stalled.contains(it))
            }
            _ => plan.groups.iter().map(|it| it.group).partition(|it| !stalled.contains(it)),
        };
        let is_permissioned = plan.roster.permissioned;
        // A recovery of the root group may drop blocks that had raised the version.
        let (version, epoch) = match &plan.action {
            Action::Recover { recovery } => (0, Some(recovery.epoch)),
            _ => (plan.version, None),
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
        !self.is_permissioned
            || newest.validators.iter().any(|entry| entry.validator.node == id)
            || newest.followers.iter().any(|follower| follower.0 == id)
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
    let (started, mut noted) = (Instant::now(), Instant::now());
    loop {
        let running = nodes.all().await;
        let newest = running.iter().map(|node| &node.view).max_by_key(|view| (view.version, view.at.height));
        let newest = newest.ok_or_else(|| context.none_runs())?;
        let mut admitted = running.iter().filter(|node| goal.admits(newest, node));
        let obstacle = admitted.find_map(|node| goal.obstacle(node, &running));
        let is_late = started.elapsed() >= timeout;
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
        if noted.elapsed() >= NOTE_INTERVAL {
            noted = Instant::now();
            context.output.note(&format!("Still waiting: {obstacle}."));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
