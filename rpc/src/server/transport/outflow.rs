//! A connection's way out: whether its reader makes progress, and an end to readers that make none.

use super::room::Place;
use crate::server::limits::shares::Shares;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, Sleep, sleep};
use tokio_util::sync::CancellationToken;

/// What is known of a connection's way out.
#[derive(Debug)]
pub(crate) struct Outflow {
    written: watch::Sender<u64>,
    progress: std::sync::Mutex<Progress>,
    evicted: CancellationToken,
    /// Held by the subscription whose turn it is to read and to tell: the others of the connection wait.
    pub(crate) turn: Arc<Mutex<()>>,
    /// Places for its subscriptions.
    pub(crate) places: Arc<Shares>,
}

/// Evidence that the peer reads. A write that succeeds at once is none: the kernel buffers it for a dead peer too.
#[derive(Debug)]
struct Progress {
    /// When a blocked write last went on, or a ping was last answered.
    at: Instant,
    /// The number of the newest ping sent.
    pinged: u64,
    /// The number of the newest ping answered.
    answered: u64,
}

impl Outflow {
    pub(crate) fn new(subscriptions: usize) -> Outflow {
        Outflow {
            written: watch::Sender::new(0),
            progress: Progress { at: Instant::now(), pinged: 0, answered: 0 }.into(),
            evicted: CancellationToken::new(),
            turn: Arc::default(),
            places: Shares::of_one(subscriptions),
        }
    }

    /// Takes note of what was written. Waking costs, and on most connections nobody waits for it.
    fn count(&self, bytes: usize) {
        self.written.send_if_modified(|total| {
            *total = total.saturating_add(bytes as u64);
            // Who comes after this look finds the total as it is now.
            self.written.receiver_count() > 0
        });
    }

    /// The bytes that the system has taken, and their changes.
    pub(crate) fn written(&self) -> watch::Receiver<u64> {
        self.written.subscribe()
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// When the peer was last seen to read; at first, when it connected.
    pub(crate) fn last_progress(&self) -> Instant {
        self.progress().at
    }

    /// The payload of the next ping: its number.
    pub(crate) fn next_ping(&self) -> [u8; 8] {
        let mut progress = self.progress();
        progress.pinged = progress.pinged.saturating_add(1);
        progress.pinged.to_be_bytes()
    }

    /// Counts a pong as progress if it answers a newer ping than any before. Unsolicited pongs prove no reading.
    pub(crate) fn note_pong(&self, payload: &[u8]) {
        let Ok(number) = payload.try_into().map(u64::from_be_bytes) else { return };
        let mut progress = self.progress();
        if progress.answered < number && number <= progress.pinged {
            (progress.answered, progress.at) = (number, Instant::now());
        }
    }

    /// Ends the connection's subscriptions as lagged.
    pub(crate) fn evict(&self) {
        self.evicted.cancel();
    }

    /// Returns after [`Outflow::evict`].
    pub(crate) async fn evicted(&self) {
        self.evicted.cancelled().await;
    }
}

/// Limits the unsent bytes that the kernel queues. By default it queues megabytes and reports room only once a third of them
/// has left, so a slow reader would look like one that has stopped.
#[cfg(target_os = "linux")]
fn limit_unsent(socket: &TcpStream) {
    const MAX_UNSENT_IN_KERNEL: u32 = 64 * 1024;
    if let Err(error) = socket2::SockRef::from(socket).set_tcp_notsent_lowat(MAX_UNSENT_IN_KERNEL) {
        tracing::debug!(%error, "TCP_NOTSENT_LOWAT could not be set");
    }
}

/// A socket that fails once its peer has taken nothing for some time, though something waited to be sent.
#[derive(Debug)]
pub(crate) struct Patient {
    socket: TcpStream,
    outflow: Arc<Outflow>,
    place: Arc<Place>,
    patience: Duration,
    overdue: Option<Pin<Box<Sleep>>>,
    /// Its peer has taken nothing for too long.
    is_cut: bool,
    /// Who waits for something to read: another task than the one that writes.
    reader: Option<Waker>,
}

impl Patient {
    /// A connection that may have so many subscriptions.
    pub(crate) fn new(
        socket: TcpStream,
        place: Arc<Place>,
        patience: Duration,
        subscriptions: usize,
    ) -> Patient {
        #[cfg(target_os = "linux")]
        limit_unsent(&socket);
        let outflow = Outflow::new(subscriptions);
        Patient {
            socket,
            outflow: Arc::new(outflow),
            place,
            patience,
            overdue: None,
            is_cut: false,
            reader: None,
        }
    }

    pub(crate) fn outflow(&self) -> Arc<Outflow> {
        Arc::clone(&self.outflow)
    }

    /// Counts what was written, or waits for as long as patience lasts.
    fn judge(&mut self, cx: &mut Context<'_>, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if let Poll::Ready(written) = written {
            if self.overdue.take().is_some() {
                self.outflow.progress().at = Instant::now();
                self.place.set_blocked(false);
            }
            if let Ok(bytes) = written {
                self.outflow.count(bytes);
            }
            return Poll::Ready(written);
        }
        self.place.set_blocked(true);
        let patience = self.patience;
        let overdue = self.overdue.get_or_insert_with(|| Box::pin(sleep(patience)));
        loop {
            ready!(overdue.as_mut().poll(cx));
            // Pongs show a reader at work while its receive window stays shut.
            let Some(left) = patience.checked_sub(self.outflow.last_progress().elapsed()) else { break };
            overdue.set(sleep(left));
        }
        self.is_cut = true;
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        Poll::Ready(Err(takes_nothing()))
    }
}

fn takes_nothing() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "the client is not reading")
}

impl AsyncRead for Patient {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_cut {
            return Poll::Ready(Err(takes_nothing()));
        }
        let read = Pin::new(&mut self.socket).poll_read(cx, buffer);
        if read.is_ready() {
            self.place.set_busy();
        }
        self.reader = read.is_pending().then(|| cx.waker().clone());
        read
    }
}

impl AsyncWrite for Patient {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(cx, bytes);
        self.judge(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffers: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(cx, buffers);
        self.judge(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
