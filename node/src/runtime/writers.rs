//! The two disk writer threads, each shared by all groups.
//!
//! The log writer group-commits consensus records, with one fsync for all queued jobs, because outgoing messages wait
//! for them. The ledger writer fsyncs only a few times a second: blocks lost in a power failure are re-executed from
//! the consensus records.

use crate::health::disk::DiskWatch;
use crate::log_keys::{LOG_EPOCH, put_head};
use crate::runtime::Command;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use std::{io, mem, thread};
use witan_consensus::engine::{Evidence, Seq, Tick};
use witan_replica::host::{LedgerSync, LogWrite};
use witan_replica::{LedgerWrite, Truncation, WriteSeq};
use witan_storage::{LedgerStore, LogBatch, SignedMessage, Storage, StorageError, StoredEvidence, marker};
use witan_types::{Domain, Epoch, GroupId, Signed};

/// The interval between free space checks.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of queued ledger jobs drained at once.
const MAX_JOBS: usize = 64;

/// A write to one group's consensus log.
#[derive(Debug)]
pub(crate) struct LogJob {
    pub(crate) group: GroupId,
    pub(crate) write: LogWrite,
    /// The wall-clock time, which is stored with evidence.
    pub(crate) time_ms: u64,
}

/// Converts evidence to its stored form.
fn stored(group: GroupId, evidence: Evidence, seen_ms: u64) -> StoredEvidence {
    let Evidence { validator, key, conflict, first, second } = evidence;
    let signed = |signed: Signed| SignedMessage { message: signed.message, signature: signed.signature };
    let epoch = Domain::split(&first.message).map_or(LOG_EPOCH, |(domain, _)| domain.epoch);
    StoredEvidence {
        group,
        epoch,
        validator,
        conflict: conflict.to_owned(),
        key,
        first: signed(first),
        second: signed(second),
        seen_ms,
    }
}

/// The newly durable record sequence number and batch number of each group.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Durable {
    pub(crate) records: BTreeMap<GroupId, Seq>,
    pub(crate) batches: BTreeMap<GroupId, u64>,
}

/// Ledger writes of one group.
#[derive(Debug)]
pub(crate) struct LedgerJob {
    pub(crate) group: GroupId,
    pub(crate) writes: Vec<(WriteSeq, LedgerWrite)>,
}

/// The log positions that have become durable since the last ledger fsync, by group. They are copied to the ledger and
/// the signing marker, so that a node can detect lost log records.
type Recorded = Arc<Mutex<BTreeMap<GroupId, Seq>>>;

/// A sender that nothing is sent on. Its receiver wakes when every clone is dropped.
pub(crate) type Barrier = Sender<()>;

/// An entry of a writer's queue.
#[derive(Debug)]
enum Queued<T> {
    Job(T),
    /// Dropped once all earlier jobs are durable and reported.
    Barrier(Barrier),
}

/// Separates the jobs from the barriers.
fn split<T>(queued: impl Iterator<Item = Queued<T>>) -> (Vec<T>, Vec<Barrier>) {
    let (mut jobs, mut barriers) = (Vec::new(), Vec::new());
    for entry in queued {
        match entry {
            Queued::Job(job) => jobs.push(job),
            Queued::Barrier(barrier) => barriers.push(barrier),
        }
    }
    (jobs, barriers)
}

/// The handles of both writer threads.
#[derive(Debug)]
pub(crate) struct Writers {
    log: Option<Sender<Queued<LogJob>>>,
    ledger: Option<Sender<Queued<LedgerJob>>>,
    threads: Vec<JoinHandle<()>>,
}

impl Writers {
    /// Starts both threads. Signing markers are written under `home`.
    pub(crate) fn start(
        storage: &Storage,
        home: PathBuf,
        stores: BTreeMap<GroupId, LedgerStore>,
        min_free_bytes: u64,
        disk: &Arc<DiskWatch>,
        done: &SyncSender<Command>,
    ) -> io::Result<Writers> {
        let (log, log_jobs) = channel();
        let (ledger, ledger_jobs) = channel();
        let recorded = Recorded::default();
        let log_writer = LogWriter {
            storage: storage.clone(),
            home: home.clone(),
            marked: BTreeSet::new(),
            highest: BTreeMap::new(),
            deferred: LogBatch::new(),
            recorded: Arc::clone(&recorded),
            disk: Arc::clone(disk),
            done: done.clone(),
        };
        let space = SpaceCheck { storage: storage.clone(), min_free_bytes, checked: None };
        let ledger_writer = LedgerWriter {
            stores,
            space,
            disk: Arc::clone(disk),
            done: done.clone(),
            policy: LedgerSync::default(),
            started: Instant::now(),
            recorded,
            home,
            has_warned: false,
        };
        let threads = vec![
            thread::Builder::new().name("log-writer".into()).spawn(move || log_writer.run(&log_jobs))?,
            thread::Builder::new()
                .name("ledger-writer".into())
                .spawn(move || ledger_writer.run(&ledger_jobs))?,
        ];
        Ok(Writers { log: Some(log), ledger: Some(ledger), threads })
    }

