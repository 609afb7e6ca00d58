//! `testnet.json`: what programs need to know of a network.

use super::error::LocalError;
use super::folder;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use witan_input::{Document, InputError};
use witan_types::{EngineKind, FaultModel, GroupId, ValidatorIndex};

/// The most bytes of a file in a network's folder that commands read. A genesis may be this large.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;

/// A network, as `testnet.json` says it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Description {
    /// The network's name.
    pub name: String,
    /// The chain's id, `0x` hex.
    pub chain: String,
    /// The page that shows the network, as its first node serves it.
    #[serde(default)]
    pub explorer: String,
    /// All nodes, in order; validators come first.
    pub nodes: Vec<NodeEntry>,
    /// Development accounts, all of which have a balance at genesis.
    pub accounts: Vec<AccountEntry>,
    /// All groups, in order.
    pub groups: Vec<GroupEntry>,
    /// Second processes of validators that are made to run twice.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub twins: Vec<NodeEntry>,
}

/// One node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeEntry {
    /// Its name: n0, n1, ...
    pub name: String,
    /// `http://host:port`, where its JSON-RPC is.
    pub rpc: String,
    /// `ws://host:port/ws`, where its subscriptions are.
    pub ws: String,
    /// `host:port`, where other nodes connect to.
    pub p2p: String,
    /// `http://host:port/metrics`.
    pub metrics: String,
    /// Its network identity, `0x` hex.
    pub node_id: String,
    /// Whether it has a validator key.
    pub validator: bool,
    /// Its process, if it was started and not stopped since.
    pub pid: Option<u32>,
    /// When that process started, in the kernel's ticks since boot: with the id it names one process for sure.
    pub start_time: Option<u64>,
    /// Its home: the folder of its name in the network's folder, whatever the file says.
    pub home: PathBuf,
    /// Its three ports: p2p, RPC, metrics.
    pub ports: [u16; 3],
}

/// One development account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccountEntry {
    /// `witan1...`
    pub address: String,
    /// The ed25519 seed, `0x` hex. Known to whoever can read this file.
    pub secret: String,
}

/// One group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupEntry {
    /// Its number; 0 is the root.
    pub id: u32,
    /// Its engine.
    pub engine: EngineKind,
    /// What its members may do wrong.
    pub faults: FaultModel,
    /// The names of its members.
    pub validators: Vec<String>,
}

/// Keeps other commands from changing a description for as long as it lives.
pub(super) struct DescriptionLock {
    file: File,
}

impl Drop for DescriptionLock {
    fn drop(&mut self) {
        // Closing the file would do it too.
        self.file.unlock().ok();
    }
}

/// Where the description of the network in `folder` is.
pub(super) fn path(folder: &Path) -> PathBuf {
    folder.join("testnet.json")
}

/// Waits until no other command changes the network in `folder`.
pub(super) fn lock(folder: &Path) -> Result<DescriptionLock, LocalError> {
    let path = folder.join(".lock");
    folder::require_inside(folder, &path)?;
    let mut options = File::options();
    let file = options.read(true).write(true).create(true).truncate(false).mode(0o600).open(&path);
    let file = file.map_err(LocalError::file("open", &path))?;
    file.lock().map_err(LocalError::file("lock", &path))?;
    Ok(DescriptionLock { file })
}

impl Description {
    /// The name of the member at a place of a group's committee.
    pub fn member(&self, group: GroupId, place: ValidatorIndex) -> Option<&str> {
        let group = self.groups.iter().find(|entry| entry.id == group.0)?;
        group.validators.get(usize::from(place.0)).map(String::as_str)
    }

    /// Reads the description as it holds for `folder`.
    pub(super) fn read(folder: &Path) -> Result<Description, LocalError> {
        Ok(folder::localize(Description::read_stored(folder)?, folder))
    }

    /// Reads the description as it is stored. Its homes and processes may be those of another folder.
    pub(super) fn read_stored(folder: &Path) -> Result<Description, LocalError> {
        let path = path(folder);
        let document = read_document(&path)?;
        // The file holds the secrets of the accounts.
        let description = document.json().map_err(|error| invalid(&path, &error.redacted()))?;
        let names = folder::invalid_names(&description);
        if names.is_empty() { Ok(description) } else { Err(invalid(&path, &document.json_error(names))) }
    }

    pub(super) fn write(&self, folder: &Path) -> Result<(), LocalError> {
        write_json(&path(folder), self)
    }
}

/// The address of the page that the first of these nodes serves.
pub(super) fn explorer(nodes: &[NodeEntry]) -> String {
    nodes.first().map_or_else(String::new, |node| format!("{}/ui", node.rpc))
}

/// What a file holds as JSON.
pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, LocalError> {
    read_document(path)?.json().map_err(|error| invalid(path, &error))
}

/// Reads a text file of a network.
pub(super) fn read_document(path: &Path) -> Result<Document, LocalError> {
    let file = File::open(path).map_err(LocalError::file("read", path))?;
    Document::from_reader(path.display().to_string(), file, MAX_FILE_BYTES)
        .map_err(|error| invalid(path, &error))
}

fn invalid(path: &Path, error: &InputError) -> LocalError {
    LocalError::Description { path: path.to_owned(), why: error.details() }
}

/// Replaces a file in one move, so that a reader sees the old or the new one, whole.
pub(crate) fn write_json<T: Serialize>(path: &Path, value: &T) -> Result<(), LocalError> {
    let mut text = to_json(value, path)?;
    text.push('\n');
    let staged = path.with_extension("json.new");
    write_private(&staged, &text)?;
    std::fs::rename(&staged, path).map_err(LocalError::file("write", path))
}

/// `value` as readable JSON, for the file `path`.
pub(super) fn to_json<T: Serialize>(value: &T, path: &Path) -> Result<String, LocalError> {
    serde_json::to_string_pretty(value)
        .map_err(|error| LocalError::Description { path: path.to_owned(), why: error.to_string() })
}

/// Writes a file that only its owner may read: most of these hold keys.
pub(super) fn write_private(path: &Path, text: &str) -> Result<(), LocalError> {
    let mut options = File::options();
    let file =
        folder::unlink(path).and_then(|()| options.write(true).create_new(true).mode(0o600).open(path));
    file.and_then(|mut file| file.write_all(text.as_bytes())).map_err(LocalError::file("write", path))
}
