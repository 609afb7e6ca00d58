//! Creation of a snapshot file from one consistent view of the database.

use super::cut::{Cut, Views, settled_views};
use super::destination::{folder_of, require_replaceable};
use super::{Failures, Ledgers, Report};
use crate::error::NodeError;
use crate::home::Home;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::path::{Path, PathBuf};
use witan_ledger::snapshot::{Rules, SnapshotError, SnapshotVerifier};
use witan_storage::snapshot_file::{Manifest, SnapshotWriter, write_atomically, write_unnamed};
use witan_storage::{LedgerSnapshot, LedgerStore, require_space, roomiest_folder};
use witan_types::{GroupId, Height};

/// The number of searches for a consistent cut. One below the sealed tips may need history that was just pruned.
const MAX_ATTEMPTS: usize = 3;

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
    /// After creation: the groups whose omitted blocks include one at least 5 s older than the node's newest block.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stale_groups: Vec<GroupId>,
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

/// Writes a snapshot of the groups that a stopped node hosts to `out`, replacing an earlier snapshot there.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, or if its ledger is unusable or `out` cannot be written.
pub fn create_snapshot(home: &Home, out: &Path, report: Report<'_>) -> Result<SnapshotReport, NodeError> {
    let (ledgers, _lock) = Ledgers::open(home)?;
    ledgers.create_snapshot(&ledgers.last_hosted()?, out, report)
}

/// Writes a snapshot of a stopped node to an unnamed temporary file: in `scratch` if that is usable and has more room, and
/// otherwise beside the ledger. The node may start while the file is read.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, or if its ledger is unusable or the disk is full.
pub fn spool_snapshot(
    home: &Home,
    scratch: Option<&Path>,
    report: Report<'_>,
) -> Result<(SnapshotReport, File), NodeError> {
    let (ledgers, _lock) = Ledgers::open(home)?;
    ledgers.spool_snapshot(&ledgers.last_hosted()?, scratch, report)
}

/// Appends the groups of a snapshot.
type Fill<'a> = &'a mut dyn FnMut(&mut SnapshotWriter) -> Result<(), NodeError>;
/// Makes a new file for one attempt, and returns its length and what the caller needs to read it.
type Make<'a, T> = &'a dyn Fn(&Manifest, Fill<'_>) -> Result<(u64, T), NodeError>;

/// Where a snapshot is written.
struct Target<'a, T> {
    /// Its name in reports and errors.
    name: &'a Path,
    /// The folder of the file and of the temporary ones.
    folder: &'a Path,
    make: Make<'a, T>,
}

impl Ledgers {
    pub(crate) fn spool_snapshot(
        &self,
        groups: &[GroupId],
        scratch: Option<&Path>,
        report: Report<'_>,
    ) -> Result<(SnapshotReport, File), NodeError> {
        let folder = roomiest_folder(self.db.dir(), scratch);
        let make: Make<'_, File> = &|manifest, fill| write_unnamed(folder, manifest, fill);
        self.write_snapshot(groups, &Target { name: Path::new("file"), folder, make }, report)
    }

    /// Writes a snapshot, and records its time for `witan doctor`.
    pub(crate) fn create_snapshot(
        &self,
        groups: &[GroupId],
        out: &Path,
        report: Report<'_>,
    ) -> Result<SnapshotReport, NodeError> {
        require_replaceable(out)?;
        let make: Make<'_, ()> = &|manifest, fill| Ok((write_atomically(out, manifest, fill)?, ()));
        let (written, ()) =
            self.write_snapshot(groups, &Target { name: out, folder: folder_of(out), make }, report)?;
        if let Err(error) = File::create(self.db.dir().with_file_name(crate::home::SNAPSHOT_MARKER)) {
            tracing::warn!(%error, "cannot record the time of the snapshot");
        }
        Ok(written)
    }

    fn write_snapshot<T>(
        &self,
        groups: &[GroupId],
        out: &Target<'_, T>,
        report: Report<'_>,
    ) -> Result<(SnapshotReport, T), NodeError> {
        self.require_all_kept(groups, out.name)?;
        let failures = Failures::default();
        let db = failures.watch(&self.db);
        let stores: Vec<LedgerStore> = groups.iter().map(|it| db.ledger(*it)).collect();
        let result = self.write_best_cut(&stores, out, report);
        if let Some(failure) = failures.take().pop().filter(|_| result.is_err()) {
            return Err(failure.into());
        }
        result
    }

