//! Starting, following and cancelling slot moves.

use super::describe_slots;
use crate::context::Context;
use crate::error::CliError;
use crate::output::{self, Table};
use crate::support::clock::unix_ms;
use crate::support::governance::{self, Options, Report, Status};
use crate::support::nodes::{Node, Nodes};
use crate::support::remote::failed;
use crate::support::text::plural;
use crate::support::views::slot_map;
use futures::future::join_all;
use std::time::{Duration, Instant};
use witan_ledger::{SLOTS, SlotMap};
use witan_rpc::{MoveList, MoveState, MoveView, ShardChange, ShardState};
use witan_types::{Action, GroupId, SlotAssignment};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const NOTE_INTERVAL: Duration = Duration::from_secs(5);

/// Parses `FIRST..LAST` or a single slot.
pub(super) fn slot_range(text: &str) -> Result<(u16, u16), String> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let range =
        first.parse().ok().zip(last.parse().ok()).filter(|(first, last)| first <= last && *last < SLOTS);
    range.ok_or_else(|| format!("expected FIRST..LAST with 0 <= FIRST <= LAST <= {}", SLOTS - 1))
}

/// A node's view of the shards and their slots.
pub(super) struct Layout {
    pub(super) map: SlotMap,
    /// The shards that are not retired.
    pub(super) shards: Vec<GroupId>,
    pub(super) moves: MoveList,
}

impl Layout {
    pub(super) async fn of(node: &Node) -> Result<Layout, CliError> {
        // In this order, a move that ends in between is still listed.
        let moves = node.client.moves().await.map_err(failed)?;
        let shards = node.client.shards().await.map_err(failed)?;
        Ok(Layout { map: slot_map(&shards), shards: shards.iter().map(|shard| shard.group).collect(), moves })
    }

    /// The shards that are neither starting nor being drained.
    pub(super) fn active(&self) -> Vec<GroupId> {
        self.shards.iter().copied().filter(|group| stage_of(&self.moves, *group).is_none()).collect()
    }

    /// Fails unless a shard may own slots.
    pub(super) fn require_serving(&self, group: GroupId) -> Result<(), CliError> {
        Err(CliError::failed(match stage_of(&self.moves, group) {
            Some(ShardState::Starting) => format!("shard {group} has not started yet"),
            Some(ShardState::Leaving | ShardState::Retired) => format!("shard {group} was drained"),
            _ if !self.shards.contains(&group) => format!("there is no shard {group}"),
            _ => return Ok(()),
        }))
    }

    /// Returns the ranges with a slot that changes its owner, or the reason for which the root group would refuse them.
    pub(super) fn check(&self, ranges: &[SlotAssignment]) -> Result<Vec<SlotAssignment>, CliError> {
        ranges.iter().try_for_each(|range| self.require_serving(range.to))?;
        let moves_slot = |range: &SlotAssignment, slot: u16| {
            (range.first..=range.last).contains(&slot) && self.map.owner_of_slot(slot) != range.to
        };
        for busy in self.moves.items.iter().filter(|item| !item.stage.is_final()) {
            let mut slots = busy.slots.iter().flat_map(|it| it.first..=it.last);
            if let Some(slot) = slots.find(|slot| ranges.iter().any(|range| moves_slot(range, *slot))) {
                return Err(CliError::failed(format!(
                    "slot {slot} is in move {}, which has not finished",
                    busy.id
                )));
            }
        }
        Ok(ranges
            .iter()
            .copied()
            .filter(|it| (it.first..=it.last).any(|slot| moves_slot(it, slot)))
            .collect())
    }
}

fn stage_of(list: &MoveList, group: GroupId) -> Option<ShardState> {
    list.shards.iter().find(|shard| shard.group == group).map(|shard| shard.stage)
}

/// Approves the moves. On a local network, it returns once they have finished on every running node.
pub(super) async fn run(
    nodes: &Nodes,
    ranges: &[SlotAssignment],
    options: &Options,
    context: &Context,
) -> Result<Report, CliError> {
    let node = nodes.best(context).await?;
    let layout = Layout::of(&node).await?;
    enact(nodes, (&node, &layout), Action::MoveSlots { ranges: layout.check(ranges)? }, options, context)
        .await
}

/// Approves an action on slots or shards. On a local network, it returns once every running node has completed it.
pub(super) async fn enact(
    nodes: &Nodes,
    (node, before): (&Node, &Layout),
    action: Action,
    options: &Options,
    context: &Context,
) -> Result<Report, CliError> {
    if let Some(starting) = node.view.groups.iter().find(|it| it.starting && it.group != GroupId::ROOT) {
        return Err(CliError::failed(format!(
            "shard {} is changing its epoch: try again afterwards",
            starting.group
        )));
    }
    let (mut report, _) = governance::propose(nodes, (action.clone(), Vec::new()), options, context).await?;
    if report.status == Status::Approved && nodes.is_local() {
        let first = before.moves.items.last().map_or(1, |item| item.id + 1);
        wait(nodes, (&action, first), options.timeout, context).await?;
        report.status = Status::InForce;
    }
    Ok(report)
}

