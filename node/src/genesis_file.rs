//! Reading and validation of a genesis file.

use crate::error::NodeError;
use std::fs::File;
use std::ops::Range;
use std::path::Path;
use witan_input::{Document, InputError};
use witan_types::Genesis;

/// The maximum size of a genesis file.
pub const MAX_GENESIS_BYTES: u64 = 64 * 1024 * 1024;
/// The warning for a genesis that is not permissioned.
pub const OPEN_NETWORK: &str = "the network is not permissioned: anyone who reaches a node's P2P port can copy all \
    data and, unless signers are restricted, write, whatever RPC tokens are set";
/// The warning for a genesis that declares a devnet.
pub const DEVNET: &str = "the genesis declares a devnet: its first account may overwrite any key or contract by a forced \
    write, and clients may inject faults";

/// Unix times in seconds from 1973 on. As milliseconds they are before March 1973.
const SECONDS: Range<u64> = 100_000_000..100_000_000_000;
/// Unix times in microseconds from 1973 on. As milliseconds they are after the year 5000.
const MIN_MICROSECONDS: u64 = 100_000_000_000_000;

/// A valid genesis, with the text that it was read from.
#[derive(Debug)]
pub struct GenesisFile {
    /// The genesis.
    pub genesis: Genesis,
    document: Document,
}

impl GenesisFile {
    /// Reads and validates a file or pipe.
    ///
    /// # Errors
    /// Returns all invalid fields, or else all violated rules, with their positions.
    pub fn read(path: &Path) -> Result<GenesisFile, InputError> {
        let document = Document::read(path, MAX_GENESIS_BYTES)?;
        let genesis: Genesis = document.json()?;
        if genesis.check().is_err() {
            return Err(
                document.json_error(genesis.broken_rules().map(|(path, error)| (path, error.to_string())))
            );
        }
        Ok(GenesisFile { genesis, document })
    }

    /// Returns the text as UTF-8, with LF line ends and no byte order mark.
    pub fn text(&self) -> &str {
        self.document.text()
    }

    /// Returns a warning if the genesis time does not appear to be in milliseconds. This cannot be an error, since such
    /// chains may exist.
    pub fn warning(&self) -> Option<String> {
        let time = self.genesis.time_ms;
        let problem = match time {
            _ if SECONDS.contains(&time) => format!(
                "timeMs {time} is in {}, so it looks like seconds: in milliseconds that is {}",
                if time < 31 * 86_400_000 { "January 1970" } else { "the early 1970s" },
                time * 1000
            ),
            MIN_MICROSECONDS.. => {
                format!("timeMs {time} is after the year 5000, so it looks like microseconds or nanoseconds")
            }
            _ => return None,
        };
        let message =
            format!("{problem}. Correct it only before the chain starts, since that changes the chain id");
        Some(self.document.json_error([("timeMs".to_owned(), message)]).to_string())
    }
}

/// Reads and validates a genesis. [`GenesisFile::read`] gives more detailed errors.
///
/// # Errors
/// If the file cannot be read or is invalid.
pub fn read_genesis(path: &Path) -> Result<Genesis, NodeError> {
    let file = File::open(path).map_err(NodeError::file("read", path))?;
    let document = Document::from_reader(path.display().to_string(), file, MAX_GENESIS_BYTES);
    let genesis: Genesis = document
        .and_then(|document| document.json())
        .map_err(|error| NodeError::GenesisFile { path: path.to_owned(), why: error.details() })?;
    genesis.check().map_err(|source| NodeError::Genesis { path: path.to_owned(), source })?;
    Ok(genesis)
}
