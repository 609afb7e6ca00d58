//! Watches the disk space of this node and of the validators, and tells the replicas where to refuse writes.

use crate::api::backend::NodeBackend;
use crate::config::Config;
use crate::runtime::Command;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::time::sleep;
use witan_replica::event::LowSpace;
use witan_storage::Storage;
use witan_types::committee::LARGE_GROUP;

const MEASURE_INTERVAL: Duration = Duration::from_millis(250);
const POLL_INTERVAL: Duration = Duration::from_secs(2);

struct Watch {
    backend: Arc<NodeBackend>,
    storage: Storage,
    config: Config,
    /// What the event loop was last told.
    announced: LowSpace,
}

/// Takes the first measurement, and spawns tasks that run for the node's lifetime.
pub(crate) fn start(runtime: &Runtime, backend: &Arc<NodeBackend>, storage: &Storage, config: &Config) {
    let mut watch = Watch {
        backend: Arc::clone(backend),
        storage: storage.clone(),
        config: config.clone(),
        announced: LowSpace::default(),
    };
    watch.measure();
    runtime.spawn(async move {
        loop {
            sleep(MEASURE_INTERVAL).await;
            watch.measure();
        }
    });
    runtime.spawn(limit_compactions(storage.clone(), config.clone()));
    runtime.spawn(poll_validators(Arc::clone(backend)));
}

impl Watch {
    fn measure(&mut self) {
        // The ledger writer reports a disk that cannot be measured.
        let Ok(free_bytes) = self.storage.free_bytes() else { return };
        let threshold = self.config.refuse_below_bytes(self.storage.ledger_db().file_bytes());
        let (backend, directory) = (&self.backend, self.backend.ledgers.directory());
        backend.disk.space().measure(free_bytes, threshold);
        let low = backend.disk.space().judge(backend.ledgers.node, &directory);
        if low == self.announced || backend.commands.try_send(Command::LowSpace(low.clone())).is_err() {
            return;
        }
        if low == LowSpace::default() {
            tracing::info!(free_bytes, "there is enough disk space: admitting writes again");
        } else {
            let (own_disk, groups) = (low.is_local, low.groups.iter().map(|it| it.0).collect::<Vec<_>>());
            tracing::warn!(
                free_bytes,
                threshold,
                own_disk,
                ?groups,
                "disk space is low: refusing new writes. Run `witan explain`"
            );
        }
        self.announced = low;
    }
}

async fn limit_compactions(storage: Storage, config: Config) {
    loop {
        let db = storage.ledger_db().clone();
        let (threshold, minimum) =
            (config.refuse_below_bytes(db.file_bytes()), config.storage.min_free_bytes);
        // A compaction should not cause a refusal, but small ones must go on during one.
        let limit = move || db.limit_compactions(db.room(threshold.max(minimum))?.max(db.room(minimum)? / 2));
        if let Ok(Err(error)) = tokio::task::spawn_blocking(limit).await {
            tracing::warn!(%error, "cannot limit compactions to the free space");
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The validators of a large network poll only while any is low, which they learn from that node's own polls.
async fn poll_validators(backend: Arc<NodeBackend>) {
    let backend = &*backend;
    loop {
        sleep(POLL_INTERVAL).await;
        let (directory, peers) = (backend.ledgers.directory(), backend.network.peers());
        let (mut polls, mut absent) = (Vec::new(), BTreeSet::new());
        // A follower need not be connected to every validator.
        let is_validator = directory.validators().iter().any(|it| it.node == backend.ledgers.node);
        let is_large = is_validator && directory.validators().len() >= LARGE_GROUP;
        let (is_quiet, is_low_here) = {
            let space = backend.disk.space();
            (is_large && !space.has_reports(), space.is_low)
        };
        for node in
            directory.validators().iter().map(|it| it.node).filter(|node| *node != backend.ledgers.node)
        {
            let peer = peers.iter().find(|peer| peer.node == node);
            if is_validator && peer.is_none() {
                absent.insert(node);
            }
            if is_quiet {
                continue;
            }
            // Older releases penalize the query.
            let understands = peer.is_some_and(|peer| peer.outcomes);
            polls.push(async move {
                let is_low = if understands {
                    backend.ledgers.remote.is_low_on_space(node, is_low_here).await
                } else {
                    None
                };
                backend.disk.space().report(node, is_low);
            });
        }
        backend.disk.space().absent = absent;
        join_all(polls).await;
    }
}
