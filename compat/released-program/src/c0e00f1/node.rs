//! `witan-node`.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use witan_node::NodeError;
use witan_node::home::Home;
use witan_node::maintenance::{
    self, BlocksReport, Damage, GroupStats, SnapshotGroup, SnapshotReport, Stats, VerifiedGroup, VerifyReport,
};
use witan_types::{Genesis, GroupId};

read!(SnapshotReport { path: PathBuf, bytes: u64, chain: String, groups: Vec<SnapshotGroup> });
read!(SnapshotGroup { group: GroupId, height: u64, time_ms: u64, state_root: String, keys: u64 });
read!(VerifyReport { ok: bool, groups: Vec<VerifiedGroup>, damage: Vec<Damage> });
read!(Stats { groups: Vec<GroupStats>, total_bytes: u64 });

signatures! {
    maintenance::create_snapshot => fn(&Home, &Path, &dyn Fn(&str)) -> Result<SnapshotReport, NodeError>;
    maintenance::verify_snapshot => fn(&Path, &Genesis, &dyn Fn(&str)) -> Result<SnapshotReport, NodeError>;
    maintenance::restore_snapshot => fn(&Path, &Home, &dyn Fn(&str)) -> Result<SnapshotReport, NodeError>;
    maintenance::write_blocks => fn(&Home, GroupId, RangeInclusive<u64>, &Path) -> Result<BlocksReport, NodeError>;
    maintenance::verify => fn(&Home, &dyn Fn(&str)) -> Result<VerifyReport, NodeError>;
    maintenance::stats => fn(&Home) -> Result<Stats, NodeError>;
}
