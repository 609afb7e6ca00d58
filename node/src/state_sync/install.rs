//! Changes to a running node's ledgers: installing a fetched snapshot, dropping blocks for a recovery, and
//! opening a further group. The group's replica is closed meanwhile.

use super::Server;
use crate::config::Config;
use crate::error::NodeError;
use crate::maintenance::{Ledgers, Parts, install, logged};
use crate::runtime::Command;
use crate::runtime::adopt::GroupTask;
use crate::runtime::checkpoints::{self, Checkpoints};
use crate::runtime::groups::Opening;
use crate::runtime::shared::Shared;
use crate::topology::Topology;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;
use witan_ledger::Store as _;
use witan_storage::snapshot_file::SnapshotReader;
use witan_storage::{Storage, StorageError, require_space};
use witan_types::{Genesis, GroupId, Height, NodeId, SecretKey};

/// A ledger takes up to this many times its snapshot: the state, the history index and the tree.
const EXPANSION: u64 = 3;

/// Everything needed to replace and reopen a group.
pub(crate) struct Installer {
    pub(crate) genesis: Genesis,
    pub(crate) config: Config,
    pub(crate) home: PathBuf,
    pub(crate) storage: Storage,
    pub(crate) ledgers: Ledgers,
    pub(crate) topology: Topology,
    pub(crate) node: NodeId,
    /// The validator keys.
    pub(crate) keys: Vec<SecretKey>,
    /// Held while a group is closed.
    pub(crate) reopening: Mutex<()>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) commands: SyncSender<Command>,
    /// The file of the fetched parts.
    pub(crate) staging: PathBuf,
}

impl Installer {
    /// The inputs for opening a group.
    pub(crate) fn opening(&self) -> Opening<'_> {
        Opening {
            genesis: &self.genesis,
            directory: self.ledgers.directory.get(),
            home: &self.home,
            storage: &self.storage,
            config: &self.config,
            node: self.node,
            keys: &self.keys,
            now: self.shared.now(),
        }
    }

    /// Installs the staged snapshot, and returns whether the group runs again. A failure stops the node, and its next
    /// start resumes from the staged file.
    pub(super) fn run(&self, group: GroupId) -> bool {
        self.reopen(group, || self.replace(group))
    }

    /// Performs the event loop's tasks until the loop ends.
    pub(crate) fn serve(&self, tasks: &Receiver<GroupTask>, server: &Server, checkpoints: &Checkpoints) {
        for task in tasks {
            match task {
                GroupTask::Host(group) => self.reopen(group, || {
                    checkpoints::build_if_missing(&self.ledgers, &self.ledgers.rules(group)?);
                    Ok(())
                }),
                GroupTask::Rewind(group, height) => self.reopen(group, || self.rewind(group, height)),
                GroupTask::Discard(group) => self.reopen(group, || {
                    server.forget(group);
                    self.discard(group)
                }),
                GroupTask::Suspend(group) => {
                    checkpoints.suspend(group);
                    continue;
                }
            };
        }
    }

    /// Drops the blocks above `height`, unless a snapshot has replaced the ledger since.
    fn rewind(&self, group: GroupId, height: Height) -> Result<(), NodeError> {
        let store = self.storage.ledger(group);
        if store.tip() <= Some(height) {
            tracing::info!(
                group = group.0,
                height,
                "reopening the group, which met a block or an epoch of another recovery"
            );
        } else if store.sealed_tip() <= height {
            let (tip, copy) = (store.tip(), self.ledgers.db.keep_copy()?);
            store.rewind(height)?;
            tracing::warn!(
                group = group.0,
                height,
                tip,
                path = %copy.display(),
                "a recovery dropped the unsealed blocks above this height; the previous ledger is kept until you delete it"
            );
        }
        Ok(())
    }

    fn discard(&self, group: GroupId) -> Result<(), NodeError> {
        let copy = self.ledgers.db.keep_copy()?;
        self.storage.ledger(group).discard()?;
        tracing::warn!(
            group = group.0,
            path = %copy.display(),
            "a recovery discarded sealed blocks, so the shard syncs anew; the previous ledger is kept until you delete it"
        );
        Ok(())
    }

    /// Closes a group's replica, changes its ledger and opens it. Returns whether it runs. A failure stops the node.
    fn reopen(&self, group: GroupId, change: impl FnOnce() -> Result<(), NodeError>) -> bool {
        let _turn = self.reopening.lock().unwrap_or_else(PoisonError::into_inner);
        let (closed, writers) = channel();
        if self.commands.send(Command::Close(group, closed)).is_err() {
            return false;
        }
        // Each disk writer drops its sender when it has finished the replica's writes.
        writers.into_iter().for_each(drop);
        let command = match change().and_then(|()| self.opening().open(group)) {
            Ok(open) => Command::Open(group, Box::new(open)),
            Err(_) if self.ledgers.require_running().is_err() => return false,
            Err(NodeError::Storage(error)) => Command::DiskFailed(error),
            Err(error) => Command::DiskFailed(StorageError::Io {
                path: self.ledgers.db.dir().to_owned(),
                reason: error.to_string(),
            }),
        };
        let is_open = matches!(command, Command::Open(..));
        self.commands.send(command).is_ok() && is_open
    }

    fn replace(&self, group: GroupId) -> Result<(), NodeError> {
        let invalid = |why: String| NodeError::Snapshot { path: self.staging.clone(), why };
        let require_running = || self.ledgers.require_running().map_err(|error| invalid(error.to_string()));
        require_running()?;
        let (mut reader, manifest) =
            SnapshotReader::open(&self.staging).map_err(|error| invalid(error.to_string()))?;
        let (store, height) =
            (self.storage.ledger(group), manifest.groups.first().map_or(0, |(_, height)| *height));
        if store.sealed_tip() < height {
            let (storage, started, log) = (&self.config.storage, Instant::now(), logged("state sync"));
            require_space(
                self.ledgers.db.dir(),
                reader.position().1.saturating_mul(EXPANSION),
                storage.min_free_bytes,
            )?;
            let mut parts = Parts::begin(&mut reader, &self.staging, self.ledgers.rules(group)?, height)?;
            // Without pruning, this may be the only copy of the group's early history.
            if store.sealed_tip() > store.floor() && !self.config.retention().is_limited() {
                let copy = self.ledgers.db.keep_copy()?;
                tracing::warn!(
                    group = group.0,
                    path = %copy.display(),
                    "state sync replaces this group's history; the previous ledger is kept until you delete it"
                );
            }
            install(&mut parts, &store, &|line| {
                log(line);
                require_running()
            })?;
            tracing::info!(group = group.0, height, elapsed = ?started.elapsed(), "state sync: installed the snapshot");
        }
        std::fs::remove_file(&self.staging).map_err(NodeError::file("remove", &self.staging))
    }
}
