//! The `testnet.json` file, a machine-readable description of a local network.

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

/// The size limit for reading a file in a network's folder. A genesis may be this large.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;

/// The contents of `testnet.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Description {
    /// The network's name.
    pub name: String,
    /// The chain id, as `0x` hex.
    pub chain: String,
    /// The URL of the explorer on the first node.
    #[serde(default)]
    pub explorer: String,
    /// All nodes, in the order of their creation.
    pub nodes: Vec<NodeEntry>,
    /// The development accounts, all funded at genesis.
    pub accounts: Vec<AccountEntry>,
    /// All groups, in order.
    pub groups: Vec<GroupEntry>,
    /// The second processes of validators under a twin fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub twins: Vec<NodeEntry>,
    /// The latest layouts that changes have replaced, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier_layouts: Vec<Layout>,
}

/// The part of a description that governance changes, and with which `testnet up` compares its options.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Layout {
    /// The number of validators.
    pub validators: usize,
    /// All groups, in order.
    pub groups: Vec<GroupEntry>,
}

/// A node's identity, addresses and process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeEntry {
    /// The node's name: `n0`, `n1` and so on.
    pub name: String,
    /// The JSON-RPC URL, `http://host:port`.
    pub rpc: String,
    /// The WebSocket URL for subscriptions, `ws://host:port/ws`.
    pub ws: String,
    /// The peer-to-peer listen address, `host:port`.
    pub p2p: String,
    /// The metrics URL, `http://host:port/metrics`.
    pub metrics: String,
    /// The peer-to-peer node id, as `0x` hex.
    pub node_id: String,
    /// Whether the node is a validator.
    pub validator: bool,
    /// The process id, if the node was started and has not been stopped.
    pub pid: Option<u32>,
    /// The process start time, which guards against pid reuse: on Linux in clock ticks since boot, elsewhere in Unix seconds.
    pub start_time: Option<u64>,
    /// The home directory. It is always `<network folder>/<name>`, regardless of the stored value.
    pub home: PathBuf,
    /// The peer-to-peer, RPC and metrics ports.
    pub ports: [u16; 3],
}

/// A development account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccountEntry {
    /// The address, `witan1...`.
    pub address: String,
    /// The Ed25519 seed, as unencrypted `0x` hex. Anyone who can read the file can sign with it.
    pub secret: String,
}

/// A consensus group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupEntry {
    /// The group id; 0 is the root group.
    pub id: u32,
    /// The consensus engine.
    pub engine: EngineKind,
    /// The engine's fault model.
    pub faults: FaultModel,
    /// The names of the members.
    pub validators: Vec<String>,
}

/// A guard for the exclusive file lock that serializes changes to a network.
pub(super) struct DescriptionLock {
    file: File,
}

impl Drop for DescriptionLock {
    fn drop(&mut self) {
        // Errors are harmless: closing the file also releases the lock.
        self.file.unlock().ok();
    }
}

/// Returns the path of `testnet.json` in `folder`.
pub(super) fn path(folder: &Path) -> PathBuf {
    folder.join("testnet.json")
}

/// Blocks until it acquires the lock of the network in `folder`.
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
    /// The current layout.
    pub fn layout(&self) -> Layout {
        Layout {
            validators: self.nodes.iter().filter(|node| node.validator).count(),
            groups: self.groups.clone(),
        }
    }

    /// Returns the name of the member at an index of a group's first committee.
    pub fn member(&self, group: GroupId, index: ValidatorIndex) -> Option<&str> {
        let group = self.groups.iter().find(|entry| entry.id == group.0)?;
        group.validators.get(usize::from(index.0)).map(String::as_str)
    }

    /// Returns the name of a group's leader. Nodes that predate epochs report only its index.
    pub fn leader<'a>(&'a self, status: &'a witan_rpc::GroupStatus) -> Option<&'a str> {
        status.leader_name.as_deref().or_else(|| self.member(status.group, status.leader?))
    }

    /// Reads the description and adjusts it to `folder`, which may have been copied or moved.
    pub(super) fn read(folder: &Path) -> Result<Description, LocalError> {
        Ok(folder::localize(Description::read_stored(folder)?, folder))
    }

    /// Reads the description unadjusted. Its homes and processes may belong to another folder.
    pub(super) fn read_stored(folder: &Path) -> Result<Description, LocalError> {
        let path = path(folder);
        let document = read_document(&path)?;
        // Redact parse errors, because the file contains account secrets.
        let description = document.json().map_err(|error| invalid(&path, &error.redacted()))?;
        let names = folder::invalid_names(&description);
        if names.is_empty() { Ok(description) } else { Err(invalid(&path, &document.json_error(names))) }
    }

    pub(super) fn write(&self, folder: &Path) -> Result<(), LocalError> {
        write_json(&path(folder), self)
    }
}

/// Returns the explorer URL of the first node.
pub(super) fn explorer(nodes: &[NodeEntry]) -> String {
    nodes.first().map_or_else(String::new, |node| format!("{}/ui", node.rpc))
}

/// Reads and parses a JSON file.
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

/// Writes a JSON file by atomic rename, so that readers never see a partial file.
pub(crate) fn write_json<T: Serialize>(path: &Path, value: &T) -> Result<(), LocalError> {
    let mut text = to_json(value, path)?;
    text.push('\n');
    let staged = path.with_extension("json.new");
    write_private(&staged, &text)?;
    std::fs::rename(&staged, path).map_err(LocalError::file("write", path))
}

/// Serializes `value` as pretty-printed JSON. `path` is used only in errors.
pub(super) fn to_json<T: Serialize>(value: &T, path: &Path) -> Result<String, LocalError> {
    serde_json::to_string_pretty(value)
        .map_err(|error| LocalError::Description { path: path.to_owned(), why: error.to_string() })
}

/// Writes a file with owner-only permissions, since most of these files contain keys.
pub(super) fn write_private(path: &Path, text: &str) -> Result<(), LocalError> {
    let mut options = File::options();
    let file =
        folder::unlink(path).and_then(|()| options.write(true).create_new(true).mode(0o600).open(path));
    if let (Ok(file), Some(Ok(folder))) = (&file, path.parent().map(Path::metadata)) {
        // Any client command may update the description, also one that root runs. Other users cannot give a file away.
        std::os::unix::fs::fchown(file, Some(std::os::unix::fs::MetadataExt::uid(&folder)), None).ok();
    }
    file.and_then(|mut file| file.write_all(text.as_bytes())).map_err(LocalError::file("write", path))
}
