//! The threads that maintain the ledger beside the event loop: state sync, tree checkpoints, pruning, and reopening groups.

use crate::config::SyncMode;
use crate::error::NodeError;
use crate::maintenance::Ledgers;
use crate::prune::Pruner;
use crate::runtime::adopt::GroupTask;
use crate::runtime::checkpoints::Checkpoints;
use crate::state_sync::{Client, ClientInput, Inboxes, Installer, PeerRequest, Server};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};
use std::thread::JoinHandle;
use std::time::Duration;
use witan_ledger::Store as _;
use witan_p2p::Network;
use witan_replica::host::state_sync::{self, StateSync};

/// The running threads.
pub(super) struct Background {
    pub(super) pruner: Arc<Pruner>,
    ledgers: Ledgers,
    checkpoints: Arc<Checkpoints>,
    client: Sender<ClientInput>,
    pruning: Option<JoinHandle<()>>,
    threads: [JoinHandle<()>; 3],
}

impl Background {
    /// Starts them. Call it before the event loop hears of any peer.
    pub(super) fn start(
        installer: Installer,
        tasks: Receiver<GroupTask>,
        network: &Network,
        (inboxes, requests, responses): (Inboxes, Receiver<PeerRequest>, Receiver<ClientInput>),
    ) -> Result<Background, NodeError> {
        let installer = Arc::new(installer);
        let Installer { ledgers, config, shared, topology, storage, genesis, .. } = &*installer;
        let (ledgers, shared, directory) = (ledgers.clone(), Arc::clone(shared), ledgers.directory.clone());
        let checkpoints = Arc::new(Checkpoints::new(ledgers.clone(), Arc::clone(&shared)));
        let server =
            Arc::new(Server::new(ledgers.clone(), topology.clone(), config.sync.serve_bytes_per_second));
        server.start(network.clone(), requests).map_err(NodeError::Thread)?;
        let (saver, exports) = (Arc::clone(&checkpoints), Arc::clone(&server));
        let pruner = Pruner::new(storage.clone(), genesis, directory.clone(), config);
        let pruner = Arc::new(pruner.limited_by(Box::new(move |group, floor, is_requested| {
            saver.save_before_pruning(group, floor.min(server.max_floor(group, is_requested)));
            floor.min(server.max_floor(group, false))
        })));
        let mode = match config.sync.mode {
            SyncMode::Auto => state_sync::SyncMode::Auto,
            SyncMode::Snapshot => state_sync::SyncMode::Snapshot,
            SyncMode::Blocks => state_sync::SyncMode::Blocks,
        };
        let hosted = topology.hosted.get();
        let groups =
            hosted.iter().map(|group| Ok((ledgers.rules(*group)?, ledgers.db.ledger(*group).sealed_tip())));
        let sync = StateSync::new(
            directory.get(),
            groups.collect::<Result<_, NodeError>>()?,
            (mode, config.retention()),
            0,
        );
        let (opener, trees) = (Arc::clone(&installer), Arc::clone(&checkpoints));
        let opener = || {
            std::thread::Builder::new()
                .name("group-tasks".into())
                .spawn(move || opener.serve(&tasks, &exports, &trees))
        };
        let client = Client::new(sync, installer, network.clone(), shared, inboxes.responses.clone());
        let spawn = || Ok((pruner.start()?, [client.start(responses)?, checkpoints.start()?, opener()?]));
        let (pruning, threads) = spawn().map_err(NodeError::Thread)?;
        Ok(Background { pruner, ledgers, checkpoints, client: inboxes.responses, pruning, threads })
    }

    /// Tells long work to end, so that it overlaps with the rest of the shutdown.
    pub(super) fn cancel(&self) {
        self.ledgers.cancel();
        // The thread may have ended after a disk failure.
        drop(self.client.send(ClientInput::Stop));
    }

    /// Ends the threads after the event loop, and saves the final checkpoints if the disk is healthy.
    pub(super) fn stop(self, is_healthy: bool) {
        for thread in self.threads {
            thread.thread().unpark();
            // A panic has already been logged.
            thread.join().ok();
        }
        self.pruner.stop(self.pruning);
        if is_healthy {
            self.checkpoints.save_all(Duration::ZERO);
        }
    }
}
