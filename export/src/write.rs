//! Creation of an export, and its update with later state and blocks.

use crate::derive::{Blocks, Surveyed};
use crate::error::ExportError;
use crate::folder::Folder;
use crate::manifest::{BlockRange, FileEntry, GENESIS, Manifest, RETIRED, SNAPSHOT, read_bounded};
use crate::table::Table;
use crate::verify::MAX_FILE_BYTES;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::Path;
use witan_ledger::export::Cut;
use witan_node::maintenance::Report;
use witan_types::{Genesis, GroupId, Height};

/// The staged file that describes the request, so that only the same request resumes.
const REQUEST: &str = "request";

/// Where the data of an export comes from. Nothing that it writes is trusted.
pub trait Source {
    /// Identifies the source. An interrupted export resumes only from the same one.
    fn id(&self) -> String;

    /// Whether the ID determines the data. Otherwise an export resumes only if the source still has its state's blocks.
    fn is_immutable(&self) -> bool {
        false
    }

    /// Writes a snapshot of all groups to a new file.
    ///
    /// # Errors
    /// With a message for the user.
    fn snapshot(&mut self, out: &Path) -> Result<(), String>;

    /// Writes the first blocks of a range to a new file, and returns the last height in it. `None` if it has none of them.
    ///
    /// # Errors
    /// With a message for the user.
    fn blocks(
        &mut self,
        group: GroupId,
        heights: RangeInclusive<Height>,
        out: &Path,
    ) -> Result<Option<Height>, String>;
}

/// Exports the state, and each group's blocks within `heights` up to that state, to a folder.
///
/// If the folder holds an export, its state is replaced, and the blocks after its last ones are appended.
///
/// # Errors
/// If the source fails or its data does not verify. The folder then has no new manifest, and the same call resumes.
pub fn export(
    out: &Path,
    genesis: &Genesis,
    source: &mut dyn Source,
    heights: Option<RangeInclusive<Height>>,
    report: Report<'_>,
) -> Result<Manifest, ExportError> {
    let folder = Folder::open(out)?;
    let (earlier, chain) = (folder.manifest()?, genesis.chain().to_string());
    if let Some(other) = earlier.as_ref().filter(|it| it.chain != chain) {
        return Err(ExportError::file(
            out,
            format!("it holds an export of another chain, {:?}", other.chain),
        ));
    }
    let request = format!("{chain} {} {heights:?}", source.id());
    let needs_blocks = heights.is_some() || earlier.as_ref().is_some_and(|it| !it.blocks.is_empty());
    let (surveyed, cut) = stage_snapshot(&folder, genesis, source, &request, needs_blocks, report)?;
    check_progress(&surveyed, earlier.as_ref()).or_else(|error| folder.discard_staged().and(Err(error)))?;

    let (mut ranges, mut files, retired) =
        earlier.map_or_else(Default::default, |earlier| (earlier.blocks, earlier.files, earlier.retired));
    let tables: BTreeSet<String> = ranges.iter().flat_map(BlockRange::tables).collect();
    files.retain(|file| tables.contains(&file.path));
    let kept = files.iter().map(|file| file.path.clone()).chain(ranges.iter().map(BlockRange::proof));
    if let Some(lost) = kept.map(|name| out.join(name)).find(|path| !path.is_file()) {
        return Err(ExportError::file(
            &lost,
            "the manifest lists it, but it is missing; choose another folder",
        ));
    }
    let staged = staged_ranges(&folder)?;
    let mut chains = Chains { out, folder: &folder, source, surveyed: &surveyed, files: &mut files, staged };
    for (group, tip) in surveyed.groups() {
        let Some(wanted) = missing_heights(&ranges, group, tip, heights.as_ref())? else { continue };
        let held = ranges.iter().rfind(|range| range.group == group).copied();
        let added = chains.extend(group, held, wanted.clone(), report)?;
        let next = added.last().map_or(*wanted.start(), |range| range.last + 1);
        // Only the end of a retired shard's chain is unknown. A node serves it at least to its last handoff, or not at all.
        let is_short = match (tip, held) {
            (Some(_), _) => true,
            (None, Some(held)) if added.is_empty() && !retired.contains(&group) => !chains.has(held)?,
            (None, _) => false,
        };
        if is_short && wanted.contains(&next) {
            return Err(ExportError::Refused(format!("the node lacks block {next} of group {group}")));
        }
        ranges.extend(added);
    }
    chains.stage_ends(&ranges)?;
    let mut sink = |name: &str, table: Table| stage_table(&folder, name, table);
    ranges.sort();
    files.extend(surveyed.state(&folder.staged(SNAPSHOT), cut, &mut sink, report)?);
    let text =
        serde_json::to_vec_pretty(genesis).map_err(|error| ExportError::file(&out.join(GENESIS), error))?;
    folder.stage(GENESIS, &text)?;
    files.push(FileEntry::of(GENESIS, 0, &text));
    let manifest = surveyed.manifest(ranges, files);
    folder.publish(&manifest)?;
    Ok(manifest)
}

