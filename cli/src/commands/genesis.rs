//! Genesis files as commands read them.

mod draft;

pub(crate) use draft::{Args, run};

use crate::error::CliError;
use crate::output::Output;
use std::path::Path;
use witan_node::genesis_file::GenesisFile;

/// Reads a genesis file, and prints its warning if it has one.
///
/// # Errors
/// All problems of the file.
pub(crate) fn read(path: &Path, output: Output) -> Result<GenesisFile, CliError> {
    let file = GenesisFile::read(path).map_err(|error| CliError::failed(format!("the genesis {error}")))?;
    if let Some(warning) = file.warning() {
        output.warn(warning);
    }
    Ok(file)
}
