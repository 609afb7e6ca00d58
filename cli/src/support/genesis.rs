//! Genesis files as commands read them.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Output;
use std::path::{Path, PathBuf};
use witan_node::genesis_file::GenesisFile;
use witan_testnet::local::LocalError;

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

/// The genesis file of the local network, which counts unless another one is named.
pub(crate) fn local(context: &Context) -> Result<PathBuf, CliError> {
    match context.network() {
        Err(CliError::Local(LocalError::Missing { name, dir })) => Err(CliError::Usage(format!(
            "no genesis to verify against: there is no local network {name:?} in {}; \
             pass the network's genesis with --genesis FILE",
            dir.display()
        ))),
        network => Ok(network?.genesis_path()),
    }
}
