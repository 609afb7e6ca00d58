//! The folder of an export. New files are staged in a subfolder, so a failed run leaves an earlier export intact, and the next
//! run continues with what is there.

use crate::error::{ExportError, at};
use crate::manifest::{FOLDERS, MANIFEST, MAX_MANIFEST_BYTES, Manifest};
use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};

/// The subfolder of an unfinished run.
pub const STAGING: &str = ".partial";
/// Holds the manifest that is being replaced, whose files are the only ones that may be deleted.
const PREVIOUS: &str = "previous";
/// The name of a staged file until it is complete.
const TEMPORARY: &str = "incoming";

/// A folder that this process has locked.
pub(crate) struct Folder {
    root: PathBuf,
    staging: PathBuf,
    _lock: File,
}

impl Folder {
    /// Opens or creates a folder, and finishes a publication that was interrupted.
    pub(crate) fn open(root: &Path) -> Result<Folder, ExportError> {
        let root = std::path::absolute(root).map_err(at(root))?;
        let lock = fs::create_dir_all(&root).and_then(|()| File::open(&root)).map_err(at(&root))?;
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            return Err(ExportError::file(&root, "another export is writing to this folder"));
        }
        let folder = Folder { staging: root.join(STAGING), root, _lock: lock };
        if folder.staged(MANIFEST).exists() {
            folder.move_into_place()?;
        }
        let is_ours = folder.staging.exists() || folder.root.join(MANIFEST).exists();
        if !is_ours && fs::read_dir(&folder.root).map_err(at(&folder.root))?.next().is_some() {
            return Err(ExportError::file(
                &folder.root,
                "it is neither empty nor an export; choose another folder",
            ));
        }
        Ok(folder)
    }

    /// The manifest of the export that the folder holds.
    pub(crate) fn manifest(&self) -> Result<Option<Manifest>, ExportError> {
        self.root.join(MANIFEST).exists().then(|| Manifest::read(&self.root)).transpose()
    }

    pub(crate) fn staged(&self, name: &str) -> PathBuf {
        self.staging.join(name)
    }

    pub(crate) fn staged_files(&self) -> Result<Vec<String>, ExportError> {
        list(&self.staging)
    }

    /// Returns a free path for a file that [`Folder::keep`] will name.
    pub(crate) fn temporary(&self) -> Result<PathBuf, ExportError> {
        let path = self.staged(TEMPORARY);
        fs::create_dir_all(&self.staging)
            .and_then(|()| ignore_absent(fs::remove_file(&path)))
            .map_err(at(&path))?;
        Ok(path)
    }

    pub(crate) fn keep(&self, name: &str) -> Result<(), ExportError> {
        rename(&self.staged(TEMPORARY), &self.staged(name))
    }

    pub(crate) fn stage(&self, name: &str, contents: &[u8]) -> Result<(), ExportError> {
        let path = self.temporary()?;
        File::create(&path)
            .and_then(|mut file| file.write_all(contents).and_then(|()| file.sync_all()))
            .map_err(at(&path))?;
        self.keep(name)
    }

    pub(crate) fn discard_staged(&self) -> Result<(), ExportError> {
        ignore_absent(fs::remove_dir_all(&self.staging)).map_err(at(&self.staging))
    }

    /// Replaces the folder's export with the staged one.
    pub(crate) fn publish(&self, manifest: &Manifest) -> Result<(), ExportError> {
        let text =
            manifest.to_file(MAX_MANIFEST_BYTES).map_err(|error| ExportError::file(&self.root, error))?;
        self.stage(MANIFEST, &text)?;
        self.move_into_place()
    }

    /// Every step can be repeated after a crash. No manifest is visible while the files are a mixture.
    fn move_into_place(&self) -> Result<(), ExportError> {
        let (new, visible) = (Manifest::read(&self.staging)?, self.root.join(MANIFEST));
        let wanted: BTreeSet<String> = new.paths().collect();
        let previous = self.staged(PREVIOUS);
        if visible.exists() {
            rename(&visible, &previous.join(MANIFEST))?;
        }
        let replaced = previous.join(MANIFEST).exists().then(|| Manifest::read(&previous)).transpose()?;
        for name in replaced.iter().flat_map(Manifest::paths).filter(|name| !wanted.contains(name)) {
            let path = self.root.join(name);
            ignore_absent(fs::remove_file(&path)).map_err(at(&path))?;
        }
        for name in wanted.iter().filter(|name| self.staged(name).exists()) {
            rename(&self.staged(name), &self.root.join(name))?;
        }
        rename(&self.staged(MANIFEST), &visible)?;
        self.discard_staged()
    }
}

/// The names of the files in the subfolders of an export.
pub(crate) fn list(root: &Path) -> Result<Vec<String>, ExportError> {
    let mut names = Vec::new();
    for (folder, path) in FOLDERS.map(|name| (name, root.join(name))).iter().filter(|(_, path)| path.exists())
    {
        for entry in fs::read_dir(path).map_err(at(path))? {
            names.push(format!("{folder}/{}", entry.map_err(at(path))?.file_name().to_string_lossy()));
        }
    }
    names.sort();
    Ok(names)
}

fn rename(from: &Path, to: &Path) -> Result<(), ExportError> {
    let parent = to.parent().unwrap_or(to);
    fs::create_dir_all(parent)
        .and_then(|()| fs::rename(from, to))
        .and_then(|()| File::open(parent)?.sync_all())
        .map_err(at(to))
}

fn ignore_absent(result: std::io::Result<()>) -> std::io::Result<()> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
