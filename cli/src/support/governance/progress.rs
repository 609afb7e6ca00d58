//! The wait until the running nodes of a local network have applied a change.

use super::Plan;
use crate::context::Context;
use crate::error::CliError;
use crate::support::nodes::{Node, Nodes};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use witan_rpc::parameter::At;
use witan_rpc::{
    ClientError, GroupMembership, HostedGroup, MembershipView, RpcError, Standing, ValidatorState,
};
use witan_types::{Epoch, GroupId, Height};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const NOTE_INTERVAL: Duration = Duration::from_secs(5);

/// Paces a polling loop, and now and then tells the user what it waits for.
pub(crate) struct Waiting {
    started: Instant,
    noted: Instant,
}

impl Waiting {
    pub(crate) fn start() -> Waiting {
        Waiting { started: Instant::now(), noted: Instant::now() }
    }

    pub(crate) fn exceeds(&self, timeout: Duration) -> bool {
        self.started.elapsed() >= timeout
    }

    pub(crate) async fn pause(&mut self, obstacle: &str, context: &Context) {
        if self.noted.elapsed() >= NOTE_INTERVAL {
            self.noted = Instant::now();
            context.output.note(&format!("Still waiting: {obstacle}."));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The state that every running node has to reach.
pub(crate) struct Goal {
    version: u64,
    /// A height of the root group that includes the change.
    height: Height,
    /// The groups that have to adopt the change.
    groups: Vec<GroupId>,
    /// The epoch that a recovery imposes.
    epoch: Option<Epoch>,
    /// Whether the change concerns members or engines. Other changes do not wait for joiners.
    awaits_joiners: bool,
    /// The groups that the change concerns too, but that cannot adopt it for lack of a quorum.
    pub(super) skipped: Vec<GroupId>,
}

impl Goal {
    pub(crate) fn of(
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
        // A recovery of the root group may drop blocks that had raised the version.
        let (version, epoch) = match plan.action.recovery() {
            Some((recovery, _)) => (0, Some(recovery.epoch)),
            None => (plan.version, None),
        };
        let awaits_joiners = !plan.groups.is_empty() || epoch.is_some();
        Goal { version, epoch, height, groups, awaits_joiners, skipped }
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
            groups.find(|group| Some(group.epoch) < self.epoch || !self.has_adopted(group, root, running))?;
        Some(match late.awaited.as_slice() {
            [] => format!("{} is changing the epoch of group {}", node.name, late.group),
            awaited => format!("group {} waits for {} to catch up", late.group, awaited.join(", ")),
        })
    }

    fn has_adopted(&self, group: &GroupMembership, root: &HostedGroup, running: &[Node]) -> bool {
        let awaits_absent = group.awaited.iter().any(|name| {
            !self.awaits_joiners || !running.iter().any(|node| node.name == *name && can_enrol(node))
        });
        let is_current = |hosted: &HostedGroup| {
            let sent = root.channels.iter().find(|it| it.group == group.group).map_or(0, |it| it.sent);
            let consumed =
                hosted.channels.iter().find(|it| it.group == GroupId::ROOT).map_or(0, |it| it.consumed);
            let is_starting =
                matches!(hosted.standing, Standing::Starting | Standing::Joining) && !awaits_absent;
            hosted.epoch == group.epoch && consumed >= sent && !is_starting
        };
        (group.settled || (awaits_absent && !group.starting)) && group.hosted.as_ref().is_none_or(is_current)
    }
}

/// Whether a joiner takes its seat without its owner's help: it holds its new key, and its voting is not paused.
fn can_enrol(node: &Node) -> bool {
    let mut staying = node.view.validators.iter().filter(|it| it.state != ValidatorState::Leaving);
    let Some(own) = staying.find(|it| it.validator.name == node.name) else { return true };
    let has_key =
        node.view.keys.as_ref().is_none_or(|keys| keys.iter().any(|key| key.0.0 == own.validator.key.0));
    let is_paused =
        |root: &HostedGroup| root.standing == Standing::Voting && !root.voters.contains(&node.name);
    has_key && !node.hosted(GroupId::ROOT).is_some_and(is_paused)
}

fn has_quorum(node: &Node) -> bool {
    node.hosted(GroupId::ROOT).is_some_and(|root| root.has_quorum)
}

/// Whether a node is on a branch that a recovery discarded, which it cannot know while it is cut off. Its heights and
/// versions then mean nothing. `None` if the blocks cannot be compared yet.
async fn is_lost(node: &Node, best: &Node) -> Option<bool> {
    // An admitted node fetches a lost shard anew.
    let is_final = |group: GroupId| group == GroupId::ROOT || !best.admits(node);
    let mut groups = node.view.groups.iter().filter(|it| is_final(it.group));
    let is_abandoned = groups.any(|it| it.hosted.as_ref().is_some_and(|hosted| hosted.abandoned));
    if is_abandoned || has_quorum(node) || !has_quorum(best) {
        return Some(is_abandoned);
    }
    // Unsealed blocks do not count, because the node drops them by itself.
    let sealed = |node: &Node| node.hosted(GroupId::ROOT).map_or(0, |root| root.sealed_height);
    let at = At::Height(sealed(node).min(sealed(best)));
    let id = async |node: &Node| {
        node.client.block(GroupId::ROOT, at, Default::default()).await.map(|it| it.block_id)
    };
    match (id(node).await, id(best).await) {
        (Ok(own), Ok(kept)) => Some(own != kept),
        // It is so far behind that it meets no goal.
        (_, Err(ClientError::Rpc(RpcError::Pruned { .. }))) => Some(false),
        _ => None,
    }
}

/// Waits for a goal and records the new members in `testnet.json`. Returns the awaited joiners that cannot enrol, and
/// the nodes on a lost branch.
///
/// # Errors
/// If the goal is not reached in time.
pub(super) async fn wait(
    nodes: &Nodes,
    goal: &Goal,
    timeout: Duration,
    context: &Context,
) -> Result<(Vec<String>, Vec<String>), CliError> {
    let mut waiting = Waiting::start();
    loop {
        let (running, is_incomplete) = nodes.all_so_far().await;
        let best = running.iter().max_by_key(|node| (has_quorum(node), node.progress(), node.view.at.height));
        let best = best.ok_or_else(|| context.none_runs())?;
        let newest = &best.view;
        let (mut lost, mut unknown) = (Vec::new(), None);
        for node in &running {
            match is_lost(node, best).await {
                Some(true) => lost.push(node.name.clone()),
                None if best.admits(node) => unknown = Some(format!("{} has no quorum", node.name)),
                _ => {}
            }
        }
        let mut admitted =
            running.iter().filter(|node| best.admits(node) && !lost.contains(&node.name)).peekable();
        let obstacle = match admitted.peek() {
            _ if is_incomplete => Some("a node is starting or installing a snapshot".to_owned()),
            Some(_) => admitted.find_map(|node| goal.obstacle(node, &running)).or(unknown),
            // A recovery may replace every node key that the ledger lists.
            None => goal.obstacle(best, &running),
        };
        let is_late = waiting.exceeds(timeout);
        if let Some(mut network) = nodes.local.clone().filter(|_| obstacle.is_none() || is_late) {
            network.record_members(newest)?;
        }
        let Some(obstacle) = obstacle else {
            let groups =
                newest.groups.iter().filter(|it| goal.awaits_joiners && goal.groups.contains(&it.group));
            let awaited: BTreeSet<&String> = groups.flat_map(|it| &it.awaited).collect();
            return Ok((awaited.into_iter().cloned().collect(), lost));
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
