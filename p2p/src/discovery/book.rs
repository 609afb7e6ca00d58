//! The address book holds each validator's newest signed address record. It is saved in a file, with one hex-encoded
//! record per line. The file is only a cache: if it is unreadable or a line is damaged, the node looks up the missing
//! addresses again.

use super::record::{MAX_RECORD_BYTES, SignedAddress};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{ChainId, NodeId};

/// The maximum number of bytes read from the file. It allows for twice [`MAX_VALIDATORS`] records, because the file can
/// list both the old and the new validators during a membership change.
const MAX_FILE_BYTES: usize = 2 * MAX_VALIDATORS * (2 * MAX_RECORD_BYTES + 1);
/// The minimum interval between writes of the file. Without this limit, a validator could cause constant disk writes by
/// changing its address record again and again.
const WRITE_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct AddressBook {
    records: BTreeMap<NodeId, SignedAddress>,
    /// The latest file contents, for the writer task.
    contents: watch::Sender<String>,
}

impl AddressBook {
    pub(super) fn open(path: Option<PathBuf>, chain: ChainId) -> AddressBook {
        let mut bytes = Vec::new();
        if let Some(file) = path.as_ref().and_then(|path| std::fs::File::open(path).ok()) {
            file.take(MAX_FILE_BYTES as u64).read_to_end(&mut bytes).ok();
        }
        let records = bytes
            .split(|byte| *byte == b'\n')
            .filter_map(|line| SignedAddress::parse(hex::decode(line).ok()?));
        let records =
            records.filter(|record| record.is_authentic(chain)).map(|record| (record.address.node, record));
        let (contents, changes) = watch::channel(String::new());
        if let Some(path) = path {
            tokio::spawn(write_changes(path, changes));
        }
        AddressBook { records: records.collect(), contents }
    }

    pub(super) fn get(&self, node: NodeId) -> Option<&SignedAddress> {
        self.records.get(&node)
    }

    pub(super) fn records(&self) -> impl Iterator<Item = &SignedAddress> {
        self.records.values()
    }

    pub(super) fn insert(&mut self, record: SignedAddress) {
        let address = record.address.clone();
        // Skip the write if only the timestamp has changed: a restart needs just the address.
        if self.records.insert(address.node, record).is_none_or(|old| old.address != address) {
            self.contents
                .send_replace(self.records().map(|record| hex::encode(&record.bytes) + "\n").collect());
        }
    }

    pub(super) fn retain(&mut self, nodes: &BTreeSet<NodeId>) {
        self.records.retain(|node, _| nodes.contains(node));
    }
}

async fn write_changes(path: PathBuf, mut changes: watch::Receiver<String>) {
    while changes.changed().await.is_ok() {
        let text = changes.borrow_and_update().clone();
        if let Err(error) = replace(&path, text).await {
            tracing::warn!(%error, path = %path.display(), "cannot write the address book");
        }
        tokio::time::sleep(WRITE_INTERVAL).await;
    }
}

async fn replace(path: &Path, text: String) -> std::io::Result<()> {
    let staged = path.with_extension("new");
    tokio::fs::write(&staged, text).await?;
    tokio::fs::rename(&staged, path).await
}