/// Verifies the snapshot of an interrupted run, or else starts over with a new one.
fn stage_snapshot(
    folder: &Folder,
    genesis: &Genesis,
    source: &mut dyn Source,
    request: &str,
    needs_blocks: bool,
    report: Report<'_>,
) -> Result<(Surveyed, Cut), ExportError> {
    let snapshot = folder.staged(SNAPSHOT);
    // The next run must not resume with an unusable snapshot.
    let read = || {
        Surveyed::read(&snapshot, genesis, report).or_else(|error| folder.discard_staged().and(Err(error)))
    };
    if snapshot.exists() && std::fs::read(folder.staged(REQUEST)).is_ok_and(|it| it == request.as_bytes()) {
        let (surveyed, cut) = read()?;
        match has_survived(&surveyed, folder, source) {
            Ok(true) => return Ok((surveyed, cut)),
            Err(error) if needs_blocks => return Err(error),
            // A source that has pruned those blocks still has a state.
            Ok(false) | Err(_) => {}
        }
    }
    folder.discard_staged()?;
    folder.stage(REQUEST, request.as_bytes())?;
    source.snapshot(&folder.temporary()?).map_err(ExportError::Refused)?;
    folder.keep(SNAPSHOT)?;
    read()
}

/// Whether the source's chains contain the blocks of a snapshot. Its seals stay valid when a recovery discards them.
fn has_survived(surveyed: &Surveyed, folder: &Folder, source: &mut dyn Source) -> Result<bool, ExportError> {
    if source.is_immutable() {
        return Ok(true);
    }
    for (group, tip) in surveyed.groups().filter_map(|(group, tip)| Some((group, tip?))) {
        let (path, range) = (folder.temporary()?, BlockRange { group, first: tip, last: tip });
        if source.blocks(group, tip..=tip, &path).map_err(ExportError::Refused)?.is_none()
            || surveyed.blocks(&path, range, &mut |name, _| Ok(FileEntry::of(name, 0, &[]))).is_err()
        {
            return Ok(false);
        }
    }
    Ok(true)
}

fn check_progress(surveyed: &Surveyed, earlier: Option<&Manifest>) -> Result<(), ExportError> {
    let is_older = |(group, tip): &(GroupId, Option<Height>)| {
        earlier
            .iter()
            .flat_map(|it| &it.groups)
            .any(|it| it.group == *group && tip.is_some_and(|tip| tip < it.height))
    };
    // A recovery from a backup forgets the shards that were added after it.
    let is_lost = |group: &GroupId| surveyed.groups().all(|(known, _)| known != *group);
    let lost = earlier.iter().flat_map(|it| &it.blocks).map(|range| range.group).find(is_lost);
    match surveyed.groups().find(is_older).map(|(group, _)| group).or(lost) {
        Some(group) => Err(ExportError::Refused(format!(
            "the folder holds a later state of group {group} than the source. After a recovery, choose another folder"
        ))),
        None => Ok(()),
    }
}

/// The heights of a group that are wanted and not exported yet. An export that has blocks is extended unless told otherwise.
fn missing_heights(
    exported: &[BlockRange],
    group: GroupId,
    tip: Option<Height>,
    asked: Option<&RangeInclusive<Height>>,
) -> Result<Option<RangeInclusive<Height>>, ExportError> {
    let mut own = exported.iter().filter(|range| range.group == group);
    let held = own.next().map(|first| (first.first, own.next_back().unwrap_or(first).last));
    let last = asked.map_or(Height::MAX, |asked| *asked.end()).min(tip.unwrap_or(Height::MAX));
    match (held, asked.map(|asked| *asked.start())) {
        (None, None) => Ok((!exported.is_empty()).then_some(1..=last)),
        (None, Some(first)) => Ok(Some(first..=last)),
        (Some((start, end)), Some(first)) if !(start..=end + 1).contains(&first) => {
            Err(ExportError::Refused(format!(
                "the folder holds blocks {start}..{end} of group {group}, which blocks from {first} do not continue. Omit --blocks to append, or choose another folder"
            )))
        }
        (Some((_, end)), _) => Ok(Some(end + 1..=last)),
    }
}

/// Fetches and verifies blocks, and stages their tables.
struct Chains<'a> {
    out: &'a Path,
    folder: &'a Folder,
    source: &'a mut dyn Source,
    surveyed: &'a Surveyed,
    files: &'a mut Vec<FileEntry>,
    staged: BTreeMap<(GroupId, Height), BlockRange>,
}

