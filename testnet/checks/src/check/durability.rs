//! The durability check: every host of a group reports each acknowledged transaction as committed
//! in the same block, unless a recovery has discarded that block.

use super::acknowledged::{Acknowledged, Journal, after};
use super::evidence::Evidence;
use super::report::{Finding, Verdict};
use super::{LiveNode, Network, Source};
use crate::Promise;
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::sleep;
use witan_rpc::{Bookmark, ClientError, Generation, RpcError, TransactionState, TxStatusView};

/// The maximum number of concurrent requests.
const CONCURRENCY: usize = 64;
/// The number of polling rounds, which gives lagging nodes time to catch up.
const POLLS: usize = 10;

pub(super) async fn check<S: Source>(
    network: &mut Network<'_, S>,
    journal: &Journal,
    generations: &[Generation],
) -> Finding {
    if journal.entries.is_empty() {
        let why = "no acknowledged transactions are recorded for this chain; run `witan testnet load` first";
        return Finding::skipped(Promise::Durability, why);
    }
    let mut finding = Finding::of(Promise::Durability);
    let kept = without_discarded(network, journal, generations).await;
    let mut open: Vec<(usize, &Acknowledged)> = Vec::new();
    for entry in kept.iter().copied() {
        let hosts = network.live_nodes.iter().enumerate().filter(|(_, it)| it.group(entry.group).is_some());
        open.extend(hosts.map(|(index, _)| (index, entry)));
    }
    let asked = open.len();
    for poll in 0..POLLS {
        if poll > 0 && !open.is_empty() {
            sleep(network.waits.look).await;
            network.refresh().await;
        }
        open = unconfirmed(network, open).await;
    }
    let (mut behind, mut reported) = (BTreeSet::new(), asked.saturating_sub(open.len()));
    let mut pruned = BTreeSet::new();
    for (index, entry) in open {
        let Some(live) = network.live_nodes.get(index) else { continue };
        let says = match live.source.transaction(entry.id).await {
            Ok(status) if is_behind(live, entry, &status) => {
                behind.insert(live.name().to_owned());
                continue;
            }
            Ok(status) if confirms(entry, &status) => {
                reported = reported.saturating_add(1);
                continue;
            }
            Ok(status) if status.status == TransactionState::Unknown && is_pruned(live, entry).await => {
                pruned.insert(live.name().to_owned());
                continue;
            }
            Ok(status) => {
                reported = reported.saturating_add(1);
                describe(&status)
            }
            Err(error) => {
                finding.add_gap(format!("{}: {error}", live.name()));
                continue;
            }
        };
        finding.add_violation(Evidence::Acknowledged {
            tx_id: entry.id.to_string(),
            acknowledged: format!("committed in block {} of group {}", entry.height, entry.group),
            node: live.name().to_owned(),
            says,
        });
    }
    for name in pruned {
        finding.add_gap(format!("transactions in blocks that {name} has pruned"));
    }
    for name in behind {
        finding.add_gap(format!("transactions in blocks that {name} has not executed yet"));
    }
    add_journal_gaps(&mut finding, journal, kept.len());
    let (count, names) = (kept.len(), network.names());
    finding.covered = format!("{count} acknowledged transactions, {reported} responses from {names}");
    if reported == 0 {
        finding.verdict = Verdict::NotJudged;
    }
    finding
}

/// Returns the entries whose blocks no recovery has discarded.
async fn without_discarded<'j, S: Source>(
    network: &Network<'_, S>,
    journal: &'j Journal,
    generations: &[Generation],
) -> Vec<&'j Acknowledged> {
    let mut chains: BTreeMap<_, (Generation, Vec<&Acknowledged>)> = BTreeMap::new();
    for (entry, generation) in journal.entries.iter().zip(generations) {
        chains
            .entry((entry.group, generation.to_string()))
            .or_insert((*generation, Vec::new()))
            .1
            .push(entry);
    }
    let mut kept = Vec::new();
    for (generation, mut entries) in chains.into_values() {
        entries.sort_by_key(|entry| entry.height);
        // A recovery discards the end of a generation, so a binary search finds the first lost block.
        let (mut low, mut high) = (0_usize, entries.len());
        while let Some(entry) = entries.get(low.midpoint(high)).filter(|_| low < high) {
            if is_discarded(network, after(entry.group, entry.height, Some(generation))).await {
                high = low.midpoint(high);
            } else {
                low = low.midpoint(high) + 1;
            }
        }
        kept.extend(entries.into_iter().take(low));
    }
    kept
}

/// A node cannot excuse its own loss: no other may accept the position.
async fn is_discarded<S: Source>(network: &Network<'_, S>, position: Bookmark) -> bool {
    let answers =
        join_all(network.live_nodes.iter().map(|live| live.source.check_positions(vec![position]))).await;
    answers.iter().all(Result::is_err)
        && answers.iter().any(|answer| matches!(answer, Err(ClientError::Rpc(RpcError::Abandoned { .. }))))
}

fn add_journal_gaps(finding: &mut Finding, journal: &Journal, kept: usize) {
    let discarded = journal.entries.len().saturating_sub(kept);
    if discarded > 0 {
        finding.add_gap(format!("{discarded} transactions in blocks that a recovery has discarded"));
    }
    if journal.older > 0 {
        finding.add_gap(format!(
            "{} transactions older than the newest {}",
            journal.older,
            journal.entries.len()
        ));
    }
    if journal.foreign > 0 {
        finding.add_gap(format!(
            "{} transactions of another chain, for example from before a reset",
            journal.foreign
        ));
    }
}

/// Returns the (node index, entry) pairs that the node does not confirm.
async fn unconfirmed<'j, S: Source>(
    network: &Network<'_, S>,
    open: Vec<(usize, &'j Acknowledged)>,
) -> Vec<(usize, &'j Acknowledged)> {
    let ask = |(index, entry): (usize, &'j Acknowledged)| async move {
        let reported = match network.live_nodes.get(index) {
            Some(live) => live.source.transaction(entry.id).await.ok(),
            None => None,
        };
        (!reported.is_some_and(|reported| confirms(entry, &reported))).then_some((index, entry))
    };
    stream::iter(open)
        .map(ask)
        .buffer_unordered(CONCURRENCY)
        .filter_map(|kept| async move { kept })
        .collect()
        .await
}

/// Whether the reported status matches the acknowledgement.
fn confirms(entry: &Acknowledged, reported: &TxStatusView) -> bool {
    reported.status == TransactionState::Committed
        && reported.group == Some(entry.group)
        && reported.height == Some(entry.height)
}

/// Whether the node has yet to execute the deciding block.
fn is_behind<S: Source>(live: &LiveNode<'_, S>, entry: &Acknowledged, reported: &TxStatusView) -> bool {
    let reached = live.group(entry.group).is_some_and(|status| status.height >= entry.height);
    !reached && !reported.status.is_executed()
}

fn describe(reported: &TxStatusView) -> String {
    match (reported.group, reported.height) {
        (Some(group), Some(height)) => {
            format!("{} in block {height} of group {group}", reported.status.name())
        }
        _ => reported.status.name().to_owned(),
    }
}

async fn is_pruned<S: Source>(live: &LiveNode<'_, S>, entry: &Acknowledged) -> bool {
    matches!(
        live.source.blocks(entry.group, entry.height, 1).await,
        Err(ClientError::Rpc(RpcError::Pruned { .. }))
    )
}
