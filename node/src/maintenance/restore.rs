//! Verification of a snapshot file, and its installation as a ledger.

use super::Report;
use super::create::{SnapshotGroup, SnapshotReport};
use crate::error::NodeError;
use crate::home::Home;
use crate::log_keys::LOG_EPOCH;
use std::fs::File;
use std::io::{self, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::path::Path;
use std::sync::mpsc::sync_channel;
use std::thread;
use witan_ledger::Directory;
use witan_ledger::snapshot::{Head, Part, Rules, SnapshotError, SnapshotVerifier};
use witan_replica::founding_of;
use witan_storage::snapshot_file::{FileError, Manifest, SnapshotReader};
use witan_storage::{LedgerStore, Options, StagedLedger, marker};
use witan_types::{Genesis, GroupId, Height, Scheme};

/// The most bytes that are read after the end of a snapshot, since a pipe may never end.
const MAX_TRAILING_BYTES: u64 = 1024 * 1024;
/// The verified parts that wait for a visitor: about as many as an export encodes into one file.
const READ_AHEAD_PARTS: usize = 32;

/// The verified parts of one group in a file.
#[derive(Debug)]
pub(crate) struct Parts<'a> {
    reader: &'a mut SnapshotReader,
    path: &'a Path,
    rules: Rules,
    head: Head,
    pub(crate) verifier: SnapshotVerifier,
    /// Learns the epochs in the root group's verified state, by which the shards are verified.
    directory: Option<Directory>,
}

fn rejected(path: &Path, why: impl ToString) -> NodeError {
    NodeError::Snapshot { path: path.to_owned(), why: why.to_string() }
}

fn forged(path: &Path, rules: &Rules, error: &SnapshotError) -> NodeError {
    rejected(path, format!("it was altered or is another network's: in group {}, {error}", rules.group()))
}

impl<'a> Parts<'a> {
    /// Reads and verifies the head, which must be at `height`.
    pub(crate) fn begin(
        reader: &'a mut SnapshotReader,
        path: &'a Path,
        rules: Rules,
        height: Height,
    ) -> Result<Parts<'a>, NodeError> {
        let head = match reader.part().map_err(|error| rejected(path, error))? {
            Part::Head(head) if head.block.block.header.height == height => *head,
            _ => return Err(forged(path, &rules, &SnapshotError::Unexpected)),
        };
        let verifier =
            SnapshotVerifier::new(rules.clone(), &head).map_err(|error| forged(path, &rules, &error))?;
        Ok(Parts { reader, path, rules, head, verifier, directory: None })
    }

    /// Reads and verifies the next part. Returns `None` once the group is complete.
    pub(crate) fn next(&mut self) -> Result<Option<Part>, NodeError> {
        if self.verifier.is_complete() {
            return Ok(None);
        }
        let part = self.reader.part().map_err(|error| rejected(self.path, error))?;
        let accepted = self.verifier.accept(part).and_then(|new| new.ok_or(SnapshotError::Unexpected));
        if let (Ok(Part::State(chunk)), Some(directory)) = (&accepted, &mut self.directory) {
            chunk.entries.iter().for_each(|(key, entry)| directory.learn(key, entry));
        }
        accepted.map(Some).map_err(|error| forged(self.path, &self.rules, &error))
    }

    /// The end of the last part that was read.
    pub(crate) fn offset(&self) -> u64 {
        self.reader.position().0
    }

    fn progress(&self, verb: &str) -> String {
        let (keys, total) = self.verifier.keys();
        format!("group {}: {verb} {keys} of {total} keys", self.rules.group())
    }
}

/// Replaces a group's ledger with the parts. `step` receives the progress, and can abort the install.
pub(crate) fn install(
    parts: &mut Parts<'_>,
    store: &LedgerStore,
    step: &dyn Fn(&str) -> Result<(), NodeError>,
) -> Result<(), NodeError> {
    let mut installer = store.begin_install(&parts.rules, parts.head.clone())?;
    while let Some(part) = parts.next()? {
        installer.add(part)?;
        step(&parts.progress("installed"))?;
    }
    Ok(installer.finish(&parts.verifier)?)
}

