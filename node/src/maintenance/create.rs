//! Creation of a snapshot file from one consistent view of the database.

use super::{Failures, Ledgers, Report};
use crate::error::NodeError;
use crate::home::Home;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use witan_ledger::Store as _;
use witan_ledger::snapshot::{
    STATE_WINDOW, SnapshotError, SnapshotVerifier, acknowledged_count, channel_counts,
};
use witan_storage::snapshot_file::{FileError, Manifest, SnapshotReader, SnapshotWriter, write_atomically};
use witan_storage::{LedgerSnapshot, LedgerStore, require_space};
use witan_types::{GroupId, Height};

/// The number of views tried for one whose sealed tips are consistent, and (`VIEW_INTERVAL`) the time between them.
const VIEWS: usize = 25;
const VIEW_INTERVAL: Duration = Duration::from_millis(20);

/// A description of a snapshot file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotReport {
    /// The file.
    pub path: PathBuf,
    /// Its length.
    pub bytes: u64,
    /// The chain ID.
    pub chain: String,
    /// Its groups.
    pub groups: Vec<SnapshotGroup>,
    /// After creation: whether no group has consumed a message that its sender, at its own height, has not sent yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consistent: Option<bool>,
    /// After a restore: the folder that now holds the previous ledger, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_ledger: Option<PathBuf>,
}

/// One group of a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotGroup {
    /// The group.
    pub group: GroupId,
    /// The height of the sealed block whose state it holds.
    pub height: Height,
    /// That block's time, in Unix milliseconds.
    pub time_ms: u64,
    /// The sealed state root.
    pub state_root: String,
    /// The number of keys, including the group's own records.
    pub keys: u64,
}

impl SnapshotGroup {
    pub(super) fn of(verifier: &SnapshotVerifier) -> SnapshotGroup {
        let (header, state_root) = (verifier.header(), verifier.state_root().to_string());
        let (group, height, time_ms) = (header.group, header.height, header.time_ms);
        SnapshotGroup { group, height, time_ms, state_root, keys: verifier.keys().0 }
    }
}

/// Writes a snapshot of all groups of a stopped node to `out`, replacing an earlier snapshot there.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, or if its ledger is unusable or `out` cannot be written.
pub fn create_snapshot(home: &Home, out: &Path, report: Report<'_>) -> Result<SnapshotReport, NodeError> {
    let (ledgers, _lock) = Ledgers::open(home)?;
    ledgers.create_snapshot(&ledgers.db.groups()?, out, report)
}

type Views<'a> = BTreeMap<GroupId, LedgerSnapshot<'a>>;
type Cut = BTreeMap<GroupId, Height>;

impl Ledgers {
    /// Writes a snapshot, and records its time for `witan doctor`.
    pub(crate) fn create_snapshot(
        &self,
        groups: &[GroupId],
        out: &Path,
        report: Report<'_>,
    ) -> Result<SnapshotReport, NodeError> {
        let written = self.write_snapshot(groups, out, report)?;
        if let Err(error) = std::fs::File::create(self.db.dir().with_file_name(crate::home::SNAPSHOT_MARKER))
        {
            tracing::warn!(%error, "cannot record the time of the snapshot");
        }
        Ok(written)
    }

    fn write_snapshot(
        &self,
        groups: &[GroupId],
        out: &Path,
        report: Report<'_>,
    ) -> Result<SnapshotReport, NodeError> {
        let refuse = |why: String| NodeError::CreateSnapshot { path: out.to_owned(), why };
        if out.exists()
            && !matches!(
                SnapshotReader::open(out),
                Ok(_) | Err(FileError::Truncated(_) | FileError::Damaged(_))
            )
            && !is_empty(out)
        {
            return Err(refuse("it exists and is not a snapshot; choose another name".into()));
        }
        if !folder_of(out).is_dir() {
            return Err(refuse(format!("the folder {} does not exist", folder_of(out).display())));
        }
        let failures = Failures::default();
        let db = failures.watch(&self.db);
        // A retired shard has no state, and a node may have only part of its chain.
        let directory = self.directory.get();
        let stores: Vec<LedgerStore> =
            groups.iter().filter(|it| !directory.is_retired(**it)).map(|it| db.ledger(*it)).collect();
        let views = settled_views(&stores);
        let tips = sealed_tips(&views);
        if tips.is_empty() || tips.values().any(|height| *height == 0) {
            return Err(refuse("the node does not have a sealed block of every group yet".into()));
        }
        // An earlier cut may need history that is already pruned. The sealed tips can still be restored.
        let cut = consistent_cut(&views, tips.clone());
        let first = cut.as_ref().map(|cut| self.write(&views, cut, out, report));
        let consistent = first.as_ref().is_some_and(|first| first.is_ok() || cut.as_ref() == Some(&tips));
        let result = first.filter(|_| consistent).unwrap_or_else(|| self.write(&views, &tips, out, report));
        if let Some(failure) = failures.take().pop().filter(|_| result.is_err()) {
            return Err(failure.into());
        }
        let (bytes, groups) = result?;
        let (path, chain) = (out.to_owned(), self.directory.get().chain().to_string());
        Ok(SnapshotReport { path, bytes, chain, groups, consistent: Some(consistent), previous_ledger: None })
    }

