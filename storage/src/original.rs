//! Telling a folder from a copy of it. A validator that went on from an old copy of its consensus log would contradict what it has signed
//! since. So each start leaves a file in the folder that tells when this very file was made: a copy of it was made at another time, and one
//! that is written over it tells of an earlier start.

use crate::error::StorageError;
use crate::marker::write_durably;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::UNIX_EPOCH;

/// The file. Without it, or if it is empty since nobody knew when it was made, the folder counts as the original.
const FILE: &str = "ORIGINAL";

/// Refuses a copy, and marks the folder for the next start. Where the file system does not tell when files were made, nothing is refused.
///
/// # Errors
/// [`StorageError::Copied`], or if the disk fails.
pub(crate) fn require(folder: &Path) -> Result<(), StorageError> {
    refuse_copy(folder)?;
    let path = folder.join(FILE);
    write_durably(folder, &path, |file| when_made(file).unwrap_or_default())
        .map_err(|error| StorageError::from_io(&error, &path))
}

pub(crate) fn refuse_copy(folder: &Path) -> Result<(), StorageError> {
    let path = folder.join(FILE);
    let failed = |error: io::Error| StorageError::from_io(&error, &path);
    let is_copy = match File::open(&path) {
        Ok(file) => {
            let told = fs::read_to_string(&path).map_err(failed)?;
            !told.is_empty() && when_made(&file).is_some_and(|made| told != made)
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => return Err(failed(error)),
    };
    if is_copy { Err(StorageError::Copied { folder: folder.to_owned() }) } else { Ok(()) }
}

/// When a file was made, as far as the file system knows.
fn when_made(file: &File) -> Option<String> {
    let made = file.metadata().ok()?.created().ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(format!("made {} ns after 1970\n", made.as_nanos()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_refused_until_its_owner_says_that_it_counts() {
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
