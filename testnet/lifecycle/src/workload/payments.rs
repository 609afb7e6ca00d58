//! Payments from both [`tokens`](crate::tokens), and queries, strict reads and consistent scans of their balances. Only the
//! Rust application scans.

use super::Worker;
use crate::Fallible;
use crate::cluster::{DEADLINE, Node, POLL};
use crate::history::RUST;
use crate::protocol::{Reply, Request};
use crate::run::pick;
use crate::tokens::{ROUND, amount, balance_key, recipient, transfer_input};
use rand::RngExt as _;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use witan_rpc::encoding::write_hex;
use witan_types::contract::descriptor_key;

/// About the time in which a payment commits, so that a view meets each of its phases.
const COMMIT_TIME: Duration = Duration::from_millis(200);

/// Looks during each payment, and as soon as it is acknowledged.
pub(super) async fn pay(mut worker: Worker<'_>) -> Fallible {
    while worker.pace().await {
        let (shared, application) = (worker.shared, worker.application);
        let number = shared.next_payment.replace(shared.next_payment.get() + 1);
        let round = number / ROUND;
        let [one, other] = shared.tokens.map(|token| shared.run.cluster.owner(&descriptor_key(&token)));
        let input = write_hex(&transfer_input(&recipient(round), amount(number)));
        let request = Request::Pay { number, tokens: addresses(&worker), input, across_shards: one != other };
        let mut nodes = shared.run.cluster.nodes();
        let first = worker.rng.random_range(0..nodes.len());
        nodes.rotate_left(first);
        let delay = COMMIT_TIME.mul_f64(worker.rng.random());
        let during = async {
            sleep(delay).await;
            look(&mut worker, round).await
        };
        tokio::try_join!(application.call(&nodes, request), during)?;
        let round = if worker.rng.random_ratio(1, 4) { worker.rng.random_range(0..=round) } else { round };
        look(&mut worker, round).await?;
    }
    Ok(())
}

/// Scans until that succeeds, so that the judge sees whether every acknowledged payment has survived.
pub(super) async fn audit(mut worker: Worker<'_>) -> Fallible {
    let started = Instant::now();
    loop {
        let (node, tokens) = (full_node(&mut worker)?, addresses(&worker));
        match worker.application.call(&[node], Request::ScanBalances { tokens }).await? {
            Reply::Books { .. } => return Ok(()),
            reply if started.elapsed() > DEADLINE => {
                return Err(format!("cannot read the final balances: {reply:?}").into());
            }
            _ => sleep(POLL).await,
        }
    }
}

async fn look(worker: &mut Worker<'_>, round: u64) -> Fallible {
    let (tokens, account) = (addresses(worker), recipient(round).0.0);
    let (node, request) = match worker.rng.random_range(0..6) {
        0 | 1 if worker.application.name == RUST => (full_node(worker)?, Request::ScanBalances { tokens }),
        0..4 => {
            let keys = worker.shared.tokens.map(|token| write_hex(&balance_key(&token, &account).0));
            (worker.any_node()?, Request::ReadBalances { round, keys })
        }
        _ => {
            let token = pick(tokens, &mut worker.rng)?;
            (full_node(worker)?, Request::QueryBalance { round, token, input: write_hex(&account) })
        }
    };
    worker.application.call(&[node], request).await.map(drop)
}

fn addresses(worker: &Worker<'_>) -> [String; 2] {
    worker.shared.tokens.map(|token| token.to_string())
}

/// Queries and scans need the tokens' shards.
fn full_node(worker: &mut Worker<'_>) -> Fallible<Node> {
    pick(worker.shared.run.cluster.nodes().into_iter().filter(Node::is_full), &mut worker.rng)
}
