//! Contention for one lock, with writes that it guards.

use super::{Worker, list};
use crate::Fallible;
use crate::protocol::{Guard, LOCK, Plan, Reply, Request, Version};
use rand::RngExt as _;

/// Shorter than many faults, so that leases are lost.
const TTL_MS: u64 = 4000;

pub(super) async fn contend(mut worker: Worker<'_>) -> Fallible {
    let mut former = None;
    while worker.pace().await {
        let wait_ms = worker.rng.random_range(0..TTL_MS);
        let reply = worker.call(Request::Lock { key: LOCK.into(), ttl_ms: TTL_MS, wait_ms }).await?;
        if let Some(token) = former.take() {
            write(&mut worker, token).await?;
        }
        let Reply::Lease { token, .. } = reply else { continue };
        let (application, nodes) = (worker.application, [worker.any_node()?]);
        let looks = worker.rng.random_range(2..25);
        // A write may block through an outage, which is when the lease must be watched.
        let hold = async {
            for _ in 0..looks {
                application.call(&nodes, Request::Hold { wait_ms: 250 }).await?;
            }
            Ok(())
        };
        tokio::try_join!(hold, write(&mut worker, token))?;
        application.call(&nodes, Request::Release).await?;
        former = Some(token);
    }
    Ok(())
}

async fn write(worker: &mut Worker<'_>, token: Version) -> Fallible {
    let guard = Some(Guard { key: LOCK.into(), version: token });
    let plan = Plan { guard, ..worker.plan(vec![list(0, worker.shared.generation())]) };
    worker.call(Request::Write { plan }).await.map(drop)
}
