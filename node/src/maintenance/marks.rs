//! Marks that keep a group's ledger out of backups and exports: a recovery discarded its blocks, or the node no longer
//! hosts the group.
//!
//! Only a running node can tell. Its verdict is a file in the ledger's folder, so that it outlasts the process and
//! leaves with the ledger in a restore.

use super::Ledgers;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use witan_storage::StorageError;
use witan_types::GroupId;

fn abandoned_path(ledger: &Path, group: GroupId) -> PathBuf {
    ledger.join(format!("abandoned-{group}"))
}

fn unhosted_path(ledger: &Path, group: GroupId) -> PathBuf {
    ledger.join(format!("unhosted-{group}"))
}

pub(crate) fn is_marked_abandoned(ledger: &Path, group: GroupId) -> bool {
    abandoned_path(ledger, group).exists()
}

/// Records in the folder `ledger` whether a recovery has discarded a group's blocks.
pub(crate) fn mark_abandoned(ledger: &Path, group: GroupId, is_abandoned: bool) {
    set_mark(ledger, &abandoned_path(ledger, group), is_abandoned);
}

/// Records in the folder `ledger` whether the node has stopped hosting a group that it still stores.
pub(crate) fn mark_unhosted(ledger: &Path, group: GroupId, is_unhosted: bool) {
    set_mark(ledger, &unhosted_path(ledger, group), is_unhosted);
}

fn set_mark(ledger: &Path, path: &Path, is_set: bool) {
    let changed = match (path.exists(), is_set) {
        (false, true) => File::create(path).map(drop),
        (true, false) => fs::remove_file(path),
        _ => return,
    };
    if let Err(error) = changed.and_then(|()| File::open(ledger)?.sync_all()) {
        tracing::error!(%error, path = %path.display(), "cannot record whether a ledger is fit for backups");
    }
}

impl Ledgers {
    /// Returns the groups that a stopped node hosted. Any other ledger is outdated, and would hold back a consistent cut.
    pub(super) fn last_hosted(&self) -> Result<Vec<GroupId>, StorageError> {
        let mut groups = self.db.groups()?;
        groups.retain(|group| !unhosted_path(self.db.dir(), *group).exists());
        Ok(groups)
    }

    /// Fails if a group is abandoned, or the root group, which then hides the recoveries of shards.
    pub(super) fn require_kept(&self, group: GroupId) -> Result<(), String> {
        match [GroupId::ROOT, group].into_iter().find(|it| is_marked_abandoned(self.db.dir(), *it)) {
            Some(group) => Err(format!(
                "this node may hold blocks of group {group} that a recovery discarded; use another node"
            )),
            None => Ok(()),
        }
    }
}
