//! Transfers between the counters of the [`bank`](crate::bank), and strict reads and consistent scans of them. Only the
//! Rust application makes these calls.

use super::Worker;
use crate::Fallible;
use crate::bank::{ACCOUNTS, ROUND, Transfer};
use crate::cluster::Node;
use crate::protocol::Request;
use crate::run::pick;
use rand::RngExt as _;
use std::time::Duration;
use tokio::time::sleep;

/// About the time in which a transfer commits, so that a view meets each of its phases.
const COMMIT_TIME: Duration = Duration::from_millis(150);

pub(super) async fn transfer(mut worker: Worker<'_>) -> Fallible {
    while worker.pace().await {
        transfer_once(&mut worker).await?;
    }
    Ok(())
}

pub(super) fn next_transfer(worker: &mut Worker<'_>) -> Request {
    let number = worker.shared.next_transfer.replace(worker.shared.next_transfer.get() + 1);
    let (from, to) = (worker.rng.random_range(0..ACCOUNTS), worker.rng.random_range(0..ACCOUNTS));
    Request::Transfer { transfer: Transfer { number, from, to } }
}

/// Makes two transfers at once. It looks during them, and as soon as they are acknowledged.
pub(super) async fn transfer_once(worker: &mut Worker<'_>) -> Fallible {
    let (application, mut nodes) = (worker.application, worker.shared.run.cluster.nodes());
    let first = worker.rng.random_range(0..nodes.len());
    nodes.rotate_left(first);
    let number = worker.shared.next_transfer.get();
    let [one, other] = [(); 2].map(|()| application.call(&nodes, next_transfer(worker)));
    let delay = COMMIT_TIME.mul_f64(worker.rng.random());
    let during = async {
        sleep(delay).await;
        look(worker, number / ROUND).await
    };
    tokio::try_join!(one, other, during)?;
    look(worker, number / ROUND).await
}

/// Goes on while transfers are stuck, and also visits old rounds, whose counters have moved and whose blocks are pruned.
pub(super) async fn watch(mut worker: Worker<'_>) -> Fallible {
    while worker.pace().await {
        let latest = worker.shared.next_transfer.get().saturating_sub(1) / ROUND;
        let round = if worker.rng.random() { latest } else { worker.rng.random_range(0..=latest) };
        look(&mut worker, round).await?;
    }
    Ok(())
}

/// Reads and scans a round, each at a single node.
async fn look(worker: &mut Worker<'_>, round: u64) -> Fallible {
    let mut hosts = worker.shared.run.cluster.nodes();
    hosts.retain(Node::is_full);
    let scanner = [pick(&hosts, &mut worker.rng)?.clone()];
    // The other nodes lack a shard, and fall back to a transaction.
    let reader =
        [if worker.rng.random_ratio(1, 6) { worker.any_node()? } else { pick(hosts, &mut worker.rng)? }];
    let (limit, reverse) = (worker.rng.random_range(2..=2 * u32::from(ACCOUNTS)), worker.rng.random());
    tokio::try_join!(
        worker.application.call(&reader, Request::ReadCounters { round }),
        worker.application.call(&scanner, Request::ScanCounters { round, limit, reverse }),
    )
    .map(drop)
}
