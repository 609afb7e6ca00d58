//! The bytes of an import: a file, or a pipe that is copied to a temporary file so that it can be read more than once.

use flate2::bufread::MultiGzDecoder;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use witan_input::sniff::GZIP;
use witan_types::Hash;

const GIB: u64 = 1024 * 1024 * 1024;
/// The most bytes of a file, before and after decompression.
const MAX_FILE_BYTES: u64 = 64 * GIB;
/// The most bytes of a pipe, which take space in the temporary folder.
const MAX_PIPE_BYTES: u64 = 8 * GIB;
/// Gzip data may expand to this multiple of its size, or to [`MIN_EXPANSION_LIMIT`] if that is more.
const MAX_EXPANSION: u64 = 200;
const MIN_EXPANSION_LIMIT: u64 = 128 * 1024 * 1024;
pub(super) const BUFFER_BYTES: usize = 256 * 1024;

/// An input that can be read from its start any number of times, by one reader at a time.
pub(super) struct Source {
    file: File,
    size: u64,
    /// Whether the path names a stream, so that a second run cannot resume it.
    pub(super) is_stream: bool,
    pub(super) is_gzip: bool,
}

impl Source {
    /// Opens a file, a pipe, or standard input for `-`.
    pub(super) fn open(path: &Path) -> io::Result<Source> {
        if path == Path::new("-") {
            return Source::from_stream(io::stdin().lock());
        }
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.is_dir() {
            return Err(io::Error::other("this is a folder: name a file in it"));
        }
        let is_descriptor = ["/dev/stdin", "/dev/fd", "/proc"].iter().any(|prefix| path.starts_with(prefix));
        if metadata.is_file() && !is_descriptor {
            Source::new(file, false)
        } else {
            Source::from_stream(file)
        }
    }

    /// Copies a stream to a temporary file.
    pub(super) fn from_stream(stream: impl Read) -> io::Result<Source> {
        let folder = std::env::temp_dir();
        let mut file = tempfile::tempfile_in(&folder).map_err(|error| {
            io::Error::other(format!("can't copy the pipe to {}: {error}; set TMPDIR", folder.display()))
        })?;
        let excess = format!("a pipe may carry at most {} GiB: import a file", MAX_PIPE_BYTES / GIB);
        io::copy(&mut Bounded { inner: stream, left: MAX_PIPE_BYTES, excess }, &mut file)?;
        Source::new(file, true)
    }

    fn new(file: File, is_stream: bool) -> io::Result<Source> {
        let size = file.metadata()?.len();
        if size > MAX_FILE_BYTES {
            return Err(io::Error::other(format!(
                "its size is above the limit of {} GiB: split it",
                MAX_FILE_BYTES / GIB
            )));
        }
        let mut head = [0; GZIP.len()];
        let is_gzip = file.read_exact_at(&mut head, 0).is_ok() && head == GZIP;
        Ok(Source { file, size, is_stream, is_gzip })
    }

    /// Returns the decompressed content from its start.
    pub(super) fn bytes(&self) -> io::Result<Box<dyn BufRead>> {
        let stored = self.stored()?;
        if !self.is_gzip {
            return Ok(Box::new(stored));
        }
        let left = self.size.saturating_mul(MAX_EXPANSION).clamp(MIN_EXPANSION_LIMIT, MAX_FILE_BYTES);
        let excess = format!(
            "the gzip data expands beyond the limit of {left} bytes for its size: if that is intended, decompress it first"
        );
        let expanded = Bounded { inner: Gunzip(MultiGzDecoder::new(stored)), left, excess };
        Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, expanded)))
    }

    /// Returns the SHA-256 of the stored bytes.
    pub(super) fn digest(&self) -> io::Result<Hash> {
        let (mut stored, mut digest) = (self.stored()?, Sha256::new());
        loop {
            let part = stored.fill_buf()?;
            if part.is_empty() {
                return Ok(Hash(digest.finalize().into()));
            }
            digest.update(part);
            let length = part.len();
            stored.consume(length);
        }
    }

    /// Stops at the size that the file had when it was opened, so that every pass sees the same rows of a growing file.
    fn stored(&self) -> io::Result<impl BufRead + use<>> {
        let mut file = self.file.try_clone()?;
        file.rewind()?;
        Ok(BufReader::with_capacity(BUFFER_BYTES, file.take(self.size)))
    }
}

/// Reader that fails beyond a limit, where [`Read::take`] would silently truncate.
struct Bounded<R> {
    inner: R,
    left: u64,
    excess: String,
}

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.left =
            self.left.checked_sub(count as u64).ok_or_else(|| io::Error::other(self.excess.clone()))?;
        Ok(count)
    }
}

/// Decompressor whose errors name gzip as their cause.
struct Gunzip<R>(MultiGzDecoder<R>);

impl<R: BufRead> Read for Gunzip<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0
            .read(buffer)
            .map_err(|error| io::Error::other(format!("the gzip data is damaged or truncated: {error}")))
    }
}
