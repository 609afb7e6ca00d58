//! Detection of copied folders. A validator that resumed from an old copy of its consensus log could contradict the
//! votes that it cast after the copy was made. Each start therefore creates a new file and writes the file's creation
//! time into it. The written time no longer matches the file system's creation time if the file is copied, or is
//! overwritten with the contents from an earlier start.

use crate::error::StorageError;
use crate::marker::write_durably;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::UNIX_EPOCH;

/// The name of the timestamp file, which contains its own creation time, or nothing if that time was unknown. If the
/// file is missing or empty, the folder is assumed not to be a copy.
const FILE: &str = "ORIGINAL";

/// Checks that `folder` is not a copy, by comparing its timestamp file's contents with that file's creation time. Then
/// writes a new timestamp file for the next start to check. If the file system does not record creation times, every
/// folder passes.
///
/// # Errors
/// [`StorageError::Copied`], or if the disk fails.
pub(crate) fn require(folder: &Path) -> Result<(), StorageError> {
    refuse_copy(folder)?;
    let path = folder.join(FILE);
    write_durably(folder, &path, |file| creation_time(file).unwrap_or_default())
        .map_err(|error| StorageError::from_io(&error, &path))
}

pub(crate) fn refuse_copy(folder: &Path) -> Result<(), StorageError> {
    let path = folder.join(FILE);
    let failed = |error: io::Error| StorageError::from_io(&error, &path);
    let is_copy = match File::open(&path) {
        Ok(file) => {
            let recorded = fs::read_to_string(&path).map_err(failed)?;
            !recorded.is_empty() && creation_time(&file).is_some_and(|created| recorded != created)
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => return Err(failed(error)),
    };
    if is_copy { Err(StorageError::Copied { folder: folder.to_owned() }) } else { Ok(()) }
}

/// A file's creation time as text, if the file system records it.
fn creation_time(file: &File) -> Option<String> {
    let created = file.metadata().ok()?.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(format!("made {} ns after 1970\n", created.as_nanos()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_refused_until_its_timestamp_file_is_deleted() {
        let home = tempfile::tempdir().unwrap();
        let [first, moved, copy] = ["first", "moved", "copy"].map(|name| home.path().join(name));
        let copied = |folder: &Path| Err(StorageError::Copied { folder: folder.to_owned() });
        fs::create_dir(&first).unwrap();
        (0..2).for_each(|_| require(&first).unwrap());
        fs::rename(&first, &moved).unwrap();
        require(&moved).unwrap();
        fs::create_dir(&copy).unwrap();
        fs::copy(moved.join(FILE), copy.join(FILE)).unwrap();
        assert_eq!(require(&copy), copied(&copy));

        require(&moved).unwrap();
        let newest = fs::read(moved.join(FILE)).unwrap();
        fs::copy(copy.join(FILE), moved.join(FILE)).unwrap();
        assert_eq!(require(&moved), copied(&moved), "an earlier start's, written over the newest");
        fs::write(moved.join(FILE), newest).unwrap();
        require(&moved).unwrap();

        fs::remove_file(copy.join(FILE)).unwrap();
        (0..2).for_each(|_| require(&copy).unwrap());
    }
}
