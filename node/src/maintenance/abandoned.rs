//! Marks on ledgers with blocks that a recovery discarded, which keep those blocks out of backups and exports.
//!
//! Only a running replica can tell. Its verdict is a file in the ledger's folder, so that it outlasts the process and
//! leaves with the ledger in a restore.

use super::Ledgers;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use witan_types::GroupId;

fn mark_path(ledger: &Path, group: GroupId) -> PathBuf {
    ledger.join(format!("abandoned-{group}"))
}

pub(crate) fn is_marked_abandoned(ledger: &Path, group: GroupId) -> bool {
    mark_path(ledger, group).exists()
}

/// Sets or clears a group's mark in the folder `ledger`.
pub(crate) fn mark_abandoned(ledger: &Path, group: GroupId, is_abandoned: bool) {
    let path = mark_path(ledger, group);
    let changed = match (path.exists(), is_abandoned) {
        (false, true) => File::create(&path).map(drop),
        (true, false) => fs::remove_file(&path),
        _ => return,
    };
    if let Err(error) = changed.and_then(|()| File::open(ledger)?.sync_all()) {
        tracing::error!(%error, path = %path.display(), "cannot record whether a recovery abandoned the ledger");
    }
}

impl Ledgers {
    /// Fails if a group is marked, or the root group, which then hides the recoveries of shards.
    pub(super) fn require_kept(&self, group: GroupId) -> Result<(), String> {
        match [GroupId::ROOT, group].into_iter().find(|it| is_marked_abandoned(self.db.dir(), *it)) {
            Some(group) => Err(format!(
                "this node may hold blocks of group {group} that a recovery discarded; use another node"
            )),
            None => Ok(()),
        }
    }
}
