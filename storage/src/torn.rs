//! Distinguishes a torn last write from damage in the consensus log's write-ahead log.
//!
//! Each write is synced before the next begins, so a crash can tear only the last record. Dropping that record is safe,
//! because no sent message depends on it yet. A torn record is cut short, or has unwritten sectors that read as zeros.
//! RocksDB's own check makes two mistakes. It refuses a torn record with unwritten sectors as damage. It also mistakes
//! real damage (a wrong length or a zeroed header) for the end of the log, and silently drops the synced records that
//! follow.

mod scan;

use crate::error::StorageError;
use crate::options::Role;
use scan::End;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// Verifies every write-ahead log in `dir`. Writes nothing, because another process may own the directory.
///
/// # Errors
/// If the disk fails, or [`StorageError::Corrupt`] for damage that RocksDB's recovery would mishandle. The consensus
/// log and a signer's database are refused for any damage except a torn last record. The ledger is refused only for a
/// record header that would make RocksDB loop forever. After any other damage to the ledger's write-ahead log, RocksDB
/// recovers the records that precede the damage.
pub(crate) fn refuse_damage(dir: &Path, role: Role) -> Result<(), StorageError> {
    let logs = logs(dir)?;
    for log in &logs {
        let bytes = match fs::read(log) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            read => read.map_err(|error| StorageError::from_io(&error, log))?,
        };
        let reason = match role {
            Role::Consensus | Role::Signer => match scan::end_of(&bytes) {
                End::Complete => continue,
                End::Torn(_) if logs.last() == Some(log) => continue,
                End::Torn(at) | End::Damaged(at) => format!("the synced record at byte {at} is damaged"),
            },
            Role::Ledger => match scan::recycled_header(&bytes) {
                None => continue,
                Some(at) => format!("the record header at byte {at} is damaged"),
            },
        };
        return Err(StorageError::Corrupt { path: log.clone(), reason, next_step: role.next_step() });
    }
    Ok(())
}

/// Returns whether the newest write-ahead log in `dir` ends in a torn record.
pub(crate) fn has_torn_end(dir: &Path) -> Result<bool, StorageError> {
    let Some(log) = logs(dir)?.pop() else { return Ok(false) };
    let bytes = fs::read(&log).map_err(|error| StorageError::from_io(&error, &log))?;
    Ok(matches!(scan::end_of(&bytes), End::Torn(_)))
}

/// A torn record that was cut off a log.
#[derive(Debug)]
pub(crate) struct TornEnd {
    log: PathBuf,
    bytes: Vec<u8>,
}

impl TornEnd {
    /// Cuts the last record off the newest log in `dir`, if it is torn.
    ///
    /// # Errors
    /// If the disk fails.
    pub(crate) fn cut(dir: &Path) -> Result<Option<TornEnd>, StorageError> {
        let Some(log) = logs(dir)?.pop() else { return Ok(None) };
        let failed = |error: io::Error| StorageError::from_io(&error, &log);
        let mut bytes = fs::read(&log).map_err(failed)?;
        let End::Torn(start) = scan::end_of(&bytes) else { return Ok(None) };
        let file = OpenOptions::new().write(true).open(&log).map_err(failed)?;
        file.set_len(start as u64).and_then(|()| file.sync_all()).map_err(failed)?;
        let bytes = bytes.split_off(start);
        Ok(Some(TornEnd { log, bytes }))
    }

    /// Appends the torn record to the log again. This is called if the database fails to open even without the record,
    /// so that the failed attempt leaves the log unchanged.
    ///
    /// # Errors
    /// If the disk fails.
    pub(crate) fn put_back(&self) -> Result<(), StorageError> {
        let file = OpenOptions::new().append(true).open(&self.log);
        let put = file.and_then(|mut file| file.write_all(&self.bytes).and_then(|()| file.sync_all()));
        put.map_err(|error| StorageError::from_io(&error, &self.log))
    }
}

/// The non-empty write-ahead logs in `dir`, oldest first.
fn logs(dir: &Path) -> Result<Vec<PathBuf>, StorageError> {
    let files = fs::read_dir(dir).and_then(|files| files.map(|file| Ok(file?.path())).collect());
    let mut logs: Vec<PathBuf> = files.map_err(|error| StorageError::from_io(&error, dir))?;
    logs.retain(|path| {
        let is_numbered = path.file_stem().is_some_and(|stem| stem.to_string_lossy().parse::<u64>().is_ok());
        let is_empty = fs::metadata(path).is_ok_and(|metadata| metadata.len() == 0);
        path.extension().is_some_and(|extension| extension == "log") && is_numbered && !is_empty
    });
    // Sort by length first, because file numbers are padded to only six digits.
    logs.sort_by(|one, other| (one.as_os_str().len(), one).cmp(&(other.as_os_str().len(), other)));
    Ok(logs)
}