    fn write(
        &self,
        views: &Views<'_>,
        cut: &Cut,
        out: &Path,
        report: Report<'_>,
    ) -> Result<(u64, Vec<SnapshotGroup>), NodeError> {
        let manifest =
            Manifest { chain: self.directory.get().chain(), groups: cut.clone().into_iter().collect() };
        let mut groups = Vec::new();
        let bytes = write_atomically(out, &manifest, |writer| {
            for ((group, view), height) in views.iter().zip(cut.values()) {
                groups.push(self.write_group(writer, *group, (view, *height), out, report)?);
            }
            Ok::<(), NodeError>(())
        })?;
        Ok((bytes, groups))
    }

    /// Appends one group. Each part is verified first, so that a damaged ledger cannot produce a useless backup.
    fn write_group(
        &self,
        writer: &mut SnapshotWriter,
        group: GroupId,
        state: (&LedgerSnapshot<'_>, Height),
        out: &Path,
        report: Report<'_>,
    ) -> Result<SnapshotGroup, NodeError> {
        let refuse = |error: SnapshotError| {
            let advice = match error {
                SnapshotError::Aborted(_) => "",
                _ => "; run `witan db verify`, and if that finds nothing, try again while the node runs",
            };
            NodeError::CreateSnapshot { path: out.to_owned(), why: format!("group {group}: {error}{advice}") }
        };
        let rules = self.rules(group)?;
        let export = self.export(state, &rules, folder_of(out), report).map_err(refuse)?;
        let mut verifier = SnapshotVerifier::new(rules, export.head()).map_err(refuse)?;
        for id in export.ids() {
            self.require_running().map_err(refuse)?;
            require_space(folder_of(out), 0, self.reserve_bytes)?;
            let part =
                export.part(id).and_then(|part| part.ok_or(SnapshotError::Unexpected)).map_err(refuse)?;
            writer.append(&part)?;
            verifier.accept(part).map_err(refuse)?;
            let (keys, total) = verifier.keys();
            report(&format!("group {group}: wrote {keys} of {total} keys"));
        }
        if verifier.is_complete() {
            Ok(SnapshotGroup::of(&verifier))
        } else {
            Err(refuse(SnapshotError::Unexpected))
        }
    }
}

/// Whether a file is empty, like one from `mktemp`.
fn is_empty(path: &Path) -> bool {
    path.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() == 0)
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Returns a view of all groups at one moment, if possible one in which the sealed tips are a consistent cut.
fn settled_views(stores: &[LedgerStore]) -> Views<'_> {
    let take = || {
        let first = stores.first().map(LedgerStore::snapshot);
        stores
            .iter()
            .filter_map(|store| Some((store.group(), first.as_ref()?.of(store))))
            .collect::<Views<'_>>()
    };
    for _ in 1..VIEWS {
        let views = take();
        if ahead_of_a_sender(&views, &sealed_tips(&views)).is_none() {
            return views;
        }
        std::thread::sleep(VIEW_INTERVAL);
    }
    take()
}

fn sealed_tips(views: &Views<'_>) -> Cut {
    views.iter().map(|(group, view)| (*group, view.sealed_tip())).collect()
}

/// Lowers heights until no group has consumed more than its sender has sent. `None` if the kept states do not suffice.
fn consistent_cut(views: &Views<'_>, mut cut: Cut) -> Option<Cut> {
    while let Some(group) = ahead_of_a_sender(views, &cut) {
        let (view, height) = (views.get(&group)?, cut.get_mut(&group)?);
        let oldest = view.tip()?.saturating_sub(STATE_WINDOW).max(view.floor()).max(1);
        *height = height.checked_sub(1).filter(|height| *height >= oldest)?;
    }
    Some(cut)
}

/// Returns a group that has consumed a message, or an acknowledgement, which its sender has not sent at this cut.
fn ahead_of_a_sender(views: &Views<'_>, cut: &Cut) -> Option<GroupId> {
    let mut counts = BTreeMap::new();
    for ((group, view), height) in views.iter().zip(cut.values()) {
        let records = view.records_at(*height);
        let of = |other: GroupId| (channel_counts(&records, other), acknowledged_count(&records, other));
        counts.extend(cut.keys().map(|other| ((*group, *other), of(*other))));
    }
    counts.iter().find_map(|((group, other), ((_, consumed), acknowledged))| {
        let ((sent_there, consumed_there), _) = counts.get(&(*other, *group))?;
        (consumed > sent_there || acknowledged > consumed_there).then_some(*group)
    })
}
