//! A group's page file. It holds the state tree's pages that were evicted from memory or belong to a checkpoint.
//!
//! The tree queues its page writes and prefetch requests, and a background thread performs them. A page is never
//! overwritten while the tree or the durable checkpoint refers to it, so a crash leaves that checkpoint intact.

mod descriptor;
mod index;
#[cfg(test)]
mod tests;

use crate::error::StorageError;
use crate::extents::Extents;
use crate::options::FailureHandler;
use descriptor::Descriptor;
use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::{fmt, io};
use witan_ledger::{PageId, PageStore, TreeCheckpoint};
use witan_types::{GroupId, Height};

/// The subfolder of the ledger's folder that holds the page files.
pub(crate) const FOLDER: &str = "trees";
/// The unit of allocation. With 32-bit offsets a file holds 512 GiB, or about five billion keys.
const UNIT_BYTES: usize = 128;
/// The number of queued pages that wakes the background thread.
const WRITE_BATCH: usize = 64;
/// Backpressure: with this many pages queued, the caller writes them itself.
const MAX_UNWRITTEN: usize = 8_192;
/// The maximum number of prefetched pages held in memory.
const MAX_PREFETCHED: usize = 4_096;
/// The capacity of the background thread's job queue. When the queue is full, new jobs are dropped. This is safe: a
/// page that was not read ahead is read on demand, and an unwritten page stays in memory until a later write.
const MAX_JOBS: usize = 64;

/// The file that stores the pages of a group's state tree. A page's ID holds the page's offset and its checksum. If the
/// disk loses a write, the old bytes at that offset do not match the ID's checksum, so a read detects the loss.
pub(crate) struct PageFile {
    shared: Arc<Shared>,
    /// The background thread and its job queue; `None` while the file is suspended.
    worker: Mutex<Option<(SyncSender<Job>, JoinHandle<()>)>>,
    index_path: PathBuf,
    /// The durable checkpoint. Pages are reference-counted, and this checkpoint counts as one reference to each of its
    /// pages.
    saved: Mutex<Option<TreeCheckpoint>>,
    /// The checkpoints for which writing the index file failed. The write may still have reached the disk, so a restart
    /// could load one of these checkpoints. Their pages must therefore not be reused yet.
    uncertain: Mutex<Vec<TreeCheckpoint>>,
    on_failure: FailureHandler,
}

struct Shared {
    descriptor: Descriptor,
    state: Mutex<State>,
    /// Held while queued pages are written, so that two threads cannot write the same page. Otherwise the page's space
    /// could be freed and reused after the first thread's write, and the second thread would overwrite the new page.
    writing: Mutex<()>,
}

#[derive(Default)]
struct State {
    extents: Extents,
    /// The pages waiting to be written, by offset. Each holds a reference in `extents`, so that its space in the file
    /// is not reused before the write.
    unwritten: BTreeMap<u32, Arc<[u8]>>,
    prefetched: BTreeMap<[u32; 2], Vec<u8>>,
    prefetch_order: VecDeque<[u32; 2]>,
}

enum Job {
    Write,
    Read(Vec<(PageId, usize)>),
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn units(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(UNIT_BYTES).max(1)).unwrap_or(u32::MAX)
}

fn byte_offset(offset: u32) -> u64 {
    u64::from(offset) * UNIT_BYTES as u64
}

/// The paths of a group's page file and of its checkpoint's index.
pub(crate) fn paths(ledger_dir: &Path, group: GroupId) -> [PathBuf; 2] {
    ["pages", "index"].map(|extension| ledger_dir.join(FOLDER).join(format!("group-{group}.{extension}")))
}

impl fmt::Debug for PageFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pages in {}", self.shared.descriptor.path.display())
    }
}

impl PageFile {
    /// Opens or creates a group's page file, without starting the background thread. A damaged checkpoint is ignored,
    /// because the tree can be rebuilt.
    pub(crate) fn open(
        ledger_dir: &Path,
        group: GroupId,
        on_failure: FailureHandler,
    ) -> Result<PageFile, StorageError> {
        let [path, index_path] = paths(ledger_dir, group);
        let failed = |error: io::Error| StorageError::from_io(&error, &path);
        fs::create_dir_all(ledger_dir.join(FOLDER)).map_err(failed)?;
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .map_err(failed)?;
        let length = file.metadata().map_err(failed)?.len();
        let is_present = |(PageId([offset, _]), bytes)| byte_offset(offset) + bytes as u64 <= length;
        let saved = index::read(&index_path).filter(|checkpoint| checkpoint.pages().all(is_present));
        if saved.is_none() {
            index::remove(&index_path)?;
        }
        let pages = saved.iter().flat_map(TreeCheckpoint::pages);
        let extents = Extents::with(pages.map(|(PageId([offset, _]), bytes)| (offset, units(bytes))));
        let state = Mutex::new(State { extents, ..State::default() });
        Ok(PageFile {
            shared: Arc::new(Shared { descriptor: Descriptor::new(path), state, writing: Mutex::default() }),
            worker: Mutex::default(),
            index_path,
            saved: Mutex::new(saved),
            uncertain: Mutex::default(),
            on_failure,
        })
    }

