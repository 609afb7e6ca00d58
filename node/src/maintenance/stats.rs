//! Disk usage of a node's data directory.

use super::Ledgers;
use crate::error::NodeError;
use crate::home::Home;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use witan_ledger::Store as _;
use witan_storage::{Usage, bytes_under};
use witan_types::{GroupId, Height};

/// The bytes of a data directory.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Stats {
    /// Each group in the ledger.
    pub groups: Vec<GroupStats>,
    /// The ledger's write-ahead log and metadata, which the groups share.
    pub ledger_overhead_bytes: u64,
    /// The consensus log.
    pub consensus_log_bytes: u64,
    /// The ledgers that a restore or a state sync replaced, which the operator may delete.
    pub replaced_bytes: u64,
    /// Everything else, such as a snapshot file.
    pub other_bytes: u64,
    /// The whole directory.
    pub total_bytes: u64,
}

/// The bytes of one group. Groups share their files, so the split between them is an estimate.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupStats {
    /// The group.
    pub group: GroupId,
    /// The oldest height that is kept.
    pub oldest_height: Height,
    /// The latest height.
    pub height: Height,
    /// The bytes by kind: state, tree, history, blocks, receipts, seals and indexes.
    pub bytes: BTreeMap<String, u64>,
}

/// Measures a stopped node's data directory.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, or if its ledger is unusable.
pub fn stats(home: &Home) -> Result<Stats, NodeError> {
    let (ledgers, _lock) = Ledgers::open(home)?;
    ledgers.stats(home)
}

impl Ledgers {
    pub(crate) fn stats(&self, home: &Home) -> Result<Stats, NodeError> {
        let Usage { kinds, replaced, total } = self.db.usage()?;
        let of_group = |group: GroupId| {
            let (store, share) = (self.db.ledger(group), |bytes: &BTreeMap<_, _>| bytes.get(&group).copied());
            let bytes =
                kinds.iter().map(|(kind, bytes)| ((*kind).to_owned(), share(bytes).unwrap_or(0))).collect();
            GroupStats { group, oldest_height: store.floor(), height: store.tip().unwrap_or(0), bytes }
        };
        let in_groups: u64 = kinds.iter().flat_map(|(_, bytes)| bytes.values()).sum();
        let consensus_log_bytes = bytes_under(&home.data_path().join("consensus"));
        let ledger_overhead_bytes = total.saturating_sub(in_groups + replaced);
        let rest = std::fs::read_dir(home.data_path()).map_err(NodeError::file("read", &home.data_path()))?;
        let rest =
            rest.flatten().filter(|entry| entry.file_name() != "ledger" && entry.file_name() != "consensus");
        let other_bytes: u64 = rest.map(|entry| bytes_under(&entry.path())).sum();
        Ok(Stats {
            groups: self.db.groups()?.into_iter().map(of_group).collect(),
            ledger_overhead_bytes,
            consensus_log_bytes,
            replaced_bytes: replaced,
            other_bytes,
            total_bytes: in_groups + replaced + ledger_overhead_bytes + consensus_log_bytes + other_bytes,
        })
    }
}
