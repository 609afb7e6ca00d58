//! Maintenance of a node's ledger: snapshots, block files, disk usage and verification.
//!
//! The functions here take the home of a stopped node and fail with [`NodeError::Locked`] if it is running. A running node
//! offers the same operations, except restoring, on its admin socket.

mod blocks;
mod create;
mod cut;
mod destination;
#[cfg(test)]
pub(crate) mod fixture;
mod marks;
mod restore;
mod stats;
#[cfg(test)]
mod tests;
mod verify;

pub use blocks::{BlocksReport, read_blocks, write_blocks};
pub use create::{SnapshotGroup, SnapshotReport, create_snapshot, spool_snapshot};
pub use destination::{begin_snapshot_file, require_room_beside};
pub(crate) use marks::{is_marked_abandoned, mark_abandoned, mark_unhosted};
pub(crate) use restore::{Parts, install};
pub use restore::{open_snapshot, restore_snapshot, restore_snapshot_from, verify_snapshot, visit_snapshot};
pub use stats::{GroupStats, Stats, stats};
pub use verify::{Damage, VerifiedGroup, VerifyReport, verify};

use crate::config::{Config, Overrides};
use crate::error::NodeError;
use crate::home::{DataLock, Home};
use crate::topology::Live;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};
use witan_ledger::Directory;
use witan_ledger::snapshot::{Export, PART_BYTES, Progress, Rules, SnapshotError};
use witan_storage::{LedgerDb, LedgerSnapshot, Options, ScratchFile, StorageError};
use witan_types::{Genesis, GroupId, Height, Scheme};

/// The interval between progress lines in a node's log.
const LOG_EVERY: Duration = Duration::from_secs(5);

/// A callback that receives a line about the progress of long work, many times a second.
pub type Report<'a> = &'a dyn Fn(&str);

/// The ledger database with the facts that its maintenance needs.
#[derive(Clone, Debug)]
pub(crate) struct Ledgers {
    pub(crate) db: LedgerDb,
    pub(crate) directory: Live<Directory>,
    /// The directory at genesis.
    first: Arc<Directory>,
    tx_lifetime_ms: u64,
    /// The free space that temporary files must leave.
    pub(crate) reserve_bytes: u64,
    is_cancelled: Arc<AtomicBool>,
    /// The request for which this clone works, if the work is useless without it.
    request: Option<Weak<()>>,
}

impl Ledgers {
    pub(crate) fn new(
        db: LedgerDb,
        genesis: &Genesis,
        directory: Live<Directory>,
        config: &Config,
    ) -> Ledgers {
        let (tx_lifetime_ms, reserve_bytes) = (genesis.parameters.max_tx_lifetime_ms, reserve_of(config));
        let first = Arc::new(Directory::first(genesis));
        Ledgers {
            db,
            directory,
            first,
            tx_lifetime_ms,
            reserve_bytes,
            is_cancelled: Arc::default(),
            request: None,
        }
    }

    /// Opens a stopped node's ledger, without its consensus log.
    fn open(home: &Home) -> Result<(Ledgers, DataLock), NodeError> {
        home.require()?;
        let (config, genesis, lock) = (home.config(&Overrides::default())?, home.genesis()?, home.lock()?);
        if !home.data_path().join("ledger").exists() {
            return Err(NodeError::NoLedger { home: home.root().to_owned() });
        }
        let db = LedgerDb::open(&home.data_path(), genesis.chain(), Options::default())?;
        // A damaged root group is for `db verify` to report.
        let directory = Directory::read(&genesis, &Failures::default().watch(&db).ledger(GroupId::ROOT));
        let ledgers = Ledgers::new(db, &genesis, directory.into(), &config);
        // No running node needs a reserve.
        Ok((Ledgers { reserve_bytes: 0, ..ledgers }, lock))
    }

    pub(crate) fn rules(&self, group: GroupId) -> Result<Rules, NodeError> {
        self.rules_in(&self.directory.get(), group)
    }

