//! The pages of state trees that are not in memory, in frames of one size. The file has no name and is never synced: it goes with
//! the process, and a start rebuilds the trees.

use crate::error::StorageError;
use crate::options::FailureHandler;
use std::fmt;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use witan_ledger::{MAX_PAGE_BYTES, PageId, PageStore};

/// The pages of all groups. A page's id is its frame and its checksum, so a write that the disk lost is found out too.
pub(crate) struct PageFile {
    file: File,
    dir: PathBuf,
    frames: Mutex<Frames>,
    on_failure: FailureHandler,
}

#[derive(Default)]
struct Frames {
    count: u32,
    /// The last is taken first: it has just been read, so the system still has it in memory.
    free: Vec<u32>,
}

impl Frames {
    fn take(&mut self) -> u32 {
        self.free.pop().unwrap_or_else(|| {
            self.count += 1;
            self.count - 1
        })
    }
}

impl fmt::Debug for PageFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pages in {}", self.dir.display())
    }
}

impl PageFile {
    /// An empty one on the disk of `dir`.
    pub(crate) fn create(dir: &Path, on_failure: FailureHandler) -> Result<PageFile, StorageError> {
        let file = tempfile::tempfile_in(dir).map_err(|error| StorageError::from_io(&error, dir))?;
        Ok(PageFile { file, dir: dir.to_path_buf(), frames: Mutex::default(), on_failure })
    }

    fn frames(&self) -> MutexGuard<'_, Frames> {
        self.frames.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fail(&self, error: StorageError) -> ! {
        (self.on_failure)(error.clone());
        panic!("can't compute the state root because a page of the state tree is unreadable: {error}");
    }
}

impl PageStore for PageFile {
    fn put(&self, page: &[u8]) -> PageId {
        assert!(page.len() <= MAX_PAGE_BYTES, "a page fits its frame");
        let frame = self.frames().take();
        if let Err(error) = self.file.write_all_at(page, offset(frame)) {
            self.fail(StorageError::from_io(&error, &self.dir));
        }
        PageId([frame, crc32fast::hash(page)])
    }

    fn get(&self, PageId([frame, checksum]): PageId, page: &mut [u8]) {
        if let Err(error) = self.file.read_exact_at(page, offset(frame)) {
            self.fail(StorageError::from_io(&error, &self.dir));
        }
        if crc32fast::hash(page) != checksum {
            self.fail(StorageError::Corrupt {
                path: self.dir.clone(),
                reason: "a page of the state tree differs from what was written".into(),
                next_step: "check the disk, then start again: the tree is rebuilt from the state",
            });
        }
    }

    fn free(&self, PageId([frame, _]): PageId) {
        self.frames().free.push(frame);
    }
}

fn offset(frame: u32) -> u64 {
    u64::from(frame) * MAX_PAGE_BYTES as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn pages() -> PageFile {
        PageFile::create(&std::env::temp_dir(), Arc::new(|error| panic!("told: {error}"))).unwrap()
    }

    #[test]
    fn a_frame_that_is_free_is_used_again_and_its_neighbours_stay() {
        let pages = pages();
        let [first, second, third] = [1, 2, 3].map(|byte| pages.put(&[byte; MAX_PAGE_BYTES]));
        pages.free(second);
        let fourth = pages.put(&[4; MAX_PAGE_BYTES]);
        assert_eq!(pages.file.metadata().unwrap().len(), offset(3));
        for (id, byte) in [(first, 1), (third, 3), (fourth, 4)] {
            let mut page = [0; MAX_PAGE_BYTES];
            pages.get(id, &mut page);
            assert_eq!(page, [byte; MAX_PAGE_BYTES]);
        }
    }

    #[test]
    #[should_panic(expected = "a page of the state tree differs from what was written")]
    fn a_damaged_page_is_never_given_out() {
        let pages = pages();
        let id = pages.put(&[1; 100]);
        pages.file.write_all_at(&[0], 99).unwrap();
        pages.get(id, &mut [0; 100]);
    }
}
