//! Atomic writes of the small files that commands create and edit.

use crate::error::CliError;
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use tempfile::NamedTempFile;

fn stage(path: &Path, text: &str) -> std::io::Result<NamedTempFile> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    Ok(file)
}

fn refuse(path: &Path, error: &std::io::Error) -> CliError {
    CliError::failed(match error.kind() {
        std::io::ErrorKind::AlreadyExists => {
            format!("{} already exists: nothing was changed", path.display())
        }
        _ => format!("cannot write {}: {error}", path.display()),
    })
}

/// Creates a file with this mode. It never overwrites one.
///
/// # Errors
/// If the file exists or cannot be written.
pub(crate) fn create(path: &Path, text: &str, mode: u32) -> Result<(), CliError> {
    let write = || {
        let file = stage(path, text)?;
        file.as_file().set_permissions(std::fs::Permissions::from_mode(mode))?;
        file.persist_noclobber(path).map(drop).map_err(|error| error.error)
    };
    write().map_err(|error| refuse(path, &error))
}

/// Checks that [`replace`] can create its file beside `path`.
///
/// # Errors
/// If it cannot.
pub(crate) fn require_replaceable(path: &Path) -> Result<(), CliError> {
    let target = std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    // The whole error would name the temporary file.
    stage(&target, "").map(drop).map_err(|error| refuse(path, &error.kind().into()))
}

/// Replaces a file, or the target of a symbolic link, and keeps its owner and mode.
///
/// # Errors
/// If it cannot be written.
pub(crate) fn replace(path: &Path, text: &str) -> Result<(), CliError> {
    let target = std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let write = || {
        let file = stage(&target, text)?;
        if let Ok(old) = target.metadata() {
            // Root edits the files of a service user. Others may lack the right, and then become the owner.
            std::os::unix::fs::fchown(file.as_file(), Some(old.uid()), Some(old.gid())).ok();
            file.as_file().set_permissions(old.permissions())?;
        }
        file.persist(&target).map(drop).map_err(|error| error.error)
    };
    write().map_err(|error| refuse(path, &error))
}

/// Writes a document to a file, whole or not at all.
pub(crate) fn write_document(path: &Path, document: &serde_json::Value) -> Result<(), CliError> {
    let text = serde_json::to_string_pretty(document).map_err(CliError::failed)?;
    let mut part = path.as_os_str().to_owned();
    part.push(".part");
    std::fs::write(&part, text + "\n")
        .and_then(|()| std::fs::rename(&part, path))
        .map_err(|error| CliError::failed(format!("{}: {error}", path.display())))
}