    /// Keeps the page file open and runs the background thread until `suspend` is called. Does nothing if the thread is
    /// already running.
    pub(crate) fn activate(&self) -> Result<(), StorageError> {
        let mut worker = lock(&self.worker);
        if worker.is_none() {
            let failed = |error: io::Error| self.shared.error(&error);
            self.shared.descriptor.keep().map_err(failed)?;
            let ((jobs, queue), shared) = (sync_channel(MAX_JOBS), Arc::clone(&self.shared));
            let run = move || queue.into_iter().for_each(|job| shared.perform(job));
            *worker =
                Some((jobs, thread::Builder::new().name("tree-pages".into()).spawn(run).map_err(failed)?));
        }
        Ok(())
    }

    /// Stops the background thread and closes the file. Later operations still work: each opens the file temporarily.
    pub(crate) fn suspend(&self) {
        let mut worker = lock(&self.worker);
        if let Some((jobs, thread)) = worker.take() {
            drop(jobs);
            thread.join().ok();
        }
        self.shared.descriptor.close();
    }

    /// The height of the durable checkpoint.
    pub(crate) fn saved_height(&self) -> Option<Height> {
        lock(&self.saved).as_ref().map(|checkpoint| checkpoint.height)
    }

    /// Writes the queued pages if there are at least [`WRITE_BATCH`].
    pub(crate) fn write_backlog(&self) -> Result<(), StorageError> {
        let is_due = lock(&self.shared.state).unwritten.len() >= WRITE_BATCH;
        if is_due { self.shared.write_queued() } else { Ok(()) }
    }

    /// Writes the queued pages and syncs the file, so that all pages stored so far are durable.
    pub(crate) fn sync(&self) -> Result<(), StorageError> {
        self.shared.write_queued()?;
        self.shared.file()?.sync_data().map_err(|error| self.shared.error(&error))
    }

    /// Atomically makes `checkpoint` the durable checkpoint. Its pages must already be synced.
    pub(crate) fn commit(&self, checkpoint: TreeCheckpoint) -> Result<(), StorageError> {
        let mut saved = lock(&self.saved);
        self.for_each_extent(&checkpoint, Extents::retain);
        if let Err(error) = index::write(&self.index_path, &checkpoint) {
            lock(&self.uncertain).push(checkpoint);
            return Err(error);
        }
        self.release(saved.replace(checkpoint))
    }

    /// Deletes the durable checkpoint.
    pub(crate) fn discard(&self) -> Result<(), StorageError> {
        let mut saved = lock(&self.saved);
        index::remove(&self.index_path)?;
        self.release(saved.take())
    }

    /// Frees the pages of the superseded checkpoints (`previous` and `uncertain`), and truncates the file.
    fn release(&self, previous: Option<TreeCheckpoint>) -> Result<(), StorageError> {
        let uncertain = std::mem::take(&mut *lock(&self.uncertain));
        previous.iter().chain(&uncertain).for_each(|old| self.for_each_extent(old, Extents::release));
        let _writing = lock(&self.shared.writing);
        let end = byte_offset(lock(&self.shared.state).extents.end());
        self.shared.file()?.set_len(end).map_err(|error| self.shared.error(&error))
    }

    /// Reads every page of the durable checkpoint, and fails at the first damaged one.
    pub(crate) fn verify(&self) -> Result<(), StorageError> {
        let file = self.shared.file()?;
        // `checkpoint()` raises the reference counts of the pages. Their space therefore cannot be reused during the
        // check, even if a new checkpoint is committed.
        let Some(checkpoint) = self.checkpoint() else { return Ok(()) };
        let result = checkpoint
            .pages()
            .try_for_each(|(id, bytes)| self.shared.read_from(&file, id, &mut vec![0; bytes]));
        self.for_each_extent(&checkpoint, Extents::release);
        result
    }

    fn for_each_extent(&self, checkpoint: &TreeCheckpoint, change: fn(&mut Extents, u32)) {
        // Take the lock once per page, so that the tree can use the file while a large checkpoint is being processed.
        checkpoint
            .pages()
            .for_each(|(PageId([offset, _]), _)| change(&mut lock(&self.shared.state).extents, offset));
    }

    fn queue(&self, job: Job) {
        lock(&self.worker).as_ref().map(|(jobs, _)| jobs.try_send(job));
    }

    fn fail(&self, error: StorageError) -> ! {
        (self.on_failure)(error.clone());
        panic!("can't compute the state root because a page of the state tree is unreadable: {error}");
    }
}

