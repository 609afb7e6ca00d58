//! `witan chain repair`: reconnects two shards whose channels a forced recovery has broken.

mod in_doubt;

use crate::context::Context;
use crate::error::CliError;
use crate::output::lines;
use crate::support::governance::{self, Options, Report, Status, Waiting};
use crate::support::nodes::{Node, Nodes};
use crate::support::remote::failed;
use in_doubt::{Fate, InDoubt, Side};
use serde::Serialize;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;
use witan_rpc::methods::ListMoves;
use witan_rpc::{ChannelView, ShardState};
use witan_types::action::MAX_REPAIR_COMMITS;
use witan_types::{Action, GroupId, TxId};

/// The time for a current copy to pass what another node has seen: two heartbeats.
const LAG_TIME: Duration = Duration::from_secs(2);

pub(super) const EXAMPLE: &str = "\
Example:
  witan chain repair --dry-run
  witan chain repair --rpc URL,URL --from operator.key

Name a host of each shard with --rpc. One run repairs one pair of shards. Keep the list that it prints: a repair does not
restore lost writes.";

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// The two shards [default: the first broken pair]
    #[arg(long, value_name = "A,B", value_parser = parse_pair)]
    shards: Option<Pair>,
    /// Apply this prepared transaction, whose outcome its coordinator has lost or pruned
    #[arg(long, value_name = "TX_ID", value_delimiter = ',')]
    apply: Vec<TxId>,
    #[command(flatten)]
    options: Options,
}

/// Two shards, in ascending order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
struct Pair(GroupId, GroupId);

impl Pair {
    fn of(one: GroupId, other: GroupId) -> Pair {
        Pair(one.min(other), one.max(other))
    }
}

fn parse_pair(text: &str) -> Result<Pair, String> {
    let shard = |text: &str| text.trim().parse().ok().map(GroupId).filter(|it| *it != GroupId::ROOT);
    let pair = text.split_once(',').and_then(|(one, other)| Some(Pair::of(shard(one)?, shard(other)?)));
    pair.filter(|pair| pair.0 != pair.1).ok_or_else(|| "expected two different shards, such as 1,2".into())
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Repaired {
    #[serde(flatten)]
    report: Report,
    in_doubt: Vec<InDoubt>,
    /// The pairs that need another run.
    remaining: BTreeSet<Pair>,
}

pub(super) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let earlier = survey(&nodes, context).await?;
    let mut remaining = broken_pairs(&earlier, &nodes, context).await?;
    let Some(pair @ Pair(group, other)) = args.shards.or(remaining.first().copied()) else {
        if !args.apply.is_empty() {
            return Err(CliError::failed("no channel is broken, so --apply needs --shards"));
        }
        if unverified_pair(&earlier).is_none() {
            return report_intact(&earlier, context);
        }
        // An intact channel is unverified for a moment after a recovery.
        tokio::time::sleep(LAG_TIME).await;
        return report_intact(&survey(&nodes, context).await?, context);
    };
    let side = |shard: GroupId| host(&earlier, shard).map(|node| Side { shard, node, all: &earlier });
    let sides = [side(group)?, side(other)?];
    let list = in_doubt::list(sides, &args.apply, &args.options, context).await?;
    let applies = list.items.iter().filter(|it| it.fate == Fate::Apply);
    let commits: Vec<TxId> = applies.map(|it| it.tx_id.0).take(MAX_REPAIR_COMMITS).collect();
    let reconnects = commits.len() < MAX_REPAIR_COMMITS;
    let action = plan(pair, commits, &earlier, &survey(&nodes, context).await?).await?;
    let proposed = governance::propose(&nodes, (action, list.notes()), &args.options, context).await?;
    let report = governance::complete(&nodes, proposed, &args.options, context).await?;
    if reconnects {
        remaining.remove(&pair);
    } else {
        remaining.insert(pair);
    }
    if reconnects && report.status == Status::InForce {
        let mut waiting = Waiting::start();
        while list.holds_locks(sides).await? {
            if waiting.exceeds(args.options.timeout) {
                let explain = context.command("explain");
                return Err(CliError::failed(format!(
                    "the repair is in force, but locks remain: run `{explain}`"
                )));
            }
            waiting.pause("the shards are releasing their locks", context).await;
        }
    }
    let result = Repaired { report, in_doubt: list.items, remaining };
    let again =
        |Pair(one, other): &Pair| format!("Shards {one} and {other} need another run of this command.");
    let text = std::iter::once(result.report.describe(context)).chain(result.remaining.iter().map(again));
    context.output.result(&result, || lines(text));
    Ok(())
}

