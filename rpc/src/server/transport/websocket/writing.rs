//! The writing half of a WebSocket connection.
//!
//! `soketto` writes the frames, straight from each large payload. `tungstenite` would copy them into a buffer that never
//! shrinks, so every idle connection could hold `rpc.max_response_bytes` outside `rpc.max_pending_bytes`.

use crate::server::jsonrpc::answer::Answer;
use crate::server::transport::outflow::Outflow;
use serde_json::value::RawValue;
use soketto::connection::{Builder, Error, Mode, Sender};
use soketto::data::ByteSlice125;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncWrite, BufWriter, Empty, Join};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tokio_util::compat::{Compat, TokioAsyncWriteCompatExt as _};

/// A message up to this size shares one write with its header and ping. It is the size of a TLS record.
const WRITE_BUFFER: usize = 16 * 1024;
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
    sender: Sender<Compat<Join<Empty, BufWriter<W>>>>,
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
        let output = tokio::io::join(tokio::io::empty(), BufWriter::with_capacity(WRITE_BUFFER, output));
        let (sender, _) = Builder::new(output.compat_write(), Mode::Server).finish();
        Writing { sender, replies, news, unsent, outflow, unpinged: 0 }
    }

    /// Sends replies, notifications and pings until there can be no more replies.
    ///
    /// # Errors
    /// If the connection is lost.
    pub(super) async fn run(mut self, ping_interval: Duration) -> Result<Self, Error> {
        let mut pings = interval_at(Instant::now() + ping_interval, ping_interval);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                reply = self.replies.recv() => match reply {
                    Some(Reply::Answer(answer)) => {
                        self.sender.send_text(answer.text()).await?;
                        self.unsent.remove(&answer);
                    }
                    Some(Reply::Pong(payload)) => self.sender.send_pong(control(&payload)?).await?,
                    None => return Ok(self),
                },
                Some(news) = self.news.recv() => self.notify(news.get()).await?,
                _ = pings.tick() => self.ping().await?,
            }
            self.sender.flush().await?;
        }
    }

    /// Sends notifications until every subscription has ended.
    ///
    /// # Errors
    /// If the connection is lost.
    pub(super) async fn send_remaining_news(mut self) -> Result<(), Error> {
        while let Some(news) = self.news.recv().await {
            self.sender.send_text(news.get()).await?;
            self.sender.flush().await?;
        }
        Ok(())
    }

    async fn notify(&mut self, news: &str) -> Result<(), Error> {
        self.sender.send_text(news).await?;
        self.unpinged = self.unpinged.saturating_add(news.len());
        if self.unpinged >= NEWS_BYTES_PER_PING {
            self.unpinged = 0;
            self.ping().await?;
        }
        Ok(())
    }

    async fn ping(&mut self) -> Result<(), Error> {
        let number = self.outflow.next_ping();
        self.sender.send_ping(control(&number)?).await
    }
}

fn control(payload: &[u8]) -> io::Result<ByteSlice125<'_>> {
    ByteSlice125::try_from(payload).map_err(io::Error::other)
}

#[cfg(test)]
mod tests;