/// Opens a file or a pipe. `/dev/stdin` is stdin, and so is `-` unless a file has that name.
///
/// # Errors
/// [`NodeError::Snapshot`] if the system refuses.
pub fn open_snapshot(path: &Path) -> Result<File, NodeError> {
    // Opening stdin by name fails for a socket, and for another user's pipe, as under sudo.
    let is_stdin = path == Path::new("/dev/stdin") || (path == Path::new("-") && !path.exists());
    let file =
        if is_stdin { io::stdin().as_fd().try_clone_to_owned().map(File::from) } else { File::open(path) };
    file.map_err(|error| rejected(path, FileError::Io(error)))
}

/// Reads and checks the manifest.
fn begin(file: File, path: &Path, genesis: &Genesis) -> Result<(SnapshotReader, Manifest), NodeError> {
    let (reader, manifest) = SnapshotReader::new(file).map_err(|error| rejected(path, error))?;
    let (found, chain) = (manifest.chain, genesis.chain());
    if found != chain {
        return Err(rejected(
            path,
            format!("it belongs to chain {found}, but the genesis is of chain {chain}"),
        ));
    }
    if manifest.groups.is_empty() || !manifest.groups.is_sorted_by(|one, other| one.0 < other.0) {
        return Err(rejected(path, "it was altered: its list of groups is empty or out of order"));
    }
    Ok((reader, manifest))
}

