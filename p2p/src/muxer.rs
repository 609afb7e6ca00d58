//! Sets up the yamux stream multiplexer with a limit on each connection's total receive window. libp2p's own yamux
//! adapter does not expose that setting, and lets the total grow to 1 GiB. The limit does not change the wire protocol,
//! because each side chooses its own receive windows.

use futures::{AsyncRead, AsyncWrite};
use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent};
use libp2p::core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::{Ready, ready};
use std::pin::Pin;
use std::task::{Context, Poll};
use yamux::{Connection, ConnectionError, Mode, Stream};

/// The initial receive window of a stream, fixed by the yamux specification.
const STREAM_WINDOW_BYTES: usize = yamux::DEFAULT_CREDIT as usize;
/// How much the windows of a connection's streams may grow in total. One stream can then carry about 40 MB/s at a
/// round-trip time of 100 ms.
const WINDOW_GROWTH_BYTES: usize = 8 << 20;

/// The libp2p connection upgrade that sets up yamux.
#[derive(Clone, Debug)]
pub(crate) struct Yamux(yamux::Config);

impl Yamux {
    /// Allows `streams` streams on a connection. The connection buffers at most `streams` * 256 KiB +
    /// [`WINDOW_GROWTH_BYTES`].
    pub(crate) fn new(streams: usize) -> Yamux {
        let window = streams.saturating_mul(STREAM_WINDOW_BYTES).saturating_add(WINDOW_GROWTH_BYTES);
        let mut config = yamux::Config::default();
        // Both setters assert that the connection's window covers all streams, so remove the window limit while
        // changing the stream count.
        config.set_max_connection_receive_window(None);
        config.set_max_num_streams(streams);
        config.set_max_connection_receive_window(Some(window));
        Yamux(config)
    }

    fn muxer<C: AsyncRead + AsyncWrite + Unpin>(self, socket: C, mode: Mode) -> Muxer<C> {
        Muxer { connection: Connection::new(socket, self.0, mode), inbound: VecDeque::new() }
    }
}

impl UpgradeInfo for Yamux {
    type Info = &'static str;
    type InfoIter = [&'static str; 1];

    fn protocol_info(&self) -> Self::InfoIter {
        ["/yamux/1.0.0"]
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> InboundConnectionUpgrade<C> for Yamux {
    type Output = Muxer<C>;
    type Error = Infallible;
    type Future = Ready<Result<Muxer<C>, Infallible>>;

    fn upgrade_inbound(self, socket: C, _: Self::Info) -> Self::Future {
        ready(Ok(self.muxer(socket, Mode::Server)))
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> OutboundConnectionUpgrade<C> for Yamux {
    type Output = Muxer<C>;
    type Error = Infallible;
    type Future = Ready<Result<Muxer<C>, Infallible>>;

    fn upgrade_outbound(self, socket: C, _: Self::Info) -> Self::Future {
        ready(Ok(self.muxer(socket, Mode::Client)))
    }
}

/// One multiplexed connection.
pub(crate) struct Muxer<C> {
    connection: Connection<C>,
    /// Streams that the peer opened and libp2p has not taken yet. They count towards the stream limit.
    inbound: VecDeque<Stream>,
}

impl<C: AsyncRead + AsyncWrite + Unpin> Muxer<C> {
    /// Drives all I/O of the connection until the peer opens a stream.
    fn poll_connection(&mut self, cx: &mut Context<'_>) -> Poll<Result<Stream, ConnectionError>> {
        self.connection.poll_next_inbound(cx).map(|next| next.unwrap_or(Err(ConnectionError::Closed)))
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> StreamMuxer for Muxer<C> {
    type Substream = Stream;
    type Error = ConnectionError;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<Stream, ConnectionError>> {
        match self.inbound.pop_front() {
            Some(stream) => Poll::Ready(Ok(stream)),
            None => self.poll_connection(cx),
        }
    }

    fn poll_outbound(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Stream, ConnectionError>> {
        self.connection.poll_new_outbound(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        self.connection.poll_close(cx)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<StreamMuxerEvent, ConnectionError>> {
        if let Poll::Ready(stream) = self.poll_connection(cx) {
            self.inbound.push_back(stream?);
            // Only `poll_inbound` delivers the queued stream. libp2p calls it from this same task, so wake the task.
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests;
