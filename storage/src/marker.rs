//! The signing markers: small files beside a validator's key that say "this key has signed in this epoch".
//!
//! A marker is durable before the first signature of its epoch. So if a marker exists but the consensus log has no
//! records of that epoch, the records were lost. The validator must not vote again in that epoch, because it could
//! contradict its earlier votes. The marker also stores a sequence number that the log has reached, so that a lost tail
//! of the log is detected too.

use crate::error::StorageError;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use witan_types::{Epoch, GroupId, Hash};

/// The folder in the node's home directory that holds the signing markers.
pub const MARKER_FOLDER: &str = "signed";
/// The prefix of the line in a marker file that stores the sequence number reached by the consensus log. The line is
/// absent if the marker was written by the first release or by hand.
const RECORDED: &str = "recorded ";
/// The prefix of the optional line in a marker file that stores the highest epoch that the validator has entered.
const HIGHEST: &str = "highest epoch ";

fn marker_path(home: &Path, group: GroupId, epoch: Epoch) -> PathBuf {
    home.join(MARKER_FOLDER).join(format!("group-{group}-epoch-{epoch}"))
}

/// Whether this validator may have signed in the epoch.
///
/// # Errors
/// If the disk cannot be read.
pub fn has_signed(home: &Path, group: GroupId, epoch: Epoch) -> Result<bool, StorageError> {
    let path = marker_path(home, group, epoch);
    path.try_exists().map_err(|error| StorageError::from_io(&error, &path))
}

/// Durably marks the epoch as signed. The call is idempotent.
///
/// # Errors
/// If the disk fails. Then nothing may be signed.
pub fn mark(home: &Path, group: GroupId, epoch: Epoch) -> Result<(), StorageError> {
    mark_recorded(home, group, epoch, recorded(home, group, epoch)?.unwrap_or(0))
}

/// The sequence number stored in the epoch's marker. A consensus log that ends earlier has lost records. Returns 0 if
/// the marker has no number, and `None` if there is no marker.
///
/// # Errors
/// If the disk cannot be read.
pub fn recorded(home: &Path, group: GroupId, epoch: Epoch) -> Result<Option<u64>, StorageError> {
    read_number(&marker_path(home, group, epoch), RECORDED)
}

/// Returns the highest epoch that the validator has entered, if [`note_highest_epoch`] has stored that number in the
/// marker for `group` and `epoch`.
///
/// # Errors
/// If the disk cannot be read.
pub fn highest_epoch(home: &Path, group: GroupId, epoch: Epoch) -> Result<Option<Epoch>, StorageError> {
    Ok(read_number(&marker_path(home, group, epoch), HIGHEST)?.filter(|number| *number > 0).map(Epoch))
}

/// Stores `highest`, the highest epoch that the validator has entered, in the existing marker file for `group` and
/// `epoch`.
///
/// When operators force a group into a new epoch, they must pick an unused epoch number. The marker lets the validator
/// report its highest epoch even if its consensus log is lost.
///
/// Like [`note_recorded`], this function writes in place and does not sync.
///
/// # Errors
/// If there is no marker, or the disk fails.
pub fn note_highest_epoch(
    home: &Path,
    group: GroupId,
    epoch: Epoch,
    highest: Epoch,
) -> Result<(), StorageError> {
    let (path, offset) = (marker_path(home, group, epoch), text(group, epoch, 0).len() as u64);
    let file = OpenOptions::new().write(true).open(&path);
    file.and_then(|file| file.write_all_at(highest_text(highest).as_bytes(), offset))
        .map_err(|error| StorageError::from_io(&error, &path))
}

fn foundings_path(home: &Path, group: GroupId) -> PathBuf {
    home.join(MARKER_FOLDER).join(format!("group-{group}-foundings"))
}

/// Returns the shards to which the group's signing marker applies, as stored by [`mark_founding`]. Each shard is
/// identified by a hash of its initial configuration, because a different shard can reuse the group ID after operators
/// recover the network.
///
/// An empty list means that the marker applies to every shard with this group ID. A missing or damaged file yields an
/// empty list.
///
/// # Errors
/// If the disk cannot be read.
pub fn foundings(home: &Path, group: GroupId) -> Result<Vec<Hash>, StorageError> {
    let path = foundings_path(home, group);
    let text = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        read => read.map_err(|error| StorageError::from_io(&error, &path))?,
    };
    Ok(String::from_utf8_lossy(&text).lines().map(str::parse).collect::<Result<_, _>>().unwrap_or_default())
}

