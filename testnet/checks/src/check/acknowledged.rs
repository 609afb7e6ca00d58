//! The journal of acknowledged transactions, one JSON line each. Clients append to it; the
//! durability check reads it.

use super::{CheckError, Source};
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{BufRead as _, BufReader, BufWriter, Read as _, Write as _};
use std::path::{Path, PathBuf};
use witan_rpc::{Bookmark, Generation};
use witan_types::{ChainId, GroupId, Height, TxId};

/// The journal's file name in a network's folder.
pub const FILE_NAME: &str = "acknowledged.jsonl";
/// The size above which the journal is rotated to `acknowledged.jsonl.old` before an append.
pub const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;
/// The maximum number of entries to check. The newest are kept.
pub const MAX_ENTRIES: usize = 20_000;

/// A transaction that a node reported as committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Acknowledged {
    /// The transaction id.
    pub id: TxId,
    /// The group that decided the transaction.
    pub group: GroupId,
    /// The height of the deciding block.
    pub height: Height,
}

/// One line of the journal.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Line {
    chain: String,
    tx_id: String,
    status: String,
    group: GroupId,
    height: Height,
    /// Absent until the group has been recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generation: Option<Generation>,
}

/// The generation of each group, which tells later whether a recovery has discarded a transaction.
pub type Generations = BTreeMap<GroupId, Generation>;

/// Reads each group's generation from the responsive node with the highest block.
pub async fn current_generations<S: Source>(nodes: &[S]) -> Generations {
    let mut tips: Vec<Bookmark> =
        join_all(nodes.iter().map(tips_of)).await.into_iter().flatten().flatten().collect();
    tips.sort_by_key(|tip| tip.height);
    tips.into_iter().filter_map(|tip| Some((tip.group, tip.generation?.without_incarnation()))).collect()
}

async fn tips_of<S: Source>(node: &S) -> Option<Vec<Bookmark>> {
    let groups = node.status().await.ok()?.groups;
    node.check_positions(groups.iter().map(|it| after(it.group, it.height, None)).collect()).await.ok()
}

/// The position that follows a block.
pub(super) fn after(group: GroupId, height: Height, generation: Option<Generation>) -> Bookmark {
    Bookmark { group, height: height.saturating_add(1), index: 0, generation }
}

/// The only status that the journal records.
const COMMITTED: &str = "committed";

/// Appends entries to the journal, creating it if needed. A torn last line is truncated first,
/// since it would merge with the next entry.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn append(path: &Path, chain: ChainId, entries: &[Acknowledged]) -> Result<(), CheckError> {
    append_in(path, chain, entries, &Generations::new())
}

/// Like [`append`], with the generations in which the transactions were submitted.
///
/// # Errors
/// As [`append`].
pub fn append_in(
    path: &Path,
    chain: ChainId,
    entries: &[Acknowledged],
    generations: &Generations,
) -> Result<(), CheckError> {
    let refuse = |error: std::io::Error| CheckError::File { path: path.to_owned(), why: error.to_string() };
    if std::fs::metadata(path).is_ok_and(|data| data.len() > MAX_FILE_BYTES) {
        std::fs::rename(path, old(path)).map_err(refuse)?;
    }
    let mut file = File::options().read(true).create(true).append(true).open(path).map_err(refuse)?;
    // Another load run may be appending concurrently.
    file.lock().and_then(|()| drop_torn_line(&mut file)).map_err(refuse)?;
    let mut file = BufWriter::new(file);
    for Acknowledged { id, group, height } in entries {
        let (chain, tx_id, status) = (chain.to_string(), id.to_string(), COMMITTED.to_owned());
        let generation = generations.get(group).copied().filter(|it| *it != Generation::default());
        let line = Line { chain, tx_id, status, group: *group, height: *height, generation };
        writeln!(file, "{}", serde_json::to_string(&line).map_err(|error| refuse(error.into()))?)
            .map_err(refuse)?;
    }
    file.flush().map_err(refuse)
}

fn drop_torn_line(file: &mut File) -> std::io::Result<()> {
    let mut text = Vec::new();
    file.read_to_end(&mut text)?;
    let whole = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    if whole < text.len() { file.set_len(whole as u64) } else { Ok(()) }
}

fn old(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".old");
    PathBuf::from(name)
}

