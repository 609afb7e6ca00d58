//! The liveness check: a transaction for each shard, submitted through each node, commits within a
//! timeout. Where the check may not write, as in the root group, progress is taken from each node's own
//! diagnosis.

use super::evidence::Evidence;
use super::report::{Finding, Verdict};
use super::{LiveNode, NO_WRITE, Network, Source};
use crate::{Promise, sign, unix_ms};
use futures::future::join_all;
use rand::RngExt;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use witan_rpc::{Rejection, RpcError, TransactionState, Wait};
use witan_types::{GroupId, Key, Op, SecretKey, Wire as _};

/// Extra time for the response to arrive after the commit timeout.
const GRACE: Duration = Duration::from_secs(2);
/// The delay before retrying a node that is not ready or has a full mempool.
const PAUSE: Duration = Duration::from_millis(200);
/// The number of candidate keys tried to find one that a group owns. Even a shard with one slot
/// owns dozens of them.
const MAX_NAMES: u64 = 200_000;
const UNVERIFIED_CHANNEL: &str = "UNVERIFIED_CHANNEL";
/// The reasons for which the operators' rules exclude the check's throwaway signer.
const EXCLUSIONS: [Rejection; 3] =
    [Rejection::NotPermitted, Rejection::QuotaExceeded, Rejection::ForbiddenKey];

/// The end of a transaction that shows no stall.
enum Submitted {
    Committed,
    /// One of [`EXCLUSIONS`].
    Excluded(Rejection),
}

fn exclusion(reason: Option<&str>) -> Option<Submitted> {
    EXCLUSIONS.into_iter().find(|it| Some(it.name()) == reason).map(Submitted::Excluded)
}

pub(super) async fn check<S: Source>(network: &Network<'_, S>, write: bool) -> Finding {
    if !write {
        let mut finding = Finding::skipped(Promise::Liveness, NO_WRITE);
        check_channels(network, &mut finding).await;
        if finding.verdict == Verdict::Broken {
            finding.covered = "the channels between shards".into();
        }
        return finding;
    }
    let mut finding = Finding::of(Promise::Liveness);
    let tag: u64 = rand::rng().random();
    let mut tried = Vec::new();
    for group in network.user_groups().filter(|group| network.slots.ranges_of(*group).next().is_some()) {
        for live in &network.live_nodes {
            tried.push(async move { (group, live, submit(network, group, live, tag).await) });
        }
    }
    let outcomes = join_all(tried).await;
    let (count, mut is_excluded) = (outcomes.len(), false);
    for (group, live, outcome) in outcomes {
        match outcome {
            Ok(Submitted::Committed) => {}
            Ok(Submitted::Excluded(reason)) => {
                is_excluded = true;
                let reason = reason.name();
                finding.add_gap(format!(
                    "commits in group {group}, which refuses the check's signer ({reason})"
                ));
                check_reported_progress(live, group, &mut finding).await;
            }
            Err(why) => {
                let (node, explanation) = (live.name().to_owned(), explain(live).await);
                finding.add_violation(Evidence::Stalled { group, node, why, explanation });
            }
        }
    }
    for live in network.hosts(GroupId::ROOT) {
        check_reported_progress(live, GroupId::ROOT, &mut finding).await;
    }
    check_channels(network, &mut finding).await;
    if is_excluded && finding.verdict == Verdict::Kept {
        finding.verdict = Verdict::NotJudged;
    }
    let names = network.names();
    finding.covered = format!(
        "{count} transactions (one per shard through each of {names}), timeout {} s; root group as reported by the nodes",
        network.waits.commit.as_secs()
    );
    finding
}

/// Submits a transaction for `group` through one node and waits for it to commit. The error is the
/// reason why it did not.
async fn submit<S: Source>(
    network: &Network<'_, S>,
    group: GroupId,
    live: &LiveNode<'_, S>,
    tag: u64,
) -> Result<Submitted, String> {
    let names =
        (0..MAX_NAMES).map(|number| Key(format!("check/{tag:016x}/{}/{number}", live.name()).into_bytes()));
    let key = names.into_iter().find(|key| network.slots.owner(key) == group);
    let key = key.ok_or("cannot find a key that the group owns")?;
    // A put needs no balance, so a throwaway key can sign it.
    let secret = SecretKey::from_seed(rand::rng().random());
    let lifetime_ms = network.genesis.parameters.max_tx_lifetime_ms / 2;
    let ops = vec![Op::Put { key, value: b"witan testnet check".to_vec() }];
    let bytes =
        sign(network.chain, &secret, rand::random(), unix_ms().saturating_add(lifetime_ms), ops).encode();
    let until = Instant::now() + network.waits.commit;
    loop {
        let left = until.saturating_duration_since(Instant::now());
        let answer = timeout(left + GRACE, live.source.submit(bytes.clone(), Wait::Committed, left)).await;
        let Ok(answer) = answer else {
            return Err(format!("no response within {} s", (network.waits.commit + GRACE).as_secs()));
        };
        match answer {
            Ok(status) if status.status == TransactionState::Committed => return Ok(Submitted::Committed),
            Ok(status) => {
                let excluded = exclusion(status.result.as_ref().and_then(|it| it.reason.as_deref()));
                return excluded.ok_or_else(|| format!("the transaction is {}", status.status.name()));
            }
            Err(error) => {
                let full =
                    matches!(error.rpc(), Some(RpcError::MempoolFull { .. } | RpcError::NotReady { .. }));
                if !full || Instant::now() >= until {
                    return exclusion(error.rpc().map(RpcError::reason)).ok_or_else(|| error.to_string());
                }
                sleep(PAUSE).await;
            }
        }
    }
}

/// Returns the summary of a node's self-diagnosis.
async fn explain<S: Source>(live: &LiveNode<'_, S>) -> String {
    match live.source.explain().await {
        Ok(explanation) => explanation.summary,
        Err(error) => format!("node_explain failed: {error}"),
    }
}

/// Records a violation if the node reports that a group is not progressing.
async fn check_reported_progress<S: Source>(live: &LiveNode<'_, S>, group: GroupId, finding: &mut Finding) {
    let explanation = match live.source.explain().await {
        Ok(explanation) => explanation,
        Err(error) => return finding.add_gap(format!("group {group} on {}: {error}", live.name())),
    };
    if explanation.groups.iter().any(|it| it.group == group && !it.progressing) {
        finding.add_violation(Evidence::Stalled {
            group,
            node: live.name().to_owned(),
            why: "the node reports no progress".into(),
            explanation: explanation.summary,
        });
    }
}

/// Records a violation for each broken channel that a node reports. A transaction within one shard does not notice it.
async fn check_channels<S: Source>(network: &Network<'_, S>, finding: &mut Finding) {
    let deadline = Instant::now() + network.waits.commit;
    for live in &network.live_nodes {
        // An intact channel is unverified only until the recovered shard's first message commits.
        let problems = loop {
            let problems = live.source.explain().await.map(|it| it.findings).unwrap_or_default();
            if Instant::now() >= deadline || problems.iter().all(|it| it.reason != UNVERIFIED_CHANNEL) {
                break problems;
            }
            sleep(PAUSE).await;
        };
        for problem in problems {
            let why = match problem.reason.as_str() {
                "BROKEN_CHANNEL" => "a channel needs `witan chain repair`",
                UNVERIFIED_CHANNEL => "a channel may need `witan chain repair`",
                _ => continue,
            };
            finding.add_violation(Evidence::Stalled {
                group: problem.group.unwrap_or(GroupId::ROOT),
                node: live.name().to_owned(),
                why: why.into(),
                explanation: problem.text,
            });
        }
    }
}
