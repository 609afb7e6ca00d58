//! The writing half of a WebSocket connection.
//!
//! Payloads go to the socket from their own buffers. The library's writer would copy each one into a buffer that never shrinks,
//! so every idle connection could hold `rpc.max_response_bytes` outside `rpc.max_pending_bytes`.

use crate::server::answer::Answer;
use crate::server::outflow::Outflow;
use hyper::body::Buf as _;
use serde_json::value::RawValue;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Control, Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::frame::{Frame, FrameHeader};

/// Bytes of answers that may wait to be sent on one connection; no more calls are read meanwhile.
const MAX_UNSENT: usize = 1024 * 1024;
/// A ping follows this many bytes of notifications. Its pong shows that the client has read that far, which TCP reveals only
/// in steps of tens of kilobytes or more.
const NEWS_BYTES_PER_PING: usize = 1024;

/// A request from the reading half to the writing half.
pub(super) enum Reply {
    Answer(Answer),
    Pong(Vec<u8>),
}

/// Bytes of answers that wait to be sent.
#[derive(Default)]
pub(super) struct Unsent {
    bytes: AtomicUsize,
    sent: Notify,
}

impl Unsent {
    pub(super) fn add(&self, answer: &Answer) {
        self.bytes.fetch_add(answer.text().len(), Ordering::Relaxed);
    }

    fn remove(&self, answer: &Answer) {
        self.bytes.fetch_sub(answer.text().len(), Ordering::Relaxed);
        self.sent.notify_one();
    }

    pub(super) fn is_much(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) > MAX_UNSENT
    }

    /// Returns when an answer has left.
    pub(super) async fn shrunk(&self) {
        self.sent.notified().await;
    }
}

/// The half that writes.
pub(super) struct Writing<W> {
    output: W,
    replies: mpsc::Receiver<Reply>,
    news: mpsc::Receiver<Box<RawValue>>,
    unsent: Arc<Unsent>,
    outflow: Arc<Outflow>,
    /// Bytes of notifications since the last ping among them.
    unpinged: usize,
}

impl<W: AsyncWrite + Unpin> Writing<W> {
    pub(super) fn new(
        output: W,
        replies: mpsc::Receiver<Reply>,
        news: mpsc::Receiver<Box<RawValue>>,
        unsent: Arc<Unsent>,
        outflow: Arc<Outflow>,
    ) -> Writing<W> {
        Writing { output, replies, news, unsent, outflow, unpinged: 0 }
    }

    /// Sends replies, notifications and pings until there can be no more replies.
    ///
    /// # Errors
    /// If the connection is lost.
    pub(super) async fn run(mut self, ping_interval: Duration) -> io::Result<Self> {
        let mut pings = interval_at(Instant::now() + ping_interval, ping_interval);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                reply = self.replies.recv() => match reply {
                    Some(Reply::Answer(answer)) => {
                        self.send(OpCode::Data(Data::Text), answer.as_ref(), &[]).await?;
                        self.unsent.remove(&answer);
                    }
                    Some(Reply::Pong(payload)) => self.send(OpCode::Control(Control::Pong), &payload, &[]).await?,
                    None => return Ok(self),
                },
                Some(news) = self.news.recv() => self.notify(news.get().as_bytes()).await?,
                _ = pings.tick() => {
                    let ping = self.ping()?;
                    self.output.write_all(&ping).await?;
                }
            }
        }
    }

    /// Sends notifications until every subscription has ended.
    ///
    /// # Errors
    /// If the connection is lost.
    pub(super) async fn send_remaining_news(&mut self) -> io::Result<()> {
        while let Some(news) = self.news.recv().await {
            self.send(OpCode::Data(Data::Text), news.get().as_bytes(), &[]).await?;
        }
        Ok(())
    }

    /// Sends the close frame and ends the output.
    ///
    /// # Errors
    /// If the connection is lost.
    pub(super) async fn close(mut self, frame: Frame) -> io::Result<()> {
        self.output.write_all(&encode(frame)?).await?;
        self.output.shutdown().await
    }

    async fn notify(&mut self, news: &[u8]) -> io::Result<()> {
        self.unpinged = self.unpinged.saturating_add(news.len());
        let mut ping = Vec::new();
        if self.unpinged >= NEWS_BYTES_PER_PING {
            (ping, self.unpinged) = (self.ping()?, 0);
        }
        self.send(OpCode::Data(Data::Text), news, &ping).await
    }

    fn ping(&self) -> io::Result<Vec<u8>> {
        encode(Frame::ping(self.outflow.next_ping().to_vec()))
    }

    /// Writes one frame and the encoded frames of `trailer`, in one system call if the socket has room.
    async fn send(&mut self, opcode: OpCode, payload: &[u8], trailer: &[u8]) -> io::Result<()> {
        let mut head = Vec::new();
        let header = FrameHeader { opcode, ..FrameHeader::default() };
        header.format(payload.len() as u64, &mut head).map_err(io::Error::other)?;
        self.output.write_all_buf(&mut head.as_slice().chain(payload).chain(trailer)).await
    }
}

fn encode(frame: Frame) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    frame.format(&mut bytes).map_err(io::Error::other)?;
    Ok(bytes)
}