pub(super) async fn cancel(id: u32, options: &Options, context: &Context) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let moves = nodes.best(context).await?.client.moves().await.map_err(failed)?;
    match moves.items.iter().find(|item| item.id == id).map(|item| item.stage) {
        None | Some(MoveState::Cleaning | MoveState::Done | MoveState::Cancelling | MoveState::Cancelled) => {
            let list = context.command("shard moves");
            Err(CliError::failed(format!("move {id} is not in a stage that can be cancelled: see `{list}`")))
        }
        // It does not wait for the end, since the usual reason to cancel is a target that does not answer.
        Some(_) => {
            let action = (Action::CancelMove { id }, Vec::new());
            governance::propose(&nodes, action, options, context).await?.0.print(context);
            Ok(())
        }
    }
}

/// Whether a node has completed an action. `list` has only the action's moves.
fn is_complete(action: &Action, list: &MoveList) -> bool {
    match action {
        Action::AddShard { group, .. } => list.next_group > *group && stage_of(list, *group).is_none(),
        Action::DrainShard { group, .. } => stage_of(list, *group) == Some(ShardState::Retired),
        _ => !list.items.is_empty() && list.items.iter().all(|it| it.stage.is_final()),
    }
}

/// Waits until every responding node has completed an action, whose moves count from `first`.
async fn wait(
    nodes: &Nodes,
    (action, first): (&Action, u32),
    timeout: Duration,
    context: &Context,
) -> Result<(), CliError> {
    let (started, mut noted) = (Instant::now(), Instant::now());
    loop {
        let mut lists = ask_all(nodes).await;
        lists.iter_mut().for_each(|list| list.items.retain(|item| item.id >= first));
        let is_over = lists.iter().all(|list| is_complete(action, list));
        let MoveList { items, shards, .. } = merge(lists).ok_or_else(|| context.none_runs())?;
        if let Some(MoveView { id, source, .. }) =
            items.iter().find(|item| item.stage == MoveState::Cancelled)
        {
            return Err(CliError::failed(format!(
                "move {id} was cancelled, and shard {source} keeps its slots"
            )));
        } else if is_over {
            return Ok(());
        }
        let open = items.iter().filter(|item| !item.stage.is_final());
        let mut open: Vec<String> =
            open.map(|item| format!("move {}: {}", item.id, progress(item))).collect();
        if open.is_empty() {
            open.extend(shards.iter().filter(|it| it.stage != ShardState::Retired).map(describe_shard));
        }
        let state = if open.is_empty() { "a node is catching up".into() } else { open.join("; ") };
        if started.elapsed() >= timeout {
            let (seconds, list) = (timeout.as_secs(), context.command("shard moves"));
            return Err(CliError::failed(format!(
                "not finished after {seconds} s, and still running (`{list}`): {state}"
            )));
        }
        if noted.elapsed() >= NOTE_INTERVAL {
            noted = Instant::now();
            context.output.note(&format!("Still waiting: {state}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn ask_all(nodes: &Nodes) -> Vec<MoveList> {
    join_all(nodes.admitted().await.iter().map(|node| node.client.moves()))
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// The newest list, with each move's details from a node that hosts its source.
fn merge(lists: Vec<MoveList>) -> Option<MoveList> {
    let mut newest =
        lists.iter().max_by_key(|list| (list.map_version, list.items.last().map(|it| it.id)))?.clone();
    for item in newest.items.iter_mut().filter(|item| item.stage == MoveState::Copying) {
        let mut others = lists.iter().flat_map(|list| &list.items);
        if let Some(detailed) = others.find(|other| other.id == item.id && other.sent_entries.is_some()) {
            item.clone_from(detailed);
        }
    }
    Some(newest)
}

fn progress(item: &MoveView) -> String {
    let stage = format!("{:?}", item.stage).to_lowercase();
    let left = item.drain_at_ms.map(|at_ms| at_ms.saturating_sub(unix_ms()).div_ceil(1_000));
    match (&item.obstacle, left, item.sent_entries) {
        (Some(obstacle), ..) => format!("{stage}, stuck. {obstacle}"),
        (None, Some(seconds), _) => {
            format!("copied; handover in {seconds} s, when older transactions have expired")
        }
        (None, None, Some(1)) => format!("{stage}, 1 entry sent"),
        (None, None, Some(sent)) => format!("{stage}, {sent} entries sent"),
        (None, None, None) => stage,
    }
}

fn describe_shard(ShardChange { group, stage, obstacle }: &ShardChange) -> String {
    let obstacle = obstacle.as_ref().map(|obstacle| format!(", and stuck. {obstacle}")).unwrap_or_default();
    output::lines([format!("shard {group} is {}{obstacle}", format!("{stage:?}").to_lowercase())])
}

pub(super) async fn list(context: &Context) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let list = match merge(ask_all(&nodes).await) {
        Some(list) => list,
        None => nodes.best(context).await?.client.moves().await.map_err(failed)?,
    };
    let mut table = Table::new(["MOVE", "FROM", "TO", "SLOTS", "COUNT", "STAGE"]);
    for item in &list.items {
        let (ranges, count) = describe_slots(&item.slots);
        let (id, source, target) = (item.id.to_string(), item.source.to_string(), item.target.to_string());
        table.row([id, source, target, ranges, count.to_string(), progress(item)]);
    }
    let mut lines = vec![if list.items.is_empty() { "No slot has moved.".into() } else { table.to_string() }];
    lines.extend(list.shards.iter().map(describe_shard));
    lines.extend(list.rebalancer.iter().map(|it| {
        format!(
            "{} may move up to {} every {} s",
            it.account,
            plural(it.max_slots, "slot"),
            it.interval_seconds
        )
    }));
    context.output.result(&list, || lines.join("\n"));
    Ok(())
}
