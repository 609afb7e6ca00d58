//! JSON documents in files.

use crate::error::CliError;
use std::path::Path;

/// Writes a document to a file, whole or not at all.
pub(crate) fn write_document(path: &Path, document: &serde_json::Value) -> Result<(), CliError> {
    let text = serde_json::to_string_pretty(document).map_err(CliError::failed)?;
    let mut part = path.as_os_str().to_owned();
    part.push(".part");
    std::fs::write(&part, text + "\n")
        .and_then(|()| std::fs::rename(&part, path))
        .map_err(|error| CliError::failed(format!("{}: {error}", path.display())))
}