async fn survey(nodes: &Nodes, context: &Context) -> Result<Vec<Node>, CliError> {
    let (best, mut others) = nodes.best_and_others(context).await?;
    others.retain(|node| best.admits(node));
    others.push(best);
    Ok(others)
}

/// Two shards whose channels are broken, if there are any.
pub(super) async fn find_broken(nodes: &Nodes, context: &Context) -> Result<Option<[GroupId; 2]>, CliError> {
    let pairs = broken_pairs(&survey(nodes, context).await?, nodes, context).await?;
    Ok(pairs.first().map(|pair| [pair.0, pair.1]))
}

/// The pairs that a node reports, or whose counts disagree. Damage under release 0.1.2 may go unreported.
async fn broken_pairs(
    earlier: &[Node],
    nodes: &Nodes,
    context: &Context,
) -> Result<BTreeSet<Pair>, CliError> {
    let Some(best) = earlier.last() else { return Ok(BTreeSet::new()) };
    let (mut pairs, mut suspects) = (BTreeSet::new(), BTreeSet::new());
    for entry in earlier.iter().flat_map(|node| &node.view.groups) {
        // A copy that is catching up may be between a loss and its repair.
        let Some(hosted) = entry.hosted.as_ref().filter(|it| it.is_current) else { continue };
        pairs.extend(hosted.broken_channels.iter().map(|other| Pair::of(entry.group, *other)));
        suspects.extend(hosted.unverified_channels.iter().map(|other| Pair::of(entry.group, *other)));
        if entry.generation > 0 || entry.recovered_at.is_some() {
            suspects.extend(best.view.groups.iter().map(|it| Pair::of(entry.group, it.group)));
        }
    }
    let has_gap = |&Pair(one, other): &Pair, later: &[Node]| {
        [(one, other), (other, one)].into_iter().any(|(from, to)| {
            resume_positions(earlier, later, from, to).is_ok_and(|it| *it.start() > 0)
                || [earlier, later].iter().all(|nodes| has_lost_opening(nodes, from, to))
        })
    };
    suspects.retain(|it| it.0 != GroupId::ROOT && !pairs.contains(it) && has_gap(it, earlier));
    if !suspects.is_empty() {
        tokio::time::sleep(LAG_TIME).await;
        let later = survey(nodes, context).await?;
        // Closing a channel counts all its messages as acknowledged.
        let mut closing = best.client.call(&ListMoves {}).await.map_err(failed)?.shards;
        closing.retain(|it| matches!(it.stage, ShardState::Leaving | ShardState::Retired));
        let is_open = |pair: &Pair| closing.iter().all(|it| it.group != pair.0 && it.group != pair.1);
        pairs.extend(suspects.into_iter().filter(|it| is_open(it) && has_gap(it, &later)));
    }
    Ok(pairs)
}

/// Whether a recovered shard has nothing left to send to one that has not heard from it. An acknowledgement of dropped
/// messages has then deleted its new ones, although the counts agree.
fn has_lost_opening(nodes: &[Node], from: GroupId, to: GroupId) -> bool {
    let sender = host(nodes, from).ok().and_then(|node| node.group(from));
    let receiver = host(nodes, to).ok().and_then(|node| node.hosted(to));
    sender.is_some_and(|it| !it.starting)
        && receiver.is_some_and(|it| it.unverified_channels.contains(&from))
        && Counts::of(nodes, from, to).is_ok_and(|it| it.sent == it.acknowledged)
}

/// A pair whose channels a current copy does not report as intact.
fn unverified_pair(nodes: &[Node]) -> Option<Pair> {
    nodes.iter().flat_map(|node| &node.view.groups).find_map(|entry| {
        let hosted = entry.hosted.as_ref().filter(|it| it.is_current)?;
        Some(Pair::of(entry.group, *hosted.unverified_channels.first().or(hosted.broken_channels.first())?))
    })
}

/// Reports that nothing is broken, which only the hosts of all shards can tell.
fn report_intact(nodes: &[Node], context: &Context) -> Result<(), CliError> {
    for entry in nodes.last().iter().flat_map(|best| &best.view.groups).filter(|it| it.group != GroupId::ROOT)
    {
        host(nodes, entry.group)?;
    }
    if let Some(Pair(one, other)) = unverified_pair(nodes) {
        return Err(CliError::failed(format!(
            "cannot tell yet whether the channels between shards {one} and {other} are broken. If this lasts, repair them \
             with --shards {one},{other}, which loses nothing if they are intact"
        )));
    }
    let result = serde_json::json!({ "status": Status::Unchanged, "inDoubt": [], "remaining": [] });
    context.output.result(&result, || lines(["Nothing to do: no node reports a broken channel."]));
    Ok(())
}

