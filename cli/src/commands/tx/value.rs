//! The value of a write: an argument, a file or standard input.

use crate::error::CliError;
use crate::support::text;
use std::io::Read;
use std::path::{Path, PathBuf};
use witan_types::transaction::MAX_VALUE_BYTES;

#[derive(clap::Args, Debug)]
pub(super) struct Source {
    /// Value to store
    #[arg(allow_negative_numbers = true, required = true, conflicts_with = "value_file")]
    value: Option<String>,
    /// Store this file's exact bytes instead, even with --hex; - for stdin
    #[arg(long, value_name = "FILE")]
    value_file: Option<PathBuf>,
}

impl Source {
    pub(super) fn read(&self, hex: bool) -> Result<Vec<u8>, CliError> {
        match &self.value_file {
            Some(path) => read_file(path),
            None => text::bytes(self.value.as_deref().unwrap_or_default(), hex).map_err(CliError::Usage),
        }
    }
}

fn read_file(path: &Path) -> Result<Vec<u8>, CliError> {
    let (name, bytes) = match path == Path::new("-") {
        true => (Path::new("stdin"), read_bounded(std::io::stdin())),
        false => (path, std::fs::File::open(path).and_then(read_bounded)),
    };
    let bytes = bytes.map_err(|error| CliError::failed(format!("can't read {}: {error}", name.display())))?;
    if bytes.len() > MAX_VALUE_BYTES {
        let name = name.display();
        return Err(CliError::failed(format!(
            "{name} is above the limit of {MAX_VALUE_BYTES} bytes for a value"
        )));
    }
    Ok(bytes)
}

/// Reads one byte more than a value may have, so that an endless input ends.
fn read_bounded(input: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(MAX_VALUE_BYTES as u64 + 1).read_to_end(&mut bytes).map(|_| bytes)
}
