//! `witan shard rebalance`: measures the slots, plans moves, and shows the expected balance.

use super::moves;
use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::governance::{Options, Report};
use crate::support::nodes::{Node, Nodes};
use crate::support::text::{self, plural};
use serde::Serialize;
use witan_ledger::SLOTS;
use witan_ledger::moves::planner::{Rebalance, rebalance};
use witan_rpc::{HotKey, SlotLoad};
use witan_types::{GroupId, SlotAssignment};

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// What to balance
    #[arg(long, value_enum, default_value_t = Measure::Slots)]
    by: Measure,
    /// Move nothing unless a shard exceeds the mean by more than this [default: 0 for slots, 10 for keys and bytes, 20 for load]
    #[arg(long, value_name = "PERCENT")]
    tolerance: Option<u32>,
    /// Run the plan
    #[arg(long)]
    apply: bool,
    #[command(flatten)]
    options: Options,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Measure {
    /// The number of slots
    Slots,
    /// The number of keys
    Keys,
    /// The size of keys and values
    Bytes,
    /// Key accesses per minute over the last 30 seconds
    Load,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Outcome {
    by: Measure,
    shards: Vec<Balance>,
    ranges: Vec<SlotAssignment>,
    hot_slots: Vec<u16>,
    /// Absent without `--apply`.
    #[serde(flatten)]
    report: Option<Report>,
}

#[derive(Serialize)]
struct Balance {
    group: GroupId,
    before: u64,
    after: u64,
}

/// Each slot's weight, and the busiest keys.
async fn measure(
    nodes: &Nodes,
    shards: &[GroupId],
    by: Measure,
) -> Result<(Vec<u64>, Vec<HotKey>), CliError> {
    let (mut weights, mut hot_keys) = (vec![u64::from(by == Measure::Slots); usize::from(SLOTS)], Vec::new());
    let running = nodes.admitted().await;
    for group in shards.iter().filter(|_| by != Measure::Slots) {
        let height = |node: &&Node| node.hosted(*group).map(|hosted| hosted.sealed_height);
        let host = running.iter().filter(|node| height(node).is_some()).max_by_key(height);
        let host = host.ok_or_else(|| {
            CliError::failed(format!(
                "no responding node hosts shard {group}: name one of its members with another --rpc"
            ))
        })?;
        let SlotLoad { keys, bytes, load, hot_keys: hot, .. } =
            host.client.slot_load(*group).await.map_err(CliError::failed)?;
        let measured = match by {
            Measure::Slots | Measure::Keys => keys,
            Measure::Bytes => bytes,
            Measure::Load => load,
        };
        weights
            .iter_mut()
            .zip(measured)
            .for_each(|(weight, measured)| *weight = weight.saturating_add(measured));
        hot_keys.extend(hot);
    }
    Ok((weights, hot_keys))
}

fn describe(outcome: &Outcome, hot_keys: &[HotKey]) -> String {
    let total: u128 = outcome.shards.iter().map(|shard| u128::from(shard.before)).sum();
    let share = |weight: u64| format!("{weight} ({}%)", u128::from(weight) * 100 / total.max(1));
    let mut table = Table::new(["GROUP", "NOW", "AFTER THE PLAN"]);
    outcome.shards.iter().for_each(|it| table.row([it.group.to_string(), share(it.before), share(it.after)]));
    let mut lines = vec![table.to_string()];
    for slot in &outcome.hot_slots {
        let busiest = hot_keys
            .iter()
            .filter(|key| key.slot == *slot && outcome.by == Measure::Load)
            .max_by_key(|it| it.load);
        let cause = busiest
            .map(|hot| format!(" Its busiest key is {}.", text::show(&hot.key, false)))
            .unwrap_or_default();
        lines.push(format!(
            "Slot {slot} alone exceeds a shard's share, and no move can split one key, {{tag}} or account.{cause}"
        ));
    }
    lines.join("\n")
}

/// A plan with the measurements behind it.
pub(super) struct Planned {
    pub(super) plan: Rebalance,
    /// The weight of each slot.
    pub(super) weights: Vec<u64>,
    hot_keys: Vec<HotKey>,
}

/// Measures the shards, and plans moves to those that are active.
pub(super) async fn plan(
    nodes: &Nodes,
    node: &Node,
    by: Measure,
    tolerance: Option<u32>,
) -> Result<Planned, CliError> {
    let layout = moves::Layout::of(node).await?;
    let (weights, hot_keys) = measure(nodes, &layout.shards, by).await?;
    let usual = match by {
        Measure::Slots => 0,
        Measure::Keys | Measure::Bytes => 10,
        Measure::Load => 20,
    };
    let plan = rebalance(&layout.map, &weights, &layout.active(), tolerance.unwrap_or(usual));
    Ok(Planned { plan, weights, hot_keys })
}

pub(super) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let Planned { plan: Rebalance { ranges, weights, hot_slots }, hot_keys, .. } =
        plan(&nodes, &nodes.best(context).await?, args.by, args.tolerance).await?;
    let narrow = |weight: u128| u64::try_from(weight).unwrap_or(u64::MAX);
    let balance = |(group, (before, after))| Balance { group, before: narrow(before), after: narrow(after) };
    let shards = weights.into_iter().map(balance).collect();
    let mut outcome = Outcome { by: args.by, shards, ranges, hot_slots, report: None };
    if !context.output.is_json() {
        context.output.text(&describe(&outcome, &hot_keys));
    }
    let count: usize = outcome.ranges.iter().map(|range| (range.first..=range.last).len()).sum();
    if args.apply {
        outcome.report = Some(moves::run(&nodes, &outcome.ranges, &args.options, context).await?);
    }
    context.output.result(&outcome, || match &outcome.report {
        _ if count == 0 => {
            "Nothing to move: the shards are within the tolerance, or no move would help.".into()
        }
        Some(report) => report.describe(context),
        None => format!("The plan moves {}. Add --apply to run it.", plural(count, "slot")),
    });
    Ok(())
}