/// The contents of a journal file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Journal {
    /// The newest entries of this chain, at most [`MAX_ENTRIES`].
    pub entries: Vec<Acknowledged>,
    /// The number of older entries of this chain that were skipped.
    pub older: usize,
    /// The number of entries of other chains, such as one from before a network reset.
    pub foreign: usize,
}

/// Reads a journal. A missing file is an empty journal.
///
/// # Errors
/// Fails if the file cannot be read or a line is not in [`append`]'s format. A torn last line is
/// ignored.
pub fn read(path: &Path, chain: ChainId) -> Result<Journal, CheckError> {
    Ok(read_with_generations(path, chain)?.0)
}

/// Also returns the generation of each entry.
pub(super) fn read_with_generations(
    path: &Path,
    chain: ChainId,
) -> Result<(Journal, Vec<Generation>), CheckError> {
    let refuse = |why: String| CheckError::File { path: path.to_owned(), why };
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Default::default()),
        Err(error) => return Err(refuse(error.to_string())),
    };
    let (mut journal, mut newest) = (Journal::default(), VecDeque::new());
    let mut lines = BufReader::new(file).lines().enumerate().peekable();
    while let Some((number, line)) = lines.next() {
        let line = line.map_err(|error| refuse(error.to_string()))?;
        let entry = match parse(&line) {
            Ok(entry) => entry,
            Err(_) if lines.peek().is_none() => break,
            Err(why) => return Err(refuse(format!("line {}: {why}; remove that line", number + 1))),
        };
        if entry.0 != chain {
            journal.foreign += 1;
            continue;
        }
        newest.push_back((entry.1, entry.2));
        if newest.len() > MAX_ENTRIES {
            newest.pop_front();
            journal.older += 1;
        }
    }
    let (entries, generations) = newest.into_iter().unzip();
    Ok((Journal { entries, ..journal }, generations))
}

fn parse(line: &str) -> Result<(ChainId, Acknowledged, Generation), String> {
    // Errors quote the line's values.
    const MAX_LINE_BYTES: usize = 4096;
    if line.len() > MAX_LINE_BYTES {
        return Err(format!("it is longer than {MAX_LINE_BYTES} bytes"));
    }
    let line: Line = serde_json::from_str(line).map_err(|error| error.to_string())?;
    if line.status != COMMITTED {
        return Err(format!("status {:?}: expected {COMMITTED:?}", line.status));
    }
    let chain = line.chain.parse().map_err(|_| format!("invalid chain {:?}", line.chain))?;
    let id = line.tx_id.parse().map_err(|_| format!("invalid txId {:?}", line.tx_id))?;
    Ok((
        chain,
        Acknowledged { id, group: line.group, height: line.height },
        line.generation.unwrap_or_default(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    fn entry(number: u8) -> Acknowledged {
        Acknowledged { id: TxId(Hash([number; 32])), group: GroupId(1), height: u64::from(number) }
    }

    #[test]
    fn entries_round_trip_and_other_chains_are_skipped() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE_NAME);
        let (ours, theirs) = (ChainId::default(), ChainId(Hash([7; 32])));
        assert_eq!(read(&path, ours), Ok(Journal::default()), "no file, nothing acknowledged");
        append(&path, theirs, &[entry(1)]).unwrap();
        append(&path, ours, &[entry(2), entry(3)]).unwrap();
        append(&path, ours, &[entry(4)]).unwrap();
        let journal = read(&path, ours).unwrap();
        assert_eq!(journal.entries, [entry(2), entry(3), entry(4)]);
        assert_eq!((journal.older, journal.foreign), (0, 1));
    }

    #[test]
    fn a_truncated_last_line_is_skipped_and_an_earlier_one_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE_NAME);
        append(&path, ChainId::default(), &[entry(1)]).unwrap();
        let whole = std::fs::read_to_string(&path).unwrap();
        std::fs::write(&path, format!("{whole}{}", &whole[..20])).unwrap();
        assert_eq!(read(&path, ChainId::default()).unwrap().entries, [entry(1)]);
        append(&path, ChainId::default(), &[entry(2)]).unwrap();
        assert_eq!(read(&path, ChainId::default()).unwrap().entries, [entry(1), entry(2)]);
        std::fs::write(&path, format!("{}\n{whole}", &whole[..20])).unwrap();
        assert!(read(&path, ChainId::default()).unwrap_err().to_string().contains("line 1"));
    }
}
