//! The liveness check: a transaction for each shard, submitted through each node, commits within a
//! timeout. Users cannot write to the root group, so its progress is taken from each node's own
//! diagnosis.

use super::evidence::Evidence;
use super::report::Finding;
use super::{NO_WRITE, Network, Source, Witness};
use crate::{Promise, sign, unix_ms};
use futures::future::join_all;
use rand::RngExt;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use witan_ledger::{first_owner, slot_of};
use witan_rpc::{RpcError, TransactionState, Wait};
use witan_types::{GroupId, Key, Op, SecretKey, Wire as _};

/// Extra time for the response to arrive after the commit timeout.
const GRACE: Duration = Duration::from_secs(2);
/// The delay before retrying a node that is not ready or has a full mempool.
const PAUSE: Duration = Duration::from_millis(200);
/// The number of candidate keys tried to find one that a group owns. Even in the largest network,
/// each group owns dozens of them.
const MAX_NAMES: u64 = 4_096;

pub(super) async fn check<S: Source>(network: &Network<'_, S>, write: bool) -> Finding {
    if !write {
        return Finding::not_judged(Promise::Liveness, NO_WRITE);
    }
    let mut finding = Finding::of(Promise::Liveness);
    let tag: u64 = rand::rng().random();
    let mut tried = Vec::new();
    for group in network.user_groups() {
        for witness in &network.witnesses {
            tried.push(async move { (group, witness, submit(network, group, witness, tag).await) });
        }
    }
    let outcomes = join_all(tried).await;
    let count = outcomes.len();
    for (group, witness, outcome) in outcomes {
        if let Err(why) = outcome {
            let node = witness.name().to_owned();
            finding.broken_by(Evidence::Stalled { group, node, why, explanation: explain(witness).await });
        }
    }
    for witness in network.hosts(GroupId::ROOT) {
        root_goes_on(witness, &mut finding).await;
    }
    let names = network.names();
    finding.covered = format!(
        "{count} transactions, one of each user group through each of {names}, committed within {} s; the root group by \
         what they say of it",
        network.waits.commit.as_secs()
    );
    finding
}

/// Submits a transaction for `group` through one node and waits for it to commit. The error is the
/// reason why it did not.
async fn submit<S: Source>(
    network: &Network<'_, S>,
    group: GroupId,
    witness: &Witness<'_, S>,
    tag: u64,
) -> Result<(), String> {
    let names = (0..MAX_NAMES)
        .map(|number| Key(format!("check/{tag:016x}/{}/{number}", witness.name()).into_bytes()));
    let key = names.into_iter().find(|key| first_owner(network.genesis, slot_of(key)) == group);
    let key = key.ok_or("no key of the group was found")?;
    // A put needs no balance, so a throwaway key can sign it.
    let secret = SecretKey::from_seed(rand::rng().random());
    let lifetime_ms = network.genesis.parameters.max_tx_lifetime_ms / 2;
    let ops = vec![Op::Put { key, value: b"witan testnet check".to_vec() }];
    let bytes =
        sign(network.chain, &secret, rand::random(), unix_ms().saturating_add(lifetime_ms), ops).encode();
    let until = Instant::now() + network.waits.commit;
    loop {
        let left = until.saturating_duration_since(Instant::now());
        let answer = timeout(left + GRACE, witness.source.submit(bytes.clone(), Wait::Committed, left)).await;
        let Ok(answer) = answer else {
            return Err(format!("no answer within {} s", (network.waits.commit + GRACE).as_secs()));
        };
        match answer {
            Ok(status) if status.status == TransactionState::Committed => return Ok(()),
            Ok(status) => return Err(format!("the transaction is {}", status.status.name())),
            Err(error) => {
                let full =
                    matches!(error.rpc(), Some(RpcError::MempoolFull { .. } | RpcError::NotReady { .. }));
                if !full || Instant::now() >= until {
                    return Err(error.to_string());
                }
                sleep(PAUSE).await;
            }
        }
    }
}

/// Returns the summary of a node's self-diagnosis.
async fn explain<S: Source>(witness: &Witness<'_, S>) -> String {
    match witness.source.explain().await {
        Ok(explanation) => explanation.summary,
        Err(error) => format!("it does not explain itself: {error}"),
    }
}

/// Records a violation if the node reports that the root group is not progressing.
async fn root_goes_on<S: Source>(witness: &Witness<'_, S>, finding: &mut Finding) {
    let explanation = match witness.source.explain().await {
        Ok(explanation) => explanation,
        Err(error) => return finding.leaves_out(format!("the root group at {}: {error}", witness.name())),
    };
    let stands = explanation.groups.iter().find(|group| group.group == GroupId::ROOT && !group.progressing);
    if stands.is_some() {
        finding.broken_by(Evidence::Stalled {
            group: GroupId::ROOT,
            node: witness.name().to_owned(),
            why: "it says that the group makes no blocks".into(),
            explanation: explanation.summary,
        });
    }
}
