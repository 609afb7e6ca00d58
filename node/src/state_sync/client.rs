//! Drives [`StateSync`]: sends its requests, stages verified parts in a file, and publishes the progress.

use super::install::Installer;
use crate::error::NodeError;
use crate::health::metrics;
use crate::maintenance::{Parts, logged};
use crate::os::priority::{self, lower_priority};
use crate::runtime::Command;
use crate::runtime::shared::Shared;
use crate::wire;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{fs, io};
use witan_consensus::engine::Tick;
use witan_ledger::Store as _;
use witan_ledger::snapshot::{Part, SnapshotVerifier};
use witan_p2p::{Misbehaviour, Network};
use witan_replica::Event;
use witan_replica::host::state_sync::{StateSync, SyncAction, SyncPhase, SyncResponse};
use witan_storage::snapshot_file::{Manifest, SnapshotReader, SnapshotWriter};
use witan_storage::{StorageError, require_space};
use witan_types::{GroupId, NodeId, Wire as _};

/// The interval between ticks while a snapshot is needed, and (`IDLE_TICK`) otherwise.
const BUSY_TICK: Duration = Duration::from_millis(50);
const IDLE_TICK: Duration = Duration::from_millis(500);

/// An input to the fetching thread.
#[derive(Debug)]
pub(crate) enum ClientInput {
    /// The response to a request, or `None` if it failed.
    Response(NodeId, u64, Option<Vec<u8>>),
    /// The install has finished.
    Installed,
    Stop,
}

pub(crate) struct Client {
    sync: StateSync,
    installer: Arc<Installer>,
    network: Network,
    shared: Arc<Shared>,
    /// The file of the parts so far, once the head has arrived.
    staged: Option<SnapshotWriter>,
    install: Option<JoinHandle<()>>,
    inputs: Sender<ClientInput>,
    started: Instant,
}

impl Client {
    pub(crate) fn new(
        sync: StateSync,
        installer: Arc<Installer>,
        network: Network,
        shared: Arc<Shared>,
        inputs: Sender<ClientInput>,
    ) -> Client {
        let mut client = Client {
            sync,
            installer,
            network,
            shared,
            staged: None,
            install: None,
            inputs,
            started: Instant::now(),
        };
        // These commands must be queued before the event loop hears of any peer, and they cannot fail.
        client.perform_actions().ok();
        client
    }

    /// Starts the thread, which runs until [`ClientInput::Stop`]. A disk failure stops the node.
    pub(crate) fn start(mut self, inputs: Receiver<ClientInput>) -> io::Result<JoinHandle<()>> {
        thread::Builder::new().name("sync-client".into()).spawn(move || {
            lower_priority(priority::USERS);
            if let Err(error) = self.resume().and_then(|()| self.run(&inputs)) {
                drop(self.installer.commands.send(Command::DiskFailed(error)));
            }
            // A panic has already been logged.
            self.install.map(JoinHandle::join);
        })
    }

    fn run(&mut self, inputs: &Receiver<ClientInput>) -> Result<(), StorageError> {
        let (mut next_tick, log) = (Instant::now(), logged("state sync"));
        loop {
            match inputs.recv_timeout(next_tick.saturating_duration_since(Instant::now())) {
                Ok(ClientInput::Response(from, id, bytes)) => self.on_response(from, id, bytes),
                Ok(ClientInput::Installed) => self.sync.on_installed(),
                Ok(ClientInput::Stop) | Err(RecvTimeoutError::Disconnected) => return Ok(()),
                Err(RecvTimeoutError::Timeout) => {}
            }
            if Instant::now() >= next_tick {
                self.follow_topology();
                // A lost node can use no snapshot, and its requests would hold back the peers' pruning.
                let is_lost = self.installer.topology.eligibility.get().is_abandoned(GroupId::ROOT);
                let peers = self.network.peers().into_iter().filter(|peer| peer.state_sync && !is_lost);
                let (peers, db): (Vec<NodeId>, _) =
                    (peers.map(|peer| peer.node).collect(), &self.installer.ledgers.db);
                self.sync.tick(Tick(self.started.elapsed()), &peers, |group| db.ledger(group).sealed_tip());
                next_tick = Instant::now() + if self.sync.is_busy() { BUSY_TICK } else { IDLE_TICK };
            }
            self.publish(&log);
            self.perform_actions()?;
        }
    }

    fn follow_topology(&mut self) {
        let Installer { ledgers, topology, .. } = &*self.installer;
        self.sync.set_directory(&topology.directory.get());
        for group in
            topology.hosted.get().iter().filter(|group| !self.sync.has_group(**group)).collect::<Vec<_>>()
        {
            if let Ok(rules) = ledgers.rules(*group) {
                self.sync.add_group(rules, ledgers.db.ledger(*group).sealed_tip());
            }
        }
    }

    fn on_response(&mut self, from: NodeId, id: u64, bytes: Option<Vec<u8>>) {
        let decode = |bytes: &[u8]| SyncResponse::decode(wire::split(bytes)?.1).ok();
        let response = bytes.as_deref().and_then(decode);
        if bytes.is_some() && response.is_none() {
            self.network.report(from, Misbehaviour::Malformed);
        }
        self.sync.on_response(Tick(self.started.elapsed()), id & !wire::OWN_SYNC_REQUESTS, response);
    }

