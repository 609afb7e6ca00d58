//! The manifest of an export, and the names of its files.

#[cfg(test)]
mod tests;

use crate::error::{ExportError, at};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use witan_input::json::check_tokens;
use witan_types::{EngineKind, GroupId, Height};

/// The value of [`Manifest::format`].
pub const FORMAT: &str = "witan-export-1";
/// The name of the manifest. A folder without it holds no complete export.
pub const MANIFEST: &str = "manifest.json";
pub(crate) const GENESIS: &str = "genesis.json";
/// Not a part of the manifest, because released readers reject unknown fields and files there.
pub(crate) const RETIRED: &str = "retired.json";
pub(crate) const SNAPSHOT: &str = "proof/state.snapshot";
/// The folders that hold only files of the manifest.
pub(crate) const FOLDERS: [&str; 4] = ["state", "blocks", "transactions", "proof"];
/// The size limit of a manifest, which is enough for about 500,000 ranges of blocks.
pub const MAX_MANIFEST_BYTES: u64 = 256 * 1024 * 1024;
/// The most JSON tokens in a file of an export. A manifest has fewer than one for every 6 bytes.
const MAX_TOKENS: usize = 45_000_000;

/// The description of an export.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Manifest {
    /// The format.
    pub format: String,
    /// The chain ID.
    pub chain: String,
    /// The sealed block of each group after which the state was taken.
    pub groups: Vec<GroupState>,
    /// The drained shards, which have blocks but no state.
    pub retired: Vec<GroupId>,
    /// The number of committed transactions that the export applied to shards which had only prepared them.
    pub completed_transactions: usize,
    /// The exported blocks, one range for each file, ascending by group and height.
    pub blocks: Vec<BlockRange>,
    /// The tables and the genesis.
    pub files: Vec<FileEntry>,
}

/// A group's place in the cut.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct GroupState {
    /// The group.
    pub group: GroupId,
    /// The engine that sealed the block.
    pub engine: EngineKind,
    /// The block's height.
    pub height: Height,
    /// Its time, in Unix milliseconds.
    pub time_ms: u64,
    /// Its ID.
    pub block_id: String,
    /// The state root after it.
    pub state_root: String,
    /// Its encoded seal, in hex.
    pub seal: String,
}

/// Consecutive blocks of a group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlockRange {
    /// The group.
    pub group: GroupId,
    /// The first height.
    pub first: Height,
    /// The last height.
    pub last: Height,
}

impl BlockRange {
    fn stem(&self) -> String {
        format!("group-{:03}-{:012}-{:012}", self.group.0, self.first, self.last)
    }

    pub(crate) fn proof(&self) -> String {
        format!("proof/{}.blocks", self.stem())
    }

    /// The files of its blocks and of its transactions.
    pub(crate) fn tables(&self) -> [String; 2] {
        ["blocks", "transactions"].map(|table| format!("{table}/{}.parquet", self.stem()))
    }

    /// The inverse of [`BlockRange::proof`].
    pub(crate) fn of_proof(name: &str) -> Option<BlockRange> {
        let mut numbers = name.strip_prefix("proof/group-")?.strip_suffix(".blocks")?.split('-');
        let group = GroupId(numbers.next()?.parse().ok()?);
        Some(BlockRange { group, first: numbers.next()?.parse().ok()?, last: numbers.next()?.parse().ok()? })
    }
}

/// A file of an export.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileEntry {
    /// Its path inside the export. The first component names its table.
    pub path: String,
    /// Its number of rows; 0 for the genesis.
    pub rows: u64,
    /// Its length.
    pub bytes: u64,
    /// Its SHA-256, as `sha256sum` prints it.
    pub sha256: String,
}

impl FileEntry {
    pub(crate) fn of(path: &str, rows: usize, contents: &[u8]) -> FileEntry {
        let sha256 = hex::encode(witan_types::sha256(&[contents]).0);
        FileEntry { path: path.to_owned(), rows: rows as u64, bytes: contents.len() as u64, sha256 }
    }
}

impl Manifest {
    /// The number of rows in a table.
    pub fn rows(&self, table: &str) -> u64 {
        self.files.iter().filter(|file| Path::new(&file.path).starts_with(table)).map(|file| file.rows).sum()
    }

    /// The paths of all files that an export may have but the manifest.
    pub(crate) fn paths(&self) -> impl Iterator<Item = String> {
        let proofs = self.blocks.iter().map(BlockRange::proof).chain([SNAPSHOT, RETIRED].map(String::from));
        self.files.iter().map(|file| file.path.clone()).chain(proofs)
    }

    /// The contents of its file, unless they exceed `max_bytes`.
    pub(crate) fn to_file(&self, max_bytes: u64) -> Result<Vec<u8>, String> {
        let mut text = serde_json::to_vec_pretty(self).map_err(|error| error.to_string())?;
        text.push(b'\n');
        if text.len() as u64 > max_bytes {
            return Err(format!(
                "its manifest would exceed {max_bytes} bytes. Export later blocks to a new folder, with --blocks FIRST.."
            ));
        }
        Ok(text)
    }

    pub(crate) fn read(folder: &Path) -> Result<Manifest, ExportError> {
        /// The field that every format has.
        #[derive(Deserialize)]
        struct Head<'a> {
            #[serde(borrow)]
            format: Option<&'a RawValue>,
        }

        let path = folder.join(MANIFEST);
        let invalid = |error: serde_json::Error| {
            ExportError::file(&path, format!("it is not the manifest of an export: {error}"))
        };
        let text = read_json(&path, MAX_MANIFEST_BYTES)?;
        // The parser's errors quote a value whole, and would take six bytes for each of these.
        if text.bytes().any(|byte| byte > b'~') {
            return Err(ExportError::file(
                &path,
                "it is not the manifest of an export, which is printable ASCII",
            ));
        }
        let head: Head<'_> = serde_json::from_str(&text).map_err(invalid)?;
        let is_known =
            |format: &RawValue| serde_json::from_str(format.get()).is_ok_and(|it: String| it == FORMAT);
        if let Some(format) = head.format.filter(|format| !is_known(format)) {
            return Err(ExportError::file(
                &path,
                format!("its format is {format}, and this version reads {FORMAT}"),
            ));
        }
        let manifest: Manifest = serde_json::from_str(&text).map_err(invalid)?;
        let is_inside = |name: &str| match name.split_once('/') {
            Some((folder, file)) => {
                FOLDERS.contains(&folder) && !file.contains('/') && file.starts_with("group-")
            }
            None => name == GENESIS,
        };
        match manifest.files.iter().find(|file| !is_inside(&file.path)) {
            Some(file) => Err(ExportError::file(
                &path,
                format!("{:?} is not the name of a file of an export", file.path),
            )),
            None => Ok(manifest),
        }
    }
}

/// Reads a file whose size and tokens allow it to be parsed.
pub(crate) fn read_json(path: &Path, max_bytes: u64) -> Result<String, ExportError> {
    let text =
        String::from_utf8(read_bounded(path, max_bytes)?).map_err(|error| ExportError::file(path, error))?;
    check_tokens(&text, MAX_TOKENS).map_err(|flaw| ExportError::file(path, flaw.message))?;
    Ok(text)
}

pub(crate) fn read_bounded(path: &Path, limit: u64) -> Result<Vec<u8>, ExportError> {
    let mut bytes = Vec::new();
    File::open(path).and_then(|file| file.take(limit + 1).read_to_end(&mut bytes)).map_err(at(path))?;
    if bytes.len() as u64 > limit {
        return Err(ExportError::file(path, format!("it is larger than {limit} bytes")));
    }
    Ok(bytes)
}
