//! Sends files over the admin socket, and disconnects stalled readers, which hold a connection and temporary disk space.

use crate::download::REPORT_HEADER;
use futures::TryStreamExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::Response;
use hyper::body::{Bytes, Frame};
use hyper::header::{CONNECTION, CONTENT_LENGTH, CONTENT_TYPE};
use jsonrpsee::core::BoxError;
use serde_json::Value;
use std::io;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio::io::AsyncRead;
use tokio_util::io::ReaderStream;
use tokio_util::sync::CancellationToken;

/// The most transfers at a time. A further one ends the one that has been idle longest.
const MAX_TRANSFERS: usize = 4;
/// How long a reader may pause.
const MAX_IDLE: Duration = Duration::from_secs(600);
/// How long a reader may have paused when another download begins, which may need its disk space.
const MAX_IDLE_CONTENDED: Duration = Duration::from_secs(30);
const CHUNK_BYTES: usize = 256 * 1024;

pub(super) type FileBody = UnsyncBoxBody<Bytes, io::Error>;

/// A complete file for the caller. Reading it must hold nothing that other requests wait for.
pub struct AdminFile {
    report: Value,
    bytes: u64,
    contents: Box<dyn AsyncRead + Send + Unpin>,
}

impl AdminFile {
    /// A file of `bytes` bytes that `report` describes.
    pub fn new(report: Value, bytes: u64, contents: impl AsyncRead + Send + Unpin + 'static) -> AdminFile {
        AdminFile { report, bytes, contents: Box::new(contents) }
    }
}

/// The receiving end of one connection.
#[derive(Default)]
pub(super) struct Reader {
    /// When it last took a chunk; `None` before a transfer.
    progressed: Mutex<Option<Instant>>,
    evicted: CancellationToken,
}

impl Reader {
    fn progress(&self, now: Instant) {
        *self.progressed.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
    }

    fn idle(&self, now: Instant) -> Duration {
        let progressed = *self.progressed.lock().unwrap_or_else(PoisonError::into_inner);
        progressed.map_or(Duration::ZERO, |at| now.saturating_duration_since(at))
    }

    /// Returns when the connection should be closed.
    pub(super) async fn stalled(&self) {
        while let Some(left) = MAX_IDLE.checked_sub(self.idle(Instant::now())) {
            if tokio::time::timeout(left, self.evicted.cancelled()).await.is_ok() {
                return;
            }
        }
    }
}

/// The connections that are receiving a file.
#[derive(Default)]
pub(super) struct Transfers(Mutex<Vec<Weak<Reader>>>);

impl Transfers {
    /// Evicts readers in favour of one more.
    pub(super) fn make_room(&self, now: Instant) {
        let mut listed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut readers: Vec<Arc<Reader>> = listed.drain(..).filter_map(|it| it.upgrade()).collect();
        readers.sort_by_cached_key(|reader| reader.idle(now));
        for reader in readers {
            if listed.len() + 1 < MAX_TRANSFERS && reader.idle(now) <= MAX_IDLE_CONTENDED {
                listed.push(Arc::downgrade(&reader));
            } else {
                reader.evicted.cancel();
            }
        }
    }

    fn admit(&self, reader: &Arc<Reader>, now: Instant) {
        self.make_room(now);
        reader.progress(now);
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(Arc::downgrade(reader));
    }

    /// Starts a transfer. Its declared length lets every HTTP client detect an early end.
    pub(super) fn send(&self, file: AdminFile, reader: Arc<Reader>) -> Result<Response<FileBody>, BoxError> {
        self.admit(&reader, Instant::now());
        let frames = ReaderStream::with_capacity(file.contents, CHUNK_BYTES).map_ok(move |chunk| {
            reader.progress(Instant::now());
            Frame::data(chunk)
        });
        let response = Response::builder()
            .header(CONTENT_TYPE, "application/octet-stream")
            .header(CONTENT_LENGTH, file.bytes)
            .header(CONNECTION, "close")
            .header(REPORT_HEADER, file.report.to_string());
        Ok(response.body(StreamBody::new(frames).boxed_unsync())?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_transfer_evicts_idle_readers_and_spares_a_slow_one() {
        let (transfers, start) = (Transfers::default(), Instant::now());
        let readers: [Arc<Reader>; MAX_TRANSFERS + 1] = Default::default();
        let evicted = || readers.each_ref().map(|reader| reader.evicted.is_cancelled());
        for (second, reader) in (0..).zip(&readers) {
            let now = start + Duration::from_secs(second);
            readers[0].progress(now);
            transfers.admit(reader, now);
        }
        assert_eq!(evicted(), [false, true, false, false, false]);
        readers[0].progress(start + MAX_IDLE_CONTENDED);
        transfers.make_room(start + 2 * MAX_IDLE_CONTENDED);
        assert_eq!(evicted(), [false, true, true, true, true]);
    }
}