/// Durably records that the group's signing marker applies to the shard identified by `founding`, a hash of the shard's
/// initial configuration. The group ID alone is ambiguous: after operators force a new epoch to recover the network, a
/// different shard can be created with the same ID.
///
/// # Errors
/// If the disk cannot be read, or the write fails while other hashes are already stored. The marker then may not cover
/// this shard, so nothing may be signed.
pub fn mark_founding(home: &Path, group: GroupId, founding: Hash) -> Result<(), StorageError> {
    let known = foundings(home, group)?;
    if known.contains(&founding) {
        return Ok(());
    }
    let (folder, path) = (home.join(MARKER_FOLDER), foundings_path(home, group));
    let lines: Vec<String> = known.iter().chain([&founding]).map(|hash| format!("{hash}\n")).collect();
    match fs::create_dir_all(&folder).and_then(|()| write_durably(&folder, &path, |_| lines.concat())) {
        Err(error) if !known.is_empty() => Err(StorageError::from_io(&error, &path)),
        // If no hash was stored before, a failed write (as in a read-only directory) is harmless. Without stored
        // hashes, the signing marker applies to every shard with this group ID, including this shard.
        _ => Ok(()),
    }
}

/// Formats the marker's line for the highest epoch. The line is written at a fixed offset, so in an unusually short
/// marker it follows a run of zero bytes. The leading newline separates the line from those bytes.
fn highest_text(highest: Epoch) -> String {
    format!("\n{HIGHEST}{:<20}\n", highest.0)
}

fn read_number(path: &Path, prefix: &str) -> Result<Option<u64>, StorageError> {
    let text = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(|error| StorageError::from_io(&error, path))?,
    };
    let text = String::from_utf8_lossy(&text);
    let number = text.lines().find_map(|line| line.strip_prefix(prefix)?.trim().parse().ok());
    Ok(Some(number.unwrap_or(0)))
}

/// Updates an existing marker file to say that the consensus log is durable up to record `seq`.
///
/// The file is not synced: if a crash loses the update, the older number is still a valid lower bound. The file can
/// safely be overwritten in place, because the text has a fixed length and fits in one disk sector.
///
/// # Errors
/// If there is no marker, or the disk fails.
pub fn note_recorded(home: &Path, group: GroupId, epoch: Epoch, seq: u64) -> Result<(), StorageError> {
    let path = marker_path(home, group, epoch);
    let file = OpenOptions::new().write(true).open(&path);
    file.and_then(|mut file| file.write_all(text(group, epoch, seq).as_bytes()))
        .map_err(|error| StorageError::from_io(&error, &path))
}

fn text(group: GroupId, epoch: Epoch, seq: u64) -> String {
    format!("group {group} epoch {epoch}\n{RECORDED}{seq:<20}\n")
}

/// Like [`mark`], but also stores `seq`, the sequence number that [`recorded`] returns.
///
/// # Errors
/// If the disk fails.
pub fn mark_recorded(home: &Path, group: GroupId, epoch: Epoch, seq: u64) -> Result<(), StorageError> {
    let (folder, path) = (home.join(MARKER_FOLDER), marker_path(home, group, epoch));
    let highest = highest_epoch(home, group, epoch)?.map(highest_text).unwrap_or_default();
    fs::create_dir_all(&folder)
        .and_then(|()| sync_folder(home))
        .and_then(|()| write_durably(&folder, &path, |_| text(group, epoch, seq) + &highest))
        .map_err(|error| StorageError::from_io(&error, &path))
}

/// Atomically and durably writes a small file in `folder`, by renaming a temporary file to `path`. The callback `text`
/// produces the contents. It receives the temporary file, so it can include metadata that the rename preserves, such as
/// the creation time.
pub(crate) fn write_durably(
    folder: &Path,
    path: &Path,
    text: impl FnOnce(&File) -> String,
) -> io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = File::create(&temporary)?;
    let text = text(&file);
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    sync_folder(folder)
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}
