//! Answers the state sync requests of peers, and exports snapshots for them.

use crate::maintenance::{Ledgers, logged};
use crate::os::priority::{self, lower_priority};
use crate::topology::Topology;
use crate::wire;
use metrics::counter;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};
use witan_consensus::engine::Tick;
use witan_ledger::Store as _;
use witan_p2p::{Misbehaviour, Network, ResponseToken};
use witan_replica::host::state_sync::{Holding, SnapshotServer, SyncRequest, SyncResponse};
use witan_storage::{ScratchFile, require_space};
use witan_types::{GroupId, Height, Wire as _};

/// The maximum time between checks for expired exports and for shutdown.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A peer's encoded request.
#[derive(Debug)]
pub(crate) struct PeerRequest(pub(crate) ResponseToken, pub(crate) Vec<u8>);

#[derive(Debug)]
pub(crate) struct Server {
    state: Mutex<SnapshotServer<ScratchFile>>,
    ledgers: Ledgers,
    topology: Topology,
    started: Instant,
}

impl Server {
    pub(crate) fn new(ledgers: Ledgers, topology: Topology, bytes_per_second: u64) -> Server {
        let state = Mutex::new(SnapshotServer::new(usize::try_from(bytes_per_second).unwrap_or(usize::MAX)));
        Server { state, ledgers, topology, started: Instant::now() }
    }

    /// Starts the serving thread, which ends soon after [`Ledgers::cancel`].
    pub(crate) fn start(
        self: &Arc<Self>,
        network: Network,
        requests: Receiver<PeerRequest>,
    ) -> io::Result<()> {
        // A weak handle lets the database close at shutdown while this thread still waits.
        let server = Arc::downgrade(self);
        let serve = move || {
            lower_priority(priority::SIGNATURES);
            loop {
                let request = requests.recv_timeout(POLL_INTERVAL);
                let Some(server) = server.upgrade() else { return };
                match request {
                    Ok(request) => server.answer(&network, request),
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return,
                }
                server.release_exports();
            }
        };
        thread::Builder::new().name("sync-server".into()).spawn(serve).map(drop)
    }

    /// The highest floor that a group may be pruned to. Pruning on request first drops the unused exports.
    pub(crate) fn max_floor(&self, group: GroupId, is_requested: bool) -> Height {
        let mut state = self.state();
        state.expire(self.now(), is_requested);
        state.max_floor(group)
    }

    /// Drops the exports of a group whose ledger is discarded.
    pub(super) fn forget(&self, group: GroupId) {
        self.state().forget(group);
    }

    /// Drops the expired exports, and all of them if the disk is nearly full.
    fn release_exports(&self) {
        self.state().expire(self.now(), false);
        if require_space(self.ledgers.db.dir(), 0, self.ledgers.reserve_bytes).is_err()
            && self.state().drop_exports()
        {
            tracing::warn!(
                "dropped the snapshots that were exported for peers, because the disk is nearly full"
            );
        }
    }

    fn answer(self: &Arc<Self>, network: &Network, PeerRequest(token, bytes): PeerRequest) {
        let from = token.asker();
        let Ok(request) = SyncRequest::decode(&bytes) else {
            // A later version may know more kinds of request, so only an oversized one is misbehaviour.
            return match bytes.len() > SyncRequest::MAX_BYTES {
                true => network.report(from, Misbehaviour::Malformed),
                false => {
                    network.respond(token, wire::frame(wire::STATE_SYNC, &SyncResponse::Unavailable.encode()))
                }
            };
        };
        let is_validator =
            self.ledgers.directory.get().validators().iter().any(|validator| validator.node == from);
        let mut state = self.state();
        let (hosted, verdicts) = (self.topology.hosted.get(), self.topology.eligibility.get());
        hosted.iter().filter(|group| verdicts.is_abandoned(**group)).for_each(|group| state.forget(*group));
        let (response, build) = (
            state.respond(self.now(), (from, is_validator), request, || self.holdings()),
            state.take_build(),
        );
        drop(state);
        if let Some((group, height)) = build {
            tracing::info!(group = group.0, height, peer = %from, "exporting a snapshot for a peer");
            let server = Arc::clone(self);
            if thread::Builder::new()
                .name("sync-export".into())
                .spawn(move || server.export(group, height))
                .is_err()
            {
                self.state().on_built(self.now(), None);
            }
        }
        let frame = wire::frame(wire::STATE_SYNC, &response.encode());
        if matches!(response, SyncResponse::Part(_)) {
            counter!("witan_state_sync_served_bytes_total").increment(frame.len() as u64);
        }
        network.respond(token, frame);
    }

    fn holdings(&self) -> Vec<Holding> {
        let holding = |group: &GroupId| {
            let store = self.ledgers.db.ledger(*group);
            Holding { group: *group, floor: store.floor(), sealed: store.sealed_tip() }
        };
        let (directory, verdicts) = (self.ledgers.directory.get(), self.topology.eligibility.get());
        let is_served =
            |group: &&GroupId| !directory.is_retired(**group) && verdicts.may_serve_history(**group).is_ok();
        self.topology.hosted.get().iter().filter(is_served).map(holding).collect()
    }

    fn export(&self, group: GroupId, height: Height) {
        let (store, started, report) =
            (self.ledgers.db.ledger(group), Instant::now(), logged("exporting a snapshot"));
        let export = self.ledgers.rules(group).map_err(|error| error.to_string()).and_then(|rules| {
            let export =
                self.ledgers.export((&store.snapshot(), height), &rules, self.ledgers.db.dir(), &report);
            export.map_err(|error| error.to_string())
        });
        match &export {
            Ok(export) => {
                let (keys, elapsed) = (export.head().keys, started.elapsed());
                tracing::info!(group = group.0, height, keys, ?elapsed, "exported a snapshot");
            }
            Err(error) => {
                tracing::warn!(group = group.0, height, %error, "cannot export a snapshot for a peer")
            }
        }
        self.state().on_built(self.now(), export.ok());
    }

    fn state(&self) -> MutexGuard<'_, SnapshotServer<ScratchFile>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Tick {
        Tick(self.started.elapsed())
    }
}
