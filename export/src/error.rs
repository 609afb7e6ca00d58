//! The errors of exporting and verifying.

use std::io;
use std::path::{Path, PathBuf};
use witan_ledger::export::CutError;
use witan_node::NodeError;

/// The reason that an export cannot be made or is rejected.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// A file cannot be read or written, or has the wrong contents.
    #[error("{}: {why}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// The snapshot is valid, but is no state of the whole network.
    #[error(
        "the snapshot is not one state of all groups: {0}. Use a node that hosts all groups and has caught up"
    )]
    Cut(#[from] CutError),
    /// The snapshot is invalid.
    #[error(transparent)]
    Snapshot(#[from] NodeError),
    /// The source failed, or the request does not fit it or the folder.
    #[error("{0}")]
    Refused(String),
}

impl ExportError {
    /// The reason is clipped, because it may quote the file.
    pub(crate) fn file(path: &Path, why: impl ToString) -> ExportError {
        ExportError::File { path: path.to_owned(), why: witan_input::text::excerpt(why.to_string()) }
    }
}

/// Names the file of an I/O error.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> ExportError {
    move |error| ExportError::file(path, error)
}
