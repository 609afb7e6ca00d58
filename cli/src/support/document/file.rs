//! Reads the file of a document, and words its refusal.

use crate::error::CliError;
use std::path::Path;
use witan_input::text::excerpt;
use witan_input::{Document, MAX_PROBLEMS};

/// The size limit of a document: its epoch links in hex, and as much again for the largest block and other fields.
const MAX_DOCUMENT_BYTES: u64 = 4 * witan_ledger::portable::MAX_DOCUMENT_LINK_BYTES as u64;

pub(crate) fn read(file: &Path) -> Result<Document, CliError> {
    Document::read_or_stdin(file, MAX_DOCUMENT_BYTES).map_err(|error| refuse(file, &error.details()))
}

pub(crate) fn refuse(file: &Path, why: &dyn std::fmt::Display) -> CliError {
    // The reason may quote the document. A list of problems has a heading.
    let why: Vec<String> = why.to_string().lines().take(MAX_PROBLEMS + 1).map(excerpt).collect();
    CliError::failed(format!("not verified: {}: {}", file.display(), why.join("\n")))
}