    fn require_all_kept<'a>(
        &self,
        groups: impl IntoIterator<Item = &'a GroupId>,
        out: &Path,
    ) -> Result<(), NodeError> {
        let directory = self.directory.get();
        let mut live = groups.into_iter().filter(|group| !directory.is_retired(**group));
        live.try_for_each(|group| self.require_kept(*group))
            .map_err(|why| NodeError::CreateSnapshot { path: out.to_owned(), why })
    }

    /// Writes a consistent cut if there is one, and otherwise the sealed tips, which still restore a single node.
    fn write_best_cut<T>(
        &self,
        stores: &[LedgerStore],
        out: &Target<'_, T>,
        report: Report<'_>,
    ) -> Result<(SnapshotReport, T), NodeError> {
        let mut attempts = 1;
        loop {
            let views = settled_views(stores, &self.directory.get());
            let tips = Cut::at_tips(&views, &self.first).filter(|cut| cut.heights.values().all(|it| *it > 0));
            let tips = tips.ok_or_else(|| NodeError::CreateSnapshot {
                path: out.name.to_owned(),
                why: "the node does not have a recent sealed block of every group yet".into(),
            })?;
            if let Some(cut) = tips.clone().lowered(&views, &self.first) {
                match self.write(&views, &cut, out, report) {
                    Err(NodeError::CreateSnapshot { .. }) if cut.heights != tips.heights => {}
                    written => return written,
                }
            }
            if attempts == MAX_ATTEMPTS {
                let (written, file) = self.write(&views, &tips, out, report)?;
                return Ok((SnapshotReport { consistent: Some(false), ..written }, file));
            }
            attempts += 1;
        }
    }

    fn write<T>(
        &self,
        views: &Views<'_>,
        cut: &Cut,
        out: &Target<'_, T>,
        report: Report<'_>,
    ) -> Result<(SnapshotReport, T), NodeError> {
        let manifest =
            Manifest { chain: cut.directory.chain(), groups: cut.heights.clone().into_iter().collect() };
        let mut groups = Vec::new();
        let (bytes, file) = (out.make)(&manifest, &mut |writer| {
            for (group, view) in views {
                let Some(height) = cut.heights.get(group) else { continue };
                let rules = self.rules_in(&cut.directory, *group)?;
                groups.push(self.write_group(writer, rules, (view, *height), out, report)?);
            }
            // The node may have learned of a recovery meanwhile.
            self.require_all_kept(cut.heights.keys(), out.name)
        })?;
        let (path, chain) = (out.name.to_owned(), manifest.chain.to_string());
        Ok((
            SnapshotReport {
                path,
                bytes,
                chain,
                groups,
                consistent: Some(true),
                stale_groups: cut.stale_groups(views),
                previous_ledger: None,
            },
            file,
        ))
    }

    /// Appends one group. Each part is verified first, so that a damaged ledger cannot produce a useless backup.
    fn write_group<T>(
        &self,
        writer: &mut SnapshotWriter,
        rules: Rules,
        state: (&LedgerSnapshot<'_>, Height),
        out: &Target<'_, T>,
        report: Report<'_>,
    ) -> Result<SnapshotGroup, NodeError> {
        let group = rules.group();
        let refuse = |error: SnapshotError| {
            let advice = match error {
                SnapshotError::Aborted(_) => "",
                _ => "; run `witan db verify`, and if that finds nothing, try again while the node runs",
            };
            NodeError::CreateSnapshot {
                path: out.name.to_owned(),
                why: format!("group {group}: {error}{advice}"),
            }
        };
        let export = self.export(state, &rules, out.folder, report).map_err(refuse)?;
        // A reader knows only genesis, and learns the root group's later epochs from the links.
        let rules = if group == GroupId::ROOT { self.rules_in(&self.first, group)? } else { rules };
        let mut verifier = SnapshotVerifier::new(rules, export.head()).map_err(refuse)?;
        for id in export.ids() {
            self.require_running().map_err(refuse)?;
            require_space(out.folder, 0, self.reserve_bytes)?;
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