/// Reads the rest of a file, and lets `consume` take the parts of each group.
fn read<E: From<NodeError>>(
    (mut reader, manifest): (SnapshotReader, Manifest),
    path: &Path,
    genesis: &Genesis,
    mut consume: impl FnMut(&mut Parts<'_>) -> Result<(), E>,
) -> Result<SnapshotReport, E> {
    let (mut directory, chain, mut groups) = (Directory::first(genesis), manifest.chain, Vec::new());
    for (group, height) in manifest.groups {
        let rules = Rules::new(&directory, group, genesis.parameters.max_tx_lifetime_ms, Scheme::Ed25519);
        let rules = rules
            .ok_or_else(|| rejected(path, format!("it holds group {group}, which the genesis lacks")))?;
        let mut parts = Parts::begin(&mut reader, path, rules, height)?;
        parts.directory = (group == GroupId::ROOT).then(|| directory.clone());
        consume(&mut parts)?;
        directory = parts.directory.take().unwrap_or(directory);
        groups.push(SnapshotGroup::of(&parts.verifier));
    }
    let bytes = reader.position().0;
    let trailing = reader.count_rest(MAX_TRAILING_BYTES).map_err(|error| rejected(path, error))?;
    if trailing > 0 {
        let bound = if trailing == MAX_TRAILING_BYTES { "at least " } else { "" };
        return Err(rejected(path, format!("it was altered: {bound}{trailing} bytes follow its end")).into());
    }
    let (path, chain) = (path.to_owned(), chain.to_string());
    Ok(SnapshotReport {
        path,
        bytes,
        chain,
        groups,
        consistent: None,
        stale_groups: Vec::new(),
        previous_ledger: None,
    })
}

/// Verifies every part of a snapshot file against the seals of the validators in `genesis`.
///
/// # Errors
/// [`NodeError::Snapshot`] with the reason if the file is truncated, altered or another chain's.
pub fn verify_snapshot(
    path: &Path,
    genesis: &Genesis,
    report: Report<'_>,
) -> Result<SnapshotReport, NodeError> {
    verify_file(open_snapshot(path)?, path, genesis, report)
}

fn verify_file(
    file: File,
    path: &Path,
    genesis: &Genesis,
    report: Report<'_>,
) -> Result<SnapshotReport, NodeError> {
    read(begin(file, path, genesis)?, path, genesis, |parts| {
        while parts.next()?.is_some() {
            report(&parts.progress("verified"));
        }
        Ok(())
    })
}

/// Verifies a snapshot file like [`verify_snapshot`], and passes each verified part to `visit`, every group's head first.
///
/// # Errors
/// If the file is invalid, or `visit` fails.
pub fn visit_snapshot<E: From<NodeError>>(
    path: &Path,
    genesis: &Genesis,
    visit: &mut dyn FnMut(GroupId, Part) -> Result<(), E>,
) -> Result<SnapshotReport, E> {
    let input = begin(open_snapshot(path)?, path, genesis)?;
    // The next part is verified while the caller works on this one.
    let (sender, verified) = sync_channel(READ_AHEAD_PARTS);
    let verify = move || {
        read(input, path, genesis, |parts| {
            let group = parts.rules.group();
            let send =
                |part| sender.send((group, part)).map_err(|_| rejected(path, "its reader has stopped"));
            send(Part::Head(Box::new(parts.head.clone())))?;
            while let Some(part) = parts.next()? {
                send(part)?;
            }
            Ok::<(), NodeError>(())
        })
    };
    thread::scope(|scope| {
        let verifier = thread::Builder::new()
            .name("verify".into())
            .spawn_scoped(scope, verify)
            .map_err(NodeError::Thread)?;
        verified.into_iter().try_for_each(|(group, part)| visit(group, part))?;
        Ok(verifier.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?)
    })
}

/// Atomically replaces a stopped node's ledger with a snapshot. The previous ledger is kept in a subfolder, and the
/// consensus log is not touched. A validator without that log gives up its vote in the shards that the file lacks.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, [`NodeError::Snapshot`] if the file is invalid, or if the disk fails.
/// The ledger is then unchanged.
pub fn restore_snapshot(path: &Path, home: &Home, report: Report<'_>) -> Result<SnapshotReport, NodeError> {
    home.require_stopped()?;
    restore_snapshot_from(open_snapshot(path)?, path, home, report)
}

/// Like [`restore_snapshot`], from an open file or pipe that `path` names.
///
/// # Errors
/// As [`restore_snapshot`].
pub fn restore_snapshot_from(
    mut file: File,
    path: &Path,
    home: &Home,
    report: Report<'_>,
) -> Result<SnapshotReport, NodeError> {
    home.require()?;
    home.require_stopped()?;
    let genesis = home.genesis()?;
    let unreadable = |error| rejected(path, FileError::Io(error));
    // A first pass keeps an invalid file from changing even the lock file. A pipe has only the second, which verifies too.
    if file.metadata().map_err(unreadable)?.is_file() {
        let start = file.stream_position().map_err(unreadable)?;
        verify_file(file.try_clone().map_err(unreadable)?, path, &genesis, report)?;
        file.seek(SeekFrom::Start(start)).map_err(unreadable)?;
    }
    let input = begin(file, path, &genesis)?;
    let _lock = home.lock()?;
    let staged = StagedLedger::create(&home.data_path(), genesis.chain(), Options::default())?;
    let step = |line: &str| {
        report(line);
        Ok(())
    };
    let restored =
        read(input, path, &genesis, |parts| install(parts, &staged.db().ledger(parts.rules.group()), &step))?;
    let directory = Directory::read(&genesis, &staged.db().ledger(GroupId::ROOT));
    mark_missing_shards(home, &directory, &restored.groups)?;
    Ok(SnapshotReport { previous_ledger: staged.commit()?, ..restored })
}

/// Records that a validator without its log may have signed in the shards that a snapshot lacks. Screening has no seal
/// to search there, so their founders would start the chain over and repeat its versions and positions.
///
/// The other shards need no marker: the signers of their last seal fail screening, and the rest are no quorum.
fn mark_missing_shards(home: &Home, directory: &Directory, held: &[SnapshotGroup]) -> Result<(), NodeError> {
    let is_marked = |group| marker::has_signed(home.root(), group, LOG_EPOCH);
    // A validator that was merely down keeps its vote in a shard that is new to it.
    let has_log = is_marked(GroupId::ROOT)? && home.data_path().join("consensus").exists();
    if has_log || !home.has_validator_key() {
        return Ok(());
    }
    for shard in directory.shards().filter(|shard| held.iter().all(|it| it.group != *shard)) {
        if is_marked(shard)? {
            continue;
        }
        if let Some(founding) = founding_of(directory, shard) {
            marker::mark_founding(home.root(), shard, founding)?;
        }
        marker::mark(home.root(), shard, LOG_EPOCH)?;
    }
    Ok(())
}
