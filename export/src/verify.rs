//! Offline verification of an export.

use crate::coverage::Coverage;
use crate::derive::{Blocks, Surveyed};
use crate::error::ExportError;
use crate::folder::list;
use crate::manifest::{
    BlockRange, FileEntry, GENESIS, MANIFEST, Manifest, SNAPSHOT, read_bounded, read_json,
};
use crate::retired;
use crate::table::Table;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use witan_node::maintenance::Report;
use witan_types::{BlockId, Genesis};

/// The maximum size of a table's file or the genesis.
pub(crate) const MAX_FILE_BYTES: u64 = 1024 * 1024 * 1024;
/// The size limit of the genesis, which an export writes with indentation.
const MAX_GENESIS_BYTES: u64 = 4 * witan_node::genesis_file::MAX_GENESIS_BYTES;

/// Verifies that every row of an export, and its manifest, follow from blocks that the network of `genesis` has sealed.
/// It may hold any range of each group's blocks, or none: see [`verify_with_coverage`].
///
/// # Errors
/// With the first file that is missing, extra or different.
pub fn verify(folder: &Path, genesis: &Genesis, report: Report<'_>) -> Result<Manifest, ExportError> {
    verify_with_coverage(folder, genesis, report).map(|(manifest, _)| manifest)
}

/// Like [`verify`], and returns the coverage of every group, including retired shards, in ascending order.
///
/// # Errors
/// As [`verify`].
pub fn verify_with_coverage(
    folder: &Path,
    genesis: &Genesis,
    report: Report<'_>,
) -> Result<(Manifest, Vec<Coverage>), ExportError> {
    let claimed = Manifest::read(folder)?;
    let invalid = |why: String| ExportError::file(&folder.join(MANIFEST), why);
    if claimed.chain != genesis.chain().to_string() {
        return Err(invalid(format!(
            "it is of chain {:?}, but the genesis is of chain {}",
            claimed.chain,
            genesis.chain()
        )));
    }
    let listed: BTreeSet<String> = claimed.paths().collect();
    if let Some(extra) = list(folder)?.into_iter().find(|name| !listed.contains(name)) {
        return Err(ExportError::file(&folder.join(extra), "the manifest does not list this file"));
    }
    let mut compare = |name: &str, table: Table| {
        // Readers disagree on malformed Parquet, so equal rows in one of them would prove nothing.
        let (path, rows) = (folder.join(name), table.rows());
        let expected = table.encode().map_err(|error| ExportError::file(&path, error))?;
        if read_bounded(&path, MAX_FILE_BYTES)? != expected {
            return Err(ExportError::file(&path, "it differs from the sealed data"));
        }
        Ok(FileEntry::of(name, rows, &expected))
    };
    let snapshot = folder.join(SNAPSHOT);
    let (surveyed, cut) = Surveyed::read(&snapshot, genesis, report)?;
    let mut files = surveyed.state(&snapshot, cut, &mut compare, report)?;
    let mut previous: Option<(BlockRange, BlockId)> = None;
    let mut ends = BTreeMap::new();
    for range in &claimed.blocks {
        report(&format!("blocks: group {}, from height {}", range.group, range.first));
        let Blocks { tables, parent, last, end } =
            surveyed.blocks(&folder.join(range.proof()), *range, &mut compare)?;
        if previous.is_some_and(|(before, id)| {
            before.group > range.group || (before.group == range.group && id != parent)
        }) {
            return Err(invalid(format!(
                "block {} of group {} does not follow the block before it",
                range.first, range.group
            )));
        }
        if let Some(end) = end {
            ends.entry(range.group).or_insert(end);
        }
        files.extend(tables);
        previous = Some((*range, last));
    }
    files.push(genesis_entry(&folder.join(GENESIS), genesis)?);
    let derived = surveyed.manifest(claimed.blocks.clone(), files);
    if let Some(file) = derived.files.iter().find(|file| !claimed.files.contains(file)) {
        return Err(invalid(format!("its entry for {} is missing or wrong", file.path)));
    } else if derived != claimed {
        return Err(invalid("its heights, seals or list of files differ from the sealed data".into()));
    }
    let coverage = surveyed.coverage(&derived.blocks, &ends);
    retired::check_file(folder, &coverage)?;
    Ok((derived, coverage))
}

fn genesis_entry(path: &Path, trusted: &Genesis) -> Result<FileEntry, ExportError> {
    let contents = read_json(path, MAX_GENESIS_BYTES)?;
    match serde_json::from_str::<Genesis>(&contents) {
        Ok(copy) if copy.chain() == trusted.chain() => Ok(FileEntry::of(GENESIS, 0, contents.as_bytes())),
        _ => Err(ExportError::file(path, "it differs from the trusted genesis")),
    }
}