    pub(crate) fn log(&self, job: LogJob) {
        // A writer that has exited has already reported its error to the event loop.
        if let Some(log) = &self.log {
            drop(log.send(Queued::Job(job)));
        }
    }

    pub(crate) fn ledger(&self, job: LedgerJob) {
        drop(self.ledger.as_ref().map(|ledger| ledger.send(Queued::Job(job))));
    }

    /// Passes a barrier through both writers.
    pub(crate) fn flush(&self, barrier: Barrier) {
        self.log.as_ref().and_then(|log| log.send(Queued::Barrier(barrier.clone())).ok());
        drop(self.ledger.as_ref().map(|ledger| ledger.send(Queued::Barrier(barrier))));
    }

    /// Drains both writers and joins them. The caller must drop the loop's receiver first, so that their reports cannot
    /// block.
    pub(crate) fn finish(&mut self) {
        self.log = None;
        self.ledger = None;
        for thread in mem::take(&mut self.threads) {
            if thread.join().is_err() {
                tracing::error!("a disk writer thread panicked");
            }
        }
    }
}

struct LogWriter {
    storage: Storage,
    home: PathBuf,
    marked: BTreeSet<GroupId>,
    /// The epochs to note in the signing markers with the next records.
    highest: BTreeMap<GroupId, Epoch>,
    disk: Arc<DiskWatch>,
    done: SyncSender<Command>,
    /// Deletions deferred until the next write that adds data.
    deferred: LogBatch,
    recorded: Recorded,
}

impl LogWriter {
    fn run(mut self, jobs: &Receiver<Queued<LogJob>>) {
        while let Ok(first) = jobs.recv() {
            let (jobs, barriers) = split(std::iter::once(first).chain(jobs.try_iter()));
            let report = match self.write(jobs, barriers.is_empty()) {
                Ok(durable) if durable == Durable::default() => continue,
                Ok(durable) => Command::Durable(durable),
                Err(error) => Command::DiskFailed(error),
            };
            let failed = matches!(report, Command::DiskFailed(_));
            report_to(&self.done, report);
            if failed {
                return;
            }
        }
    }

    /// Commits all jobs with one fsync, then writes a group's signing marker before its first signature is sent.
    fn write(&mut self, jobs: Vec<LogJob>, may_defer: bool) -> Result<Durable, StorageError> {
        let mut batch = mem::take(&mut self.deferred);
        let Durable { records: mut marks, batches: mut held } = Durable::default();
        for LogJob { group, write, time_ms } in jobs {
            if let Some(height) = write.signed_before {
                marker::mark(&self.home, group, LOG_EPOCH)?;
                tracing::error!(
                    group = group.0,
                    height,
                    "the chain shows that this validator has voted, but its consensus records are gone"
                );
            }
            if let Some((seq, _)) = write.records.last() {
                marks.insert(group, *seq);
            }
            if let Some((number, _)) = write.batches.last() {
                held.insert(group, *number);
            }
            if let Some(head) = write.head {
                if let Some(founding) = head.founding() {
                    marker::mark_founding(&self.home, group, founding)?;
                }
                put_head(&mut batch, group, &head);
                self.highest.insert(group, head.highest_epoch());
            }
            batch.append(group, LOG_EPOCH, write.records);
            batch.hold(group, LOG_EPOCH, write.batches);
            batch.forget(group, LOG_EPOCH, write.forget_batches);
            if let Some(Truncation { before, stable }) = write.truncate {
                batch.truncate_before(group, LOG_EPOCH, before, stable);
            }
            batch.keep_evidence(write.evidence.into_iter().map(|evidence| stored(group, evidence, time_ms)));
        }
        if !batch.adds() && may_defer {
            self.deferred = batch;
            return Ok(Durable::default());
        }
        if self.disk.fails() {
            return Err(StorageError::Io {
                path: self.storage.dir().to_owned(),
                reason: "an injected fault makes fsync fail".into(),
            });
        }
        self.disk.sync(|| self.storage.consensus_log().commit(batch))?;
        for group in marks.keys() {
            if self.marked.insert(*group) && !marker::has_signed(&self.home, *group, LOG_EPOCH)? {
                marker::mark(&self.home, *group, LOG_EPOCH)?;
            }
            // Not fatal: the directory may be read-only, and the head has the number too.
            if let Some(highest) = self.highest.remove(group)
                && let Err(error) = marker::note_highest_epoch(&self.home, *group, LOG_EPOCH, highest)
            {
                tracing::debug!(%error, "cannot note the epoch in a signing marker");
            }
        }
        self.recorded.lock().unwrap_or_else(PoisonError::into_inner).extend(&marks);
        Ok(Durable { records: marks, batches: held })
    }
}

/// A periodic free space check, which stops the node before a write can fail.
struct SpaceCheck {
    storage: Storage,
    min_free_bytes: u64,
    checked: Option<Instant>,
}

