//! Ends a WebSocket whose node has frozen. It counts bytes instead of messages, which a slow link may delay for long.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// How often the client pings, so that a working node always sends something.
pub(super) const PING_INTERVAL: Duration = Duration::from_secs(2);
/// The seconds without a byte after which the connection fails.
const MAX_SILENT_SECONDS: u32 = 6;
const TICK: Duration = Duration::from_secs(1);

/// The reading half of a connection.
pub(super) struct Watchdog<R> {
    reader: R,
    /// Set once the connection has a subscription. Calls have their own timeout.
    is_armed: Arc<AtomicBool>,
    ticks: Interval,
    silent_ticks: u32,
}

impl<R> Watchdog<R> {
    pub(super) fn new(reader: R, is_armed: Arc<AtomicBool>) -> Watchdog<R> {
        let mut ticks = interval_at(Instant::now() + TICK, TICK);
        // The time for which this process was suspended is not the node's silence.
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Watchdog { reader, is_armed, ticks, silent_ticks: 0 }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Watchdog<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Poll::Ready(read) = Pin::new(&mut self.reader).poll_read(context, buffer) {
            self.silent_ticks = 0;
            return Poll::Ready(read);
        }
        while self.ticks.poll_tick(context).is_ready() {
            self.silent_ticks = self.silent_ticks.saturating_add(1);
        }
        if self.silent_ticks > MAX_SILENT_SECONDS && self.is_armed.load(Ordering::Relaxed) {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the node is silent")));
        }
        Poll::Pending
    }
}
