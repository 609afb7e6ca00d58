//! Checkpoints of the state trees, which bound the work of a restart.

use super::shared::Shared;
use crate::maintenance::{Ledgers, logged};
use crate::os::priority;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use witan_ledger::Store as _;
use witan_ledger::snapshot::{PART_BYTES, Rules, SnapshotError, cut_state};
use witan_storage::StorageError;
use witan_types::{GroupId, Hash, Height};

/// The interval between checkpoints of a changing state. A restart after a crash applies the changes of this long.
const INTERVAL: Duration = Duration::from_secs(30);
/// The interval for a state that has not changed, since its empty blocks cost a restart little.
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// The time that a checkpoint waits for the ledger writer to reach its block.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(crate) struct Checkpoints {
    ledgers: Ledgers,
    shared: Arc<Shared>,
    /// The root and the time of each group's last checkpoint. The lock also serializes them.
    saved: Mutex<BTreeMap<GroupId, (Hash, Instant)>>,
}

impl Checkpoints {
    pub(crate) fn new(ledgers: Ledgers, shared: Arc<Shared>) -> Checkpoints {
        Checkpoints { ledgers, shared, saved: Mutex::default() }
    }

    /// Starts the background thread, which ends when it is unparked after [`Ledgers::cancel`].
    pub(crate) fn start(self: &Arc<Self>) -> std::io::Result<JoinHandle<()>> {
        let checkpoints = Arc::clone(self);
        thread::Builder::new().name("checkpoints".into()).spawn(move || {
            priority::lower_priority(priority::USERS);
            loop {
                thread::park_timeout(INTERVAL);
                if checkpoints.ledgers.require_running().is_err() {
                    return;
                }
                checkpoints.save_all(IDLE_INTERVAL);
            }
        })
    }

    /// Saves the tree of every group, except an unchanged one whose checkpoint is younger than `max_age`.
    pub(crate) fn save_all(&self, max_age: Duration) {
        self.shared.views().iter().for_each(|view| self.save(view.status.group, max_age));
    }

    /// Saves a group's tree if pruning to `floor` would delete changes that the current checkpoint depends on.
    pub(crate) fn save_before_pruning(&self, group: GroupId, floor: Height) {
        let store = self.ledgers.db.ledger(group);
        if floor > store.floor()
            && store.checkpoint_height().is_none_or(|saved| saved.saturating_add(1) < floor)
        {
            self.save(group, Duration::ZERO);
        }
    }

    /// Shrinks a retired shard's tree, in memory and on disk. The last checkpoint may hold keys that have since left, and
    /// only the last sealed height still needs proofs.
    pub(crate) fn suspend(&self, group: GroupId) {
        self.save(group, Duration::ZERO);
        let store = self.ledgers.db.ledger(group);
        self.shared.view(group).inspect(|view| view.proofs.forget_below(store.sealed_tip()));
        store.suspend_tree();
    }

    fn save(&self, group: GroupId, max_age: Duration) {
        let mut saved = self.saved.lock().unwrap_or_else(PoisonError::into_inner);
        let Some((height, tree)) = self.shared.view(group).map(|view| view.proofs.newest_tree()) else {
            return;
        };
        let (store, root, started) = (self.ledgers.db.ledger(group), tree.root(), Instant::now());
        let is_recent = saved.get(&group).is_some_and(|(last, at)| *last == root && at.elapsed() < max_age);
        if is_recent || store.checkpoint_height() == Some(height) {
            return;
        }
        while store.tip().is_some_and(|tip| tip < height) && started.elapsed() < WRITE_TIMEOUT {
            thread::sleep(POLL_INTERVAL);
        }
        match store.save_checkpoint(height, tree) {
            Ok(is_saved) => {
                saved.extend(is_saved.then_some((group, (root, started))));
                tracing::debug!(group = group.0, height, is_saved, elapsed = ?started.elapsed(), "tree checkpoint");
            }
            Err(error) => {
                tracing::warn!(group = group.0, %error, "cannot save a checkpoint of the state tree")
            }
        }
    }
}

/// Builds the checkpoint of a ledger that lacks a usable one, such as a ledger of the first release. Sorting the state
/// first is much faster than the rebuild that opening falls back to. An interruption leaves nothing behind.
pub(crate) fn build_if_missing(ledgers: &Ledgers, rules: &Rules) {
    let (group, store) = (rules.group(), ledgers.db.ledger(rules.group()));
    let Some(height) = store.tip().filter(|tip| *tip > 0 && store.checkpoint_height().is_none()) else {
        return;
    };
    tracing::info!(group = group.0, height, "building the state tree, because it has no checkpoint");
    let (aborted, report) =
        (|error: StorageError| SnapshotError::Aborted(error.to_string()), logged("building the state tree"));
    let build = || {
        let (mut tree, spill) =
            (store.tree_builder(rules.empty_tree()).map_err(aborted)?, ledgers.scratch(ledgers.db.dir())?);
        let add = &mut |_, entries: Vec<_>| tree.add(&entries).map_err(aborted);
        let outline = cut_state(
            (&store, height),
            rules,
            spill,
            PART_BYTES,
            &mut ledgers.progress(group, &report),
            add,
        )?;
        match store.outcome(height).is_some_and(|outcome| outcome.state_root == outline.root()) {
            true => tree.save(&store, height).map_err(aborted),
            false => Err(SnapshotError::Root(height)),
        }
    };
    if let Err(error) = build() {
        tracing::warn!(group = group.0, %error, "cannot build a checkpoint of the state tree");
    }
}