impl SpaceCheck {
    fn check(&mut self, disk: &DiskWatch) -> Result<(), StorageError> {
        let full = |path: &Path, reason| Err(StorageError::Full { path: path.to_owned(), reason });
        if disk.is_full() {
            return full(self.storage.dir(), "an injected fault simulates a full disk".into());
        }
        if self.checked.is_some_and(|at| at.elapsed() < SPACE_CHECK_INTERVAL) {
            return Ok(());
        }
        self.checked = Some(Instant::now());
        let (folder, free) = self.storage.fullest_folder()?;
        if free >= self.min_free_bytes {
            return Ok(());
        }
        full(folder, format!("{free} bytes are free, storage.min_free_bytes is {}", self.min_free_bytes))
    }
}

struct LedgerWriter {
    stores: BTreeMap<GroupId, LedgerStore>,
    space: SpaceCheck,
    disk: Arc<DiskWatch>,
    done: SyncSender<Command>,
    policy: LedgerSync,
    started: Instant,
    recorded: Recorded,
    home: PathBuf,
    /// Whether a failed marker update has been logged.
    has_warned: bool,
}

impl LedgerWriter {
    fn run(mut self, jobs: &Receiver<Queued<LedgerJob>>) {
        loop {
            let (jobs, barriers) = match self.next(jobs) {
                Ok(first) => split(std::iter::once(first).chain(jobs.try_iter().take(MAX_JOBS))),
                Err(RecvTimeoutError::Timeout) => Default::default(),
                Err(RecvTimeoutError::Disconnected) => break,
            };
            let done = self.write_all(jobs.into_iter()).and_then(|()| {
                if !barriers.is_empty() || self.sync_due_in() == Some(Duration::ZERO) {
                    self.sync()
                } else {
                    Ok(())
                }
            });
            if let Err(error) = done {
                return report_to(&self.done, Command::DiskFailed(error));
            }
        }
        if let Err(error) = self.sync() {
            tracing::error!(%error, "the ledger's last writes may not be durable; they are executed again at the next start");
        }
    }

    fn next(&self, jobs: &Receiver<Queued<LedgerJob>>) -> Result<Queued<LedgerJob>, RecvTimeoutError> {
        match self.sync_due_in() {
            Some(delay) => jobs.recv_timeout(delay),
            None => jobs.recv().map_err(RecvTimeoutError::from),
        }
    }

    fn write_all(&mut self, jobs: impl Iterator<Item = LedgerJob>) -> Result<(), StorageError> {
        let mut by_group: BTreeMap<GroupId, Vec<(WriteSeq, LedgerWrite)>> = BTreeMap::new();
        for job in jobs {
            by_group.entry(job.group).or_default().extend(job.writes);
        }
        for (group, writes) in by_group {
            let Some(newest) = writes.last().map(|(seq, _)| *seq) else { continue };
            self.policy.wrote(Tick(self.started.elapsed()), group, writes.len(), newest);
            if writes.iter().any(|(_, write)| write.ends_epoch()) {
                self.policy.hurry();
            }
            self.write(group, writes)?;
            report_to(&self.done, Command::Written(group, newest));
        }
        Ok(())
    }

    fn write(&mut self, group: GroupId, writes: Vec<(WriteSeq, LedgerWrite)>) -> Result<(), StorageError> {
        self.space.check(&self.disk)?;
        let (mut commits, mut seals) = (Vec::new(), Vec::new());
        for (_, write) in writes {
            match write {
                LedgerWrite::Block(commit) => commits.push(commit),
                LedgerWrite::Seal(seal) => seals.push(*seal),
            }
        }
        self.stores.get(&group).map_or(Ok(()), |store| store.write_blocks(&commits, &seals))
    }

    fn sync_due_in(&self) -> Option<Duration> {
        self.policy.due_in(Tick(self.started.elapsed()))
    }

    fn sync(&mut self) -> Result<(), StorageError> {
        let newest = self.policy.start();
        if newest.is_empty() {
            return Ok(());
        }
        self.disk.inject_delay();
        let recorded = mem::take(&mut *self.recorded.lock().unwrap_or_else(PoisonError::into_inner));
        for (group, seq) in recorded {
            self.stores.get(&group).map_or(Ok(()), |store| store.note_recorded(LOG_EPOCH, seq))?;
            // Not fatal: the directory may be mounted read-only with the key, and the ledger stores the number too.
            if let Err(error) = marker::note_recorded(&self.home, group, LOG_EPOCH, seq)
                && !mem::replace(&mut self.has_warned, true)
            {
                tracing::warn!(%error, "cannot update a signing marker");
            }
        }
        // All groups share one database, so one fsync covers them.
        self.stores.values().next().map_or(Ok(()), LedgerStore::sync)?;
        report_to(&self.done, Command::LedgerDurable(newest));
        Ok(())
    }
}

/// Reports to the event loop. Errors are ignored, because writing continues after the loop exits at shutdown.
fn report_to(done: &SyncSender<Command>, report: Command) {
    drop(done.send(report));
}
