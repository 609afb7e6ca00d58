//! The snapshot file format, which is also used to stage downloads.
//!
//! A file is a format tag followed by frames. Each frame has a little-endian 32-bit length, a CRC-32 of the payload,
//! and the payload. The first frame is the [`Manifest`], and each later frame is a [`Part`]. The parts are ordered by
//! group, as in the manifest, and a group's first part is called its head.
//!
//! Seals (quorum-signed execution results) authenticate the contents. The checksums serve only to tell accidental
//! damage from forgery.
//!
//! The root group's head holds the proof of every epoch change, so its size is limited only by the frame's length
//! field.

use crate::error::StorageError;
use crate::files::sync_parent;
use crate::pending_file::PendingFile;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use witan_ledger::snapshot::Part;
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{ChainId, GroupId, Height, Wire};

/// The prefix that the format tags of all snapshot versions share.
const TAG_PREFIX: &[u8] = b"witan-snapshot-";
/// The format tag that this release writes at the start of a snapshot file.
const TAG: &[u8; 17] = b"witan-snapshot-1\n";
const FRAME_HEADER_BYTES: u64 = 8;

/// A snapshot file's table of contents.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Manifest {
    /// The chain that the snapshot belongs to.
    pub chain: ChainId,
    /// The groups in the snapshot, in ascending order, each with the height at which its state was captured.
    #[borsh(deserialize_with = "bounded::<MAX_GROUP_IDS, _, _>")]
    pub groups: Vec<(GroupId, Height)>,
}

impl Wire for Manifest {
    const MAX_BYTES: usize = 32 + 4 + 12 * MAX_GROUP_IDS;
}

impl Manifest {
    /// The size limit of the file's first part. If that part belongs to the root group, it holds the proof of every
    /// epoch change, so it may be as large as a frame allows.
    fn max_head_bytes(&self) -> usize {
        if self.groups.first().is_some_and(|(group, _)| *group == GroupId::ROOT) {
            u32::MAX as usize
        } else {
            Part::MAX_BYTES
        }
    }
}

/// The reason that a file cannot be read as a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// An I/O operation failed.
    #[error("it cannot be read: {0}")]
    Io(#[from] io::Error),
    /// The file does not start with the tag that identifies the snapshot format.
    #[error("it is not a Witan snapshot")]
    NotASnapshot,
    /// The tag is that of a later format.
    #[error("its format is newer than this version reads")]
    Newer,
    /// The file ends at this offset, either in the middle of a frame or with frames still missing.
    #[error("it is truncated: it ends after {0} bytes, before the snapshot is complete")]
    Truncated(u64),
    /// The frame at this offset has a wrong length, checksum or encoding.
    #[error("it is damaged: the frame at byte {0} does not match its checksum or cannot be decoded")]
    Damaged(u64),
}

/// Reads a snapshot file's frames in order. It verifies checksums, but not the signatures that authenticate the data.
#[derive(Debug)]
pub struct SnapshotReader {
    file: BufReader<File>,
    offset: u64,
    /// The length of a regular file; `None` for a pipe.
    length: Option<u64>,
    /// The size limit of the next frame.
    max_bytes: usize,
}

impl SnapshotReader {
    /// Opens a file and reads its manifest.
    ///
    /// # Errors
    /// If the input does not start with a valid tag and manifest.
    pub fn open(path: &Path) -> Result<(SnapshotReader, Manifest), FileError> {
        SnapshotReader::new(File::open(path)?)
    }

    /// Reads the manifest from an open file or pipe.
    ///
    /// # Errors
    /// If the input does not start with a valid tag and manifest.
    pub fn new(file: File) -> Result<(SnapshotReader, Manifest), FileError> {
        let (metadata, mut tag) = (file.metadata()?, Vec::new());
        let mut reader = SnapshotReader {
            length: metadata.is_file().then_some(metadata.len()),
            file: BufReader::new(file),
            offset: 0,
            max_bytes: Manifest::MAX_BYTES,
        };
        reader.offset = reader.file.by_ref().take(TAG.len() as u64).read_to_end(&mut tag)? as u64;
        match tag.as_slice() {
            tag if tag == TAG => {}
            tag if !tag.is_empty() && TAG.starts_with(tag) => {
                return Err(FileError::Truncated(reader.offset));
            }
            tag if tag
                .strip_prefix(TAG_PREFIX)
                .and_then(<[u8]>::first)
                .is_some_and(|version| matches!(version, b'2'..=b'9')) =>
            {
                return Err(FileError::Newer);
            }
            _ => return Err(FileError::NotASnapshot),
        }
        let manifest: Manifest = reader.frame()?;
        // Cap the frame size by the file size, so that a damaged, oversized length field is rejected without reading
        // the whole file into memory.
        let available = reader.length.and_then(|length| usize::try_from(length).ok()).unwrap_or(usize::MAX);
        reader.max_bytes = manifest.max_head_bytes().min(available.max(Part::MAX_BYTES));
        Ok((reader, manifest))
    }

    /// Reads the next part.
    ///
    /// # Errors
    /// If the file ends or is damaged.
    pub fn part(&mut self) -> Result<Part, FileError> {
        self.frame()
    }

    /// Returns the offset just past the last frame read, and the file's length. A pipe has no known length, so the
    /// offset is returned in its place.
    pub fn position(&self) -> (u64, u64) {
        (self.offset, self.length.unwrap_or(self.offset))
    }