    fn rules_in(&self, directory: &Directory, group: GroupId) -> Result<Rules, NodeError> {
        let rules = Rules::new(directory, group, self.tx_lifetime_ms, Scheme::Ed25519);
        Ok(rules.ok_or(witan_ledger::LedgerError::UnknownGroup(group))?)
    }

    /// Makes all work on this database and its clones end soon.
    pub(crate) fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }

    /// Returns a clone with a smaller reserve, so that a node that refuses writes can still be backed up and verified.
    pub(crate) fn for_operator(&self) -> Ledgers {
        Ledgers { reserve_bytes: self.reserve_bytes / 4 * 3, ..self.clone() }
    }

    /// Returns a clone whose work ends soon after `request` is dropped.
    pub(crate) fn for_request(&self, request: Weak<()>) -> Ledgers {
        Ledgers { request: Some(request), ..self.clone() }
    }

    pub(crate) fn require_running(&self) -> Result<(), SnapshotError> {
        if self.request.as_ref().is_some_and(|request| request.strong_count() == 0) {
            return Err(SnapshotError::Aborted("the caller has disconnected".into()));
        }
        match self.is_cancelled.load(Ordering::Relaxed) {
            true => Err(SnapshotError::Aborted("the node is stopping".into())),
            false => Ok(()),
        }
    }

    pub(crate) fn scratch(&self, dir: &Path) -> Result<ScratchFile, SnapshotError> {
        ScratchFile::create(dir, self.reserve_bytes)
            .map_err(|error| SnapshotError::Aborted(error.to_string()))
    }

    /// Adapts a report to a pass over a group's state, and ends the pass when the node stops.
    pub(crate) fn progress<'a>(
        &'a self,
        group: GroupId,
        report: Report<'a>,
    ) -> impl FnMut(Progress) -> Result<(), SnapshotError> + 'a {
        move |progress| {
            report(&match progress {
                Progress::Read(keys) => format!("group {group}: read {keys} keys"),
                Progress::Hashed(keys, total) => format!("group {group}: hashed {keys} of {total} keys"),
            });
            self.require_running()
        }
    }

    /// Exports a group at a sealed height, with temporary files in `dir`.
    pub(crate) fn export(
        &self,
        state: (&LedgerSnapshot<'_>, Height),
        rules: &Rules,
        dir: &Path,
        report: Report<'_>,
    ) -> Result<Export<ScratchFile>, SnapshotError> {
        let scratch = (self.scratch(dir)?, self.scratch(dir)?);
        Export::build(
            (state.0, state.1),
            rules,
            scratch,
            PART_BYTES,
            &mut self.progress(rules.group(), report),
        )
    }
}

/// The free space that maintenance must leave. It is twice the node's limit, so that it never makes the node stop.
fn reserve_of(config: &Config) -> u64 {
    config.storage.min_free_bytes.saturating_mul(2)
}

/// Collects the read failures of a database, which would otherwise end the process.
#[derive(Clone, Debug, Default)]
struct Failures(Arc<Mutex<Vec<StorageError>>>);

impl Failures {
    /// The maximum number kept, since one damaged file can fail every read.
    const LIMIT: usize = 8;

    fn watch(&self, db: &LedgerDb) -> LedgerDb {
        let failures = self.clone();
        db.reporting_to(Arc::new(move |error| {
            let mut all = failures.0.lock().unwrap_or_else(PoisonError::into_inner);
            if all.len() < Failures::LIMIT && !all.contains(&error) {
                all.push(error);
            }
        }))
    }

    fn take(&self) -> Vec<StorageError> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Returns a report that logs the progress of `task` every few seconds.
pub(crate) fn logged(task: &'static str) -> impl Fn(&str) {
    let last = std::cell::Cell::new(Instant::now());
    move |line| {
        if last.get().elapsed() >= LOG_EVERY {
            last.set(Instant::now());
            tracing::info!("{task}: {line}");
        }
    }
}