impl Chains<'_> {
    /// Adds the blocks of `wanted` that the source has, after the exported range `held`.
    fn extend(
        &mut self,
        group: GroupId,
        held: Option<BlockRange>,
        wanted: RangeInclusive<Height>,
        report: Report<'_>,
    ) -> Result<Vec<BlockRange>, ExportError> {
        let folder = self.folder;
        let other_history = |why: ExportError| {
            folder.discard_staged().err().unwrap_or_else(|| {
                ExportError::Refused(format!(
                    "{why}. Was the network reset or recovered? Choose another folder"
                ))
            })
        };
        let last_held =
            |range: BlockRange| self.reread(&self.out.join(range.proof()), range).map(|blocks| blocks.last);
        let mut previous = held.map(last_held).transpose().map_err(other_history)?;
        let (mut added, mut first) = (Vec::new(), *wanted.start());
        while first <= *wanted.end() {
            report(&format!("blocks: group {group}, from height {first}"));
            let Some(range) = self.fetch(group, first..=*wanted.end())? else { break };
            let path = folder.staged(&range.proof());
            let verified =
                self.surveyed.blocks(&path, range, &mut |name, table| stage_table(folder, name, table));
            let Blocks { tables, parent, last, .. } =
                verified.inspect_err(|_| drop(std::fs::remove_file(&path)))?;
            if previous.is_some_and(|id| id != parent) {
                let why = format!("block {first} of group {group} does not follow the block before it");
                return Err(other_history(ExportError::Refused(why)));
            }
            self.files.extend(tables);
            added.push(range);
            (previous, first) = (Some(last), range.last + 1);
        }
        Ok(added)
    }

    /// Verifies a block file whose tables are already written.
    fn reread(&self, path: &Path, range: BlockRange) -> Result<Blocks, ExportError> {
        self.surveyed.blocks(path, range, &mut |name, _| Ok(FileEntry::of(name, 0, &[])))
    }

    /// Stages the ends of the retired shards' chains, with null for those that `ranges` lack.
    fn stage_ends(&self, ranges: &[BlockRange]) -> Result<(), ExportError> {
        let mut ends = BTreeMap::new();
        for group in self.surveyed.retired() {
            ends.insert(group.0, None);
            for range in ranges.iter().rev().filter(|range| range.group == group) {
                let staged = self.folder.staged(&range.proof());
                let path = if staged.exists() { staged } else { self.out.join(range.proof()) };
                if let Some(end) = self.reread(&path, *range)?.end {
                    ends.insert(group.0, Some(end));
                    break;
                }
            }
        }
        let text =
            serde_json::to_vec(&ends).map_err(|error| ExportError::file(&self.out.join(RETIRED), error))?;
        self.folder.stage(RETIRED, &text)
    }

    /// Whether the source has the last block of a range.
    fn has(&mut self, BlockRange { group, last, .. }: BlockRange) -> Result<bool, ExportError> {
        let found = self.source.blocks(group, last..=last, &self.folder.temporary()?);
        Ok(found.map_err(ExportError::Refused)?.is_some())
    }

    /// Stages the file that starts a range of blocks, unless an interrupted run has.
    fn fetch(
        &mut self,
        group: GroupId,
        heights: RangeInclusive<Height>,
    ) -> Result<Option<BlockRange>, ExportError> {
        let first = *heights.start();
        if let Some(range) = self.staged.remove(&(group, first)) {
            return Ok(Some(range));
        }
        let last =
            self.source.blocks(group, heights, &self.folder.temporary()?).map_err(ExportError::Refused)?;
        last.map(|last| BlockRange { group, first, last })
            .map(|range| self.folder.keep(&range.proof()).map(|()| range))
            .transpose()
    }
}

/// The block files of an interrupted run, by group and first height.
fn staged_ranges(folder: &Folder) -> Result<BTreeMap<(GroupId, Height), BlockRange>, ExportError> {
    let ranges = folder.staged_files()?.into_iter().filter_map(|name| BlockRange::of_proof(&name));
    Ok(ranges.map(|range| ((range.group, range.first), range)).collect())
}

fn stage_table(folder: &Folder, name: &str, table: Table) -> Result<FileEntry, ExportError> {
    let (path, rows) = (folder.staged(name), table.rows());
    if path.exists() {
        return Ok(FileEntry::of(name, rows, &read_bounded(&path, MAX_FILE_BYTES)?));
    }
    let contents = table.encode().map_err(|error| ExportError::file(&path, error))?;
    folder.stage(name, &contents)?;
    Ok(FileEntry::of(name, rows, &contents))
}

#[cfg(test)]
mod tests;