    fn publish(&self, log: &dyn Fn(&str)) {
        let progress = self.sync.progress();
        for group in self.installer.topology.hosted.get().iter() {
            let (now, before) = (progress.get(group), self.shared.sync_progress(*group));
            if now != before.as_ref() {
                metrics::state_sync(*group, now);
            }
            let Some(now) = now else { continue };
            if before.is_none_or(|before| before.phase != now.phase) {
                tracing::info!(group = group.0, phase = ?now.phase, height = now.height, "state sync");
            } else if now.phase == SyncPhase::Downloading {
                log(&format!(
                    "group {group}: fetched {} of {} keys from {} peers",
                    now.keys, now.total_keys, now.sources
                ));
            }
        }
        self.shared.publish_sync_progress(progress, self.sync.pruned_past());
    }

    fn perform_actions(&mut self) -> Result<(), StorageError> {
        for action in self.sync.take_actions() {
            let step =
                |group, event| drop(self.installer.commands.send(Command::Step(group, Box::new(event))));
            match action {
                SyncAction::Request(node, id, request) => {
                    self.network.request(
                        node,
                        id | wire::OWN_SYNC_REQUESTS,
                        wire::frame(wire::STATE_SYNC, &request.encode()),
                    );
                }
                SyncAction::Stage(group, part) => self.stage(group, &part)?,
                SyncAction::Discard(group, why) => {
                    tracing::info!(group = group.0, "state sync: dropped the snapshot, because {why}");
                    self.discard();
                }
                SyncAction::Install(group) => self.start_install(group)?,
                SyncAction::PeerPruned(group, node, floor) => step(group, Event::PeerPruned(node, floor)),
                SyncAction::HoldBlockSync(group, is_held) => step(group, Event::HoldBlockSync(is_held)),
                SyncAction::Report(node, error) => {
                    tracing::warn!(peer = %node, %error, "state sync: rejected a peer's response");
                    ::metrics::counter!("witan_state_sync_rejected_total").increment(1);
                    self.network.report(node, Misbehaviour::Forged);
                }
            }
        }
        Ok(())
    }

    fn stage(&mut self, group: GroupId, part: &Part) -> Result<(), StorageError> {
        let Installer { ledgers, staging, .. } = &*self.installer;
        require_space(ledgers.db.dir(), 0, self.installer.config.storage.min_free_bytes)?;
        if let Part::Head(head) = part {
            let groups = vec![(group, head.block.block.header.height)];
            self.staged = Some(SnapshotWriter::create(
                staging,
                &Manifest { chain: ledgers.directory.get().chain(), groups },
            )?);
        }
        self.staged.as_mut().map_or(Ok(()), |staged| staged.append(part))
    }

    fn discard(&mut self) {
        self.staged = None;
        // There may be no file yet, and the next download replaces one that stays.
        fs::remove_file(&self.installer.staging).ok();
    }

    /// Continues with the valid prefix of the file that an earlier process staged.
    fn resume(&mut self) -> Result<(), StorageError> {
        let path = self.installer.staging.clone();
        let Ok((verifier, length)) = self.read_staged() else {
            self.discard();
            return Ok(());
        };
        let (header, (keys, total_keys)) = (verifier.header(), verifier.keys());
        tracing::info!(
            group = header.group.0,
            height = header.height,
            keys,
            total_keys,
            "state sync: resuming"
        );
        self.staged = Some(SnapshotWriter::resume(&path, length)?);
        self.sync.resume(Tick(self.started.elapsed()), verifier);
        Ok(())
    }

    fn read_staged(&self) -> Result<(SnapshotVerifier, u64), Box<dyn std::error::Error>> {
        let Installer { ledgers, staging, .. } = &*self.installer;
        let (mut reader, manifest) = SnapshotReader::open(staging)?;
        let (group, height) = manifest.groups.first().copied().ok_or("no group")?;
        let mut parts = Parts::begin(&mut reader, staging, ledgers.rules(group)?, height)?;
        let mut length = parts.offset();
        while ledgers.require_running().is_ok() && matches!(parts.next(), Ok::<_, NodeError>(Some(_))) {
            length = parts.offset();
        }
        // A shutdown must not cut off the parts that were not read yet.
        let length = if ledgers.require_running().is_ok() { length } else { fs::metadata(staging)?.len() };
        Ok((parts.verifier, length))
    }

    fn start_install(&mut self, group: GroupId) -> Result<(), StorageError> {
        self.staged.take().map_or(Ok(()), |staged| staged.sync())?;
        let (installer, inputs) = (Arc::clone(&self.installer), self.inputs.clone());
        let install = move || {
            if installer.run(group) {
                drop(inputs.send(ClientInput::Installed));
            }
        };
        let spawned = thread::Builder::new().name("sync-install".into()).spawn(install);
        let failed = |error: io::Error| StorageError::Io {
            path: self.installer.staging.clone(),
            reason: error.to_string(),
        };
        self.install = Some(spawned.map_err(failed)?);
        Ok(())
    }
}