impl Drop for PageFile {
    fn drop(&mut self) {
        // Stop the background thread, so that it cannot write after the directory is unlocked.
        self.suspend();
    }
}

impl Shared {
    fn perform(&self, job: Job) {
        match job {
            // After a failure the pages stay queued, so the next foreground write retries them and reports any error.
            Job::Write => drop(self.write_queued()),
            Job::Read(pages) => pages.into_iter().for_each(|(id, bytes)| self.read_ahead(id, bytes)),
        }
    }

    fn write_queued(&self) -> Result<(), StorageError> {
        let _writing = lock(&self.writing);
        let (file, pages) = (self.file()?, lock(&self.state).unwritten.clone());
        for (offset, page) in pages {
            file.write_all_at(&page, byte_offset(offset)).map_err(|error| self.error(&error))?;
            let mut state = lock(&self.state);
            state.unwritten.remove(&offset);
            state.extents.release(offset);
        }
        Ok(())
    }

    fn read_ahead(&self, id: PageId, bytes: usize) {
        let (PageId([offset, _]), mut page) = (id, vec![0; bytes]);
        let is_wanted = |state: &State| {
            state.extents.is_used(offset)
                && !state.unwritten.contains_key(&offset)
                && !state.prefetched.contains_key(&id.0)
        };
        // The page may have been freed since the prefetch request, so read errors are ignored.
        if !is_wanted(&lock(&self.state)) || self.read(id, &mut page).is_err() {
            return;
        }
        let mut state = lock(&self.state);
        if is_wanted(&state) {
            state.prefetched.insert(id.0, page);
            state.prefetch_order.push_back(id.0);
        }
        if state.prefetch_order.len() > MAX_PREFETCHED {
            state.prefetch_order.pop_front().and_then(|oldest| state.prefetched.remove(&oldest));
        }
    }

    fn file(&self) -> Result<Arc<File>, StorageError> {
        self.descriptor.get().map_err(|error| self.error(&error))
    }

    fn read(&self, id: PageId, page: &mut [u8]) -> Result<(), StorageError> {
        self.read_from(&*self.file()?, id, page)
    }

    fn read_from(&self, file: &File, id: PageId, page: &mut [u8]) -> Result<(), StorageError> {
        let PageId([offset, checksum]) = id;
        file.read_exact_at(page, byte_offset(offset)).map_err(|error| self.error(&error))?;
        if crc32fast::hash(page) == checksum {
            return Ok(());
        }
        Err(StorageError::Corrupt {
            path: self.descriptor.path.clone(),
            reason: "a page of the state tree differs from what was written".into(),
            next_step: "check the disk, delete data/ledger/trees and start again: the tree is rebuilt from the state",
        })
    }

    fn error(&self, error: &io::Error) -> StorageError {
        StorageError::from_io(error, &self.descriptor.path)
    }
}

impl PageStore for PageFile {
    fn put(&self, page: &[u8]) -> PageId {
        let (checksum, copy) = (crc32fast::hash(page), Arc::from(page));
        let mut state = lock(&self.shared.state);
        let offset = state.extents.allocate(units(page.len()));
        state.extents.retain(offset);
        state.unwritten.insert(offset, copy);
        let queued = state.unwritten.len();
        drop(state);
        if queued >= MAX_UNWRITTEN {
            self.shared.write_queued().unwrap_or_else(|error| self.fail(error));
        } else if queued.is_multiple_of(WRITE_BATCH) {
            self.queue(Job::Write);
        }
        PageId([offset, checksum])
    }

    fn get(&self, id: PageId, page: &mut [u8]) {
        let (PageId([offset, _]), mut state) = (id, lock(&self.shared.state));
        if let Some(queued) = state.unwritten.get(&offset) {
            return page.copy_from_slice(queued);
        }
        let prefetched = state.prefetched.remove(&id.0).filter(|read| read.len() == page.len());
        drop(state);
        match prefetched {
            Some(read) => page.copy_from_slice(&read),
            None => self.shared.read(id, page).unwrap_or_else(|error| {
                // Delete the checkpoint, so that the next start rebuilds the tree instead of failing on this page.
                index::remove(&self.index_path).ok();
                self.fail(error)
            }),
        }
    }

    fn free(&self, id: PageId) {
        let (PageId([offset, _]), mut state) = (id, lock(&self.shared.state));
        state.prefetched.remove(&id.0);
        state.extents.release(offset);
    }

    fn prefetch(&self, mut pages: Vec<(PageId, usize)>) {
        pages.truncate(MAX_PREFETCHED);
        if !pages.is_empty() {
            self.queue(Job::Read(pages));
        }
    }

    fn checkpoint(&self) -> Option<TreeCheckpoint> {
        let saved = lock(&self.saved);
        saved.clone().inspect(|checkpoint| self.for_each_extent(checkpoint, Extents::retain))
    }
}