/// The node with the newest copy of a running shard.
fn host(nodes: &[Node], shard: GroupId) -> Result<&Node, CliError> {
    let latest = nodes.iter().filter_map(|node| node.group(shard)).map(|entry| entry.epoch).max();
    let latest = latest.ok_or_else(|| CliError::failed(format!("there is no shard {shard}")))?;
    let copies = nodes.iter().filter_map(|node| Some((node, node.hosted(shard)?)));
    let current = copies.filter(|(_, it)| in_doubt::is_current(it) && it.epoch == latest);
    let newest = current.max_by_key(|(_, it)| it.height).map(|(node, _)| node);
    newest.ok_or_else(|| {
        CliError::failed(format!(
            "no responding node has a current copy of shard {shard}: start its members, and name one with --rpc"
        ))
    })
}

/// The action that repairs a pair. One that another operator has approved is preferred if it does the same.
async fn plan(
    Pair(group, other): Pair,
    commits: Vec<TxId>,
    earlier: &[Node],
    later: &[Node],
) -> Result<Action, CliError> {
    let forth = resume_positions(earlier, later, group, other)?;
    let back = resume_positions(earlier, later, other, group)?;
    let action = |outgoing: u64, incoming: u64| Action::RepairChannels {
        group,
        other,
        outgoing,
        incoming,
        commits: commits.clone(),
    };
    let is_equivalent = |it: &Action| {
        matches!(it, &Action::RepairChannels { outgoing, incoming, .. }
            if forth.contains(&outgoing) && back.contains(&incoming) && *it == action(outgoing, incoming))
    };
    let pending = host(later, group)?.client.configuration().await.map_err(failed)?.protocol7_approvals;
    let approved = pending.into_iter().filter_map(|it| it.change.action).find(is_equivalent);
    Ok(approved.unwrap_or_else(|| action(*forth.start(), *back.start())))
}

fn resume_positions(
    earlier: &[Node],
    later: &[Node],
    from: GroupId,
    to: GroupId,
) -> Result<RangeInclusive<u64>, CliError> {
    Ok(Counts::of(earlier, from, to)?.resume_positions(Counts::of(later, from, to)?))
}

/// The messages of one channel in one survey. The first two counts are the sender's, and the others the receiver's.
#[derive(Clone, Copy)]
struct Counts {
    sent: u64,
    acknowledged: u64,
    consumed: u64,
    sealed_consumed: u64,
}

impl Counts {
    fn of(nodes: &[Node], from: GroupId, to: GroupId) -> Result<Counts, CliError> {
        let count = |shard: GroupId, other: GroupId, field: fn(&ChannelView) -> u64| {
            let mut channels = host(nodes, shard)?.hosted(shard).into_iter().flat_map(|it| &it.channels);
            Ok::<u64, CliError>(channels.find(|it| it.group == other).map_or(0, field))
        };
        Ok(Counts {
            sent: count(from, to, |it| it.sent)?,
            acknowledged: count(from, to, |it| it.acknowledged)?,
            consumed: count(to, from, |it| it.consumed)?,
            sealed_consumed: count(to, from, |it| it.sealed_consumed)?,
        })
    }

    /// The positions at which the channel can resume without losing a message. They start at 0 if its ends agree. Each end
    /// is compared with a later survey of the other, so that messages in flight do not look like a loss.
    fn resume_positions(self, later: Counts) -> RangeInclusive<u64> {
        let is_broken = self.sealed_consumed > later.sent || self.acknowledged > later.consumed;
        let highest = self.sealed_consumed.max(self.acknowledged);
        if is_broken { highest..=highest } else { 0..=highest }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_at_either_end_counts_only_if_it_outlasts_a_survey() {
        let intact = Counts { sent: 9, acknowledged: 5, consumed: 8, sealed_consumed: 7 };
        let lost_messages = Counts { sent: 6, ..intact };
        let lost_consumption = Counts { consumed: 4, sealed_consumed: 4, ..intact };
        assert_eq!(intact.resume_positions(intact), 0..=7);
        for (counts, position) in [(lost_messages, 7), (lost_consumption, 5)] {
            assert_eq!(counts.resume_positions(counts), position..=position);
            assert_eq!(counts.resume_positions(intact), 0..=position);
        }
    }
}
