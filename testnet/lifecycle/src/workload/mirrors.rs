//! A subscription that resumes from its positions after every error, and now and then for no reason. If a
//! recovery has abandoned them, it subscribes anew and reads the current lists again. Some mirrors also start over
//! now and then, with a scan and a subscription from its positions.

use super::{LANES, Worker, list};
use crate::Fallible;
use crate::cluster::{Node, POLL};
use crate::history::Event;
use crate::protocol::{Failure, Reply, Request};
use futures::future::try_join_all;
use rand::RngExt as _;
use std::collections::BTreeSet;

/// The reasons with which a node asks to try again later.
const TRANSIENT: [&str; 3] = ["FUTURE_HEIGHT", "SYNCING", "NO_QUORUM"];

pub(super) async fn follow(mut worker: Worker<'_>, prefix: String, scans: bool) -> Fallible {
    let mut hosts = worker.shared.run.cluster.nodes();
    hosts.retain(Node::is_full);
    let (mut nodes, mut refusers) = (Vec::new(), BTreeSet::new());
    let (mut positions, mut open, mut must_reread) = (None, true, false);
    loop {
        if scans
            && (positions.is_none() || worker.rng.random_ratio(1, 6))
            && let Some(scanned) = scan(&mut worker, &prefix).await?
        {
            (positions, open) = (Some(scanned), true);
        }
        if open {
            hosts.rotate_left(1);
            // With several nodes, a client that fails over by itself does so.
            let count = if refusers.is_empty() { worker.rng.random_range(1..=hosts.len()) } else { 1 };
            nodes = hosts.iter().take(count).cloned().collect();
        }
        let request =
            Request::Follow { prefix: prefix.clone(), open, positions: positions.clone(), wait_ms: 1000 };
        let error = match worker.application.call(&nodes, request).await? {
            Reply::Changes { positions: reached, error, .. } => {
                positions = reached;
                error
            }
            Reply::Error(error) => Some(error),
            other => return Err(format!("unexpected reply to a subscription: {other:?}").into()),
        };
        open = error.is_some() || worker.rng.random_ratio(1, 8);
        let Some(error) = error else {
            refusers.clear();
            must_reread = must_reread && !reread(&worker, &nodes, &prefix).await?;
            continue;
        };
        if error.is_abandoned() {
            (positions, must_reread) = (None, true);
        } else if error.reason.as_ref().is_some_and(|reason| !TRANSIENT.contains(&reason.as_str())) {
            record_refusal(&worker, &nodes, &prefix, error).await?;
            refusers.extend(nodes.first().map(|node| node.name.clone()));
        }
        if refusers.len() == hosts.len() {
            positions = None;
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Scans at any node, and returns the positions. It does not scan while requests pause, since a rollback may follow.
async fn scan(worker: &mut Worker<'_>, prefix: &str) -> Fallible<Option<serde_json::Value>> {
    let Ok(_step) = worker.gate.try_read() else { return Ok(None) };
    Ok(match worker.call_one(Request::Scan { prefix: prefix.into() }).await? {
        Reply::Scanned { positions, .. } => Some(positions),
        _ => None,
    })
}

/// Returns whether the read succeeded.
async fn reread(worker: &Worker<'_>, nodes: &[Node], prefix: &str) -> Fallible<bool> {
    let lists = (0..LANES).map(|lane| list(lane, worker.shared.generation()));
    let request =
        Request::Read { keys: lists.filter(|key| key.starts_with(prefix)).collect(), strict: false };
    Ok(matches!(worker.application.call(nodes, request).await?, Reply::Entries { .. }))
}

/// Records how much history the nodes have, which decides whether they were right to refuse.
async fn record_refusal(worker: &Worker<'_>, nodes: &[Node], prefix: &str, error: Failure) -> Fallible {
    let kept = try_join_all(nodes.iter().map(Node::kept_since_us)).await;
    let Some(kept_since_us) = kept.into_iter().flatten().max() else { return Ok(()) };
    let (client, prefix) = (worker.application.name.into(), prefix.into());
    let history = worker.shared.run.history;
    history.record(Event::Refusal { client, prefix, error, at_us: history.now_us(), kept_since_us })
}
