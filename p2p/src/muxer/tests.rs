use super::*;
use libp2p::core::muxing::StreamMuxerExt as _;
use std::task::Waker;
use std::time::Duration;
use tokio::io::DuplexStream;
use tokio_util::compat::{Compat, TokioAsyncReadCompatExt as _};

/// The two ends of an in-memory connection, which the test polls directly. The sender uses yamux's default settings,
/// and the receiver uses this crate's limits.
struct Pair {
    sender: Connection<Compat<DuplexStream>>,
    receiver: Muxer<Compat<DuplexStream>>,
}

fn context() -> Context<'static> {
    Context::from_waker(Waker::noop())
}

fn now<T>(poll: Poll<Result<T, ConnectionError>>) -> T {
    let Poll::Ready(result) = poll else { panic!("not ready") };
    result.unwrap()
}

impl Pair {
    fn new(streams: usize) -> Pair {
        let (near, far) = tokio::io::duplex(1 << 20);
        let sender = Connection::new(near.compat(), yamux::Config::default(), Mode::Client);
        let mut receiver = Yamux::new(streams).muxer(far.compat(), Mode::Server);
        // Yamux grows its receive windows faster when the round trip is long. Delay the answer to the receiver's first
        // ping, so that the windows grow at the maximum rate.
        assert!(receiver.poll_unpin(&mut context()).is_pending());
        std::thread::sleep(Duration::from_millis(300));
        Pair { sender, receiver }
    }

    fn exchange(&mut self) {
        for _ in 0..4 {
            assert!(self.sender.poll_next_inbound(&mut context()).is_pending());
            assert!(self.receiver.poll_unpin(&mut context()).is_pending());
        }
    }

    /// Writes until the receive window is exhausted, and returns the number of bytes written.
    fn fill(&mut self, stream: &mut Stream) -> usize {
        let mut written = 0;
        loop {
            self.exchange();
            match Pin::new(&mut *stream).poll_write(&mut context(), &[0; 16 << 10]) {
                Poll::Ready(bytes) => written += bytes.unwrap(),
                Poll::Pending => return written,
            }
        }
    }
}

fn drain(stream: &mut Stream) {
    let mut buffer = vec![0; 1 << 20];
    while let Poll::Ready(read) = Pin::new(&mut *stream).poll_read(&mut context(), &mut buffer) {
        assert_ne!(read.unwrap(), 0);
    }
}

#[test]
fn unread_bytes_of_a_connection_are_bounded_however_fast_its_streams_were_read() {
    const STREAMS: usize = 3;
    let mut pair = Pair::new(STREAMS);
    let (mut unread, mut open) = (0, Vec::new());
    for _ in 0..STREAMS {
        let mut outbound = now(pair.sender.poll_new_outbound(&mut context()));
        let mut window = pair.fill(&mut outbound);
        assert_eq!(window, STREAM_WINDOW_BYTES);
        let mut inbound = now(pair.receiver.poll_inbound_unpin(&mut context()));
        for _ in 0..7 {
            drain(&mut inbound);
            window = pair.fill(&mut outbound);
            assert!(window > 0, "a stream that is read is never starved");
        }
        unread += window;
        assert!(unread <= STREAMS * STREAM_WINDOW_BYTES + WINDOW_GROWTH_BYTES, "{unread} bytes are buffered");
        open.push((outbound, inbound));
    }
}

#[test]
fn a_peer_that_opens_too_many_streams_loses_the_connection() {
    let mut pair = Pair::new(1);
    let mut first = now(pair.sender.poll_new_outbound(&mut context()));
    pair.fill(&mut first);
    let mut second = now(pair.sender.poll_new_outbound(&mut context()));
    assert!(Pin::new(&mut second).poll_write(&mut context(), &[0]).is_ready());
    let is_closed = |_| {
        drop(pair.sender.poll_next_inbound(&mut context()));
        matches!(pair.receiver.poll_unpin(&mut context()), Poll::Ready(Err(_)))
    };
    assert!((0..8).any(is_closed));
}