    /// Reads to the end of the input, and counts the bytes after the last frame, up to `limit`.
    ///
    /// # Errors
    /// If an I/O operation fails.
    pub fn count_rest(self, limit: u64) -> Result<u64, FileError> {
        Ok(io::copy(&mut self.file.take(limit), &mut io::sink())?)
    }

    fn frame<T: BorshDeserialize>(&mut self) -> Result<T, FileError> {
        let header = self.bytes(self.offset, FRAME_HEADER_BYTES)?;
        let (length, checksum): (u32, u32) = borsh::from_slice(&header)?;
        if length as usize > std::mem::replace(&mut self.max_bytes, Part::MAX_BYTES) {
            return Err(FileError::Damaged(self.offset));
        }
        let payload = self.bytes(self.offset + FRAME_HEADER_BYTES, length.into())?;
        let value =
            (crc32fast::hash(&payload) == checksum).then(|| T::try_from_slice(&payload).ok()).flatten();
        let value = value.ok_or(FileError::Damaged(self.offset))?;
        self.offset += FRAME_HEADER_BYTES + u64::from(length);
        Ok(value)
    }

    fn bytes(&mut self, start: u64, count: u64) -> Result<Vec<u8>, FileError> {
        let mut bytes = Vec::new();
        let read = self.file.by_ref().take(count).read_to_end(&mut bytes)?;
        if read as u64 == count { Ok(bytes) } else { Err(FileError::Truncated(start + read as u64)) }
    }
}

/// Appends frames to a file.
#[derive(Debug)]
pub struct SnapshotWriter {
    file: File,
    path: PathBuf,
    /// The size limit of the next frame.
    max_bytes: usize,
}

impl SnapshotWriter {
    /// Creates or replaces a file, and writes its manifest.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn create(path: &Path, manifest: &Manifest) -> Result<SnapshotWriter, StorageError> {
        SnapshotWriter::start(File::create(path), path, manifest)
    }

    fn start(
        file: io::Result<File>,
        path: &Path,
        manifest: &Manifest,
    ) -> Result<SnapshotWriter, StorageError> {
        let created = file.and_then(|mut file| file.write_all(TAG).map(|()| file));
        let file = created.map_err(|error| StorageError::from_io(&error, path))?;
        let mut writer = SnapshotWriter { file, path: path.to_owned(), max_bytes: Manifest::MAX_BYTES };
        writer.frame(manifest).map(|()| SnapshotWriter { max_bytes: manifest.max_head_bytes(), ..writer })
    }

    /// Opens a file to append after its first `length` bytes, and drops the rest.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn resume(path: &Path, length: u64) -> Result<SnapshotWriter, StorageError> {
        let open = || {
            let mut file = File::options().write(true).open(path)?;
            file.set_len(length)?;
            file.seek(SeekFrom::End(0)).map(|_| SnapshotWriter {
                file,
                path: path.to_owned(),
                max_bytes: Part::MAX_BYTES,
            })
        };
        open().map_err(|error| StorageError::from_io(&error, path))
    }

    /// Appends a part.
    ///
    /// # Errors
    /// If the disk fails, or the part is larger than a reader accepts.
    pub fn append(&mut self, part: &Part) -> Result<(), StorageError> {
        self.frame(part)
    }

    /// Makes the file durable.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn sync(&self) -> Result<(), StorageError> {
        self.file.sync_all().and_then(|()| sync_parent(&self.path)).map_err(|error| self.error(&error))
    }

    fn frame(&mut self, value: &impl Wire) -> Result<(), StorageError> {
        let payload = value.encode();
        let Some(length) = u32::try_from(payload.len()).ok().filter(|_| payload.len() <= self.max_bytes)
        else {
            let why = format!("a part has {} bytes, and the limit is {}", payload.len(), self.max_bytes);
            return Err(self.error(&io::Error::other(why)));
        };
        self.max_bytes = Part::MAX_BYTES;
        let header = [length.to_le_bytes(), crc32fast::hash(&payload).to_le_bytes()];
        let written = self.file.write_all(header.as_flattened()).and_then(|()| self.file.write_all(&payload));
        written.map_err(|error| self.error(&error))
    }

    fn error(&self, error: &io::Error) -> StorageError {
        StorageError::from_io(error, &self.path)
    }
}

/// Creates a snapshot file whose parts are appended by the `write` callback, and returns the file's length. The file
/// has a temporary name until it is complete and durable.
///
/// # Errors
/// If `write` or the disk fails. The temporary file is then deleted, and an existing file at `path` is unchanged.
pub fn write_atomically<E: From<StorageError>>(
    path: &Path,
    manifest: &Manifest,
    write: impl FnOnce(&mut SnapshotWriter) -> Result<(), E>,
) -> Result<u64, E> {
    let pending = PendingFile::create(path, 0o666)?;
    write(&mut SnapshotWriter::start(pending.file().try_clone(), path, manifest)?)?;
    Ok(pending.commit()?)
}

/// Writes an unnamed temporary file in `dir` through `write`. Returns its length and the rewound file.
///
/// # Errors
/// If `write` or the disk fails.
pub fn write_unnamed<E: From<StorageError>>(
    dir: &Path,
    manifest: &Manifest,
    write: impl FnOnce(&mut SnapshotWriter) -> Result<(), E>,
) -> Result<(u64, File), E> {
    let mut writer = SnapshotWriter::start(tempfile::tempfile_in(dir), dir, manifest)?;
    write(&mut writer)?;
    let length = writer.file.stream_position().and_then(|length| writer.file.rewind().map(|()| length));
    Ok((length.map_err(|error| writer.error(&error))?, writer.file))
}
