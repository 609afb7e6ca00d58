//! The durability check: every host of a group reports each acknowledged transaction as committed
//! in the same block.

use super::acknowledged::{Acknowledged, Journal};
use super::evidence::Evidence;
use super::report::{Finding, Verdict};
use super::{LiveNode, Network, Source};
use crate::Promise;
use futures::StreamExt as _;
use futures::stream;
use std::collections::BTreeSet;
use tokio::time::sleep;
use witan_rpc::{ClientError, RpcError, TransactionState, TxStatusView};

/// The maximum number of concurrent requests.
const CONCURRENCY: usize = 64;
/// The number of polling rounds, which gives lagging nodes time to catch up.
const POLLS: usize = 10;

pub(super) async fn check<S: Source>(network: &mut Network<'_, S>, journal: &Journal) -> Finding {
    if journal.entries.is_empty() {
        let why = "no acknowledged transactions are recorded for this chain; run `witan testnet load` first";
        return Finding::skipped(Promise::Durability, why);
    }
    let mut finding = Finding::of(Promise::Durability);
    let mut open: Vec<(usize, &Acknowledged)> = Vec::new();
    for entry in &journal.entries {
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
    add_journal_gaps(&mut finding, journal);
    let (count, names) = (journal.entries.len(), network.names());
    finding.covered = format!("{count} acknowledged transactions, {reported} responses from {names}");
    if reported == 0 {
        finding.verdict = Verdict::NotJudged;
    }
    finding
}

fn add_journal_gaps(finding: &mut Finding, journal: &Journal) {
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
