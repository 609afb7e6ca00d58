//! The `faults.json` file, which persists active faults between commands.

use crate::local::{LocalError, Network, read_json, write_json};
use serde::{Deserialize, Serialize};
use std::path::Path;
use witan_checks::faults::{Fault, Span};

/// The file name within the network's folder.
const FILE: &str = "faults.json";

/// An active fault.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Staged {
    /// The fault id.
    pub id: u64,
    /// The fault as requested.
    pub fault: Fault,
    /// The fault with its leader targets resolved at injection time.
    pub now: Fault,
    /// The start time in Unix milliseconds.
    pub begun_ms: u64,
    /// The planned duration, if any.
    pub lasts: Option<Span>,
    /// The applied effects, as (node name, fault id on that node, pid). The pid is needed because
    /// each process numbers its faults afresh.
    pub(super) on_nodes: Vec<(String, u64, u32)>,
    /// The name of the second process of a twin fault.
    pub twin: Option<String>,
    /// The pids that a kill fault terminated. A node running under another pid has been restarted.
    #[serde(default)]
    pub(super) killed: Vec<u32>,
}

/// Reads the active faults of the network in `folder`.
pub(super) fn read(folder: &Path) -> Result<Vec<Staged>, LocalError> {
    let path = folder.join(FILE);
    if path.exists() { read_json(&path) } else { Ok(Vec::new()) }
}

/// Discards the record of active faults, so that the network next starts without them.
///
/// Call this before stopping the network. Otherwise a fault that ends during the stop could restart
/// its nodes.
///
/// # Errors
/// Fails if the file cannot be removed.
pub fn forget(network: &Network) -> Result<(), LocalError> {
    let _lock = network.lock()?;
    let path = network.folder().join(FILE);
    if path.exists() {
        std::fs::remove_file(&path).map_err(LocalError::file("remove", &path))
    } else {
        Ok(())
    }
}

/// Updates the file under the network's lock and returns the new contents.
pub(super) fn change(
    network: &Network,
    change: impl FnOnce(&mut Vec<Staged>),
) -> Result<Vec<Staged>, LocalError> {
    let _lock = network.lock()?;
    let before = read(network.folder())?;
    let mut staged = before.clone();
    change(&mut staged);
    if staged != before {
        write_json(&network.folder().join(FILE), &staged)?;
    }
    Ok(staged)
}
