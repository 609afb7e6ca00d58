//! The reading half of a WebSocket connection: decodes messages, starts calls, and detects dead clients.

use super::ending::Ending;
use super::writing::{Reply, Unsent};
use crate::server::jsonrpc::answer::Answer;
use crate::server::jsonrpc::dispatch::Caller;
use crate::server::jsonrpc::fault::Fault;
use crate::server::transport::outflow::Outflow;
use futures::{FutureExt as _, Stream, StreamExt as _};
use hyper::body::Bytes;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncRead;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

/// Calls of one connection that may be under way; no more are read meanwhile.
const MAX_CALLS: usize = 256;
/// How long calls under way may take to end when the server stops.
const STOP_TIME: Duration = Duration::from_secs(2);
/// Messages above their limit by no more bytes are read to the end, and answered with the error; beyond, the connection is closed after
/// it.
const READ_BEYOND: usize = 64 * 1024;
/// Bytes that one read takes from the socket.
const READ_BUFFER: usize = 8 * 1024;

/// The half that reads.
pub(super) struct Reading {
    caller: Arc<Caller>,
    replies: mpsc::Sender<Reply>,
    unsent: Arc<Unsent>,
    outflow: Arc<Outflow>,
    /// How long the client may show no sign of life.
    silence: Duration,
    /// The most bytes of a message.
    limit: usize,
    calls: JoinSet<()>,
}

impl Reading {
    pub(super) fn new(
        caller: Caller,
        replies: mpsc::Sender<Reply>,
        unsent: Arc<Unsent>,
        outflow: Arc<Outflow>,
        silence: Duration,
    ) -> Reading {
        let limit = caller.service.config.max_body_bytes as usize;
        Reading { caller: Arc::new(caller), replies, unsent, outflow, silence, limit, calls: JoinSet::new() }
    }

    /// Reads and answers until either side ends. Calls of a client that is gone are given up; on `stopped` they are
    /// answered first.
    ///
    /// # Errors
    /// If the connection is lost.
    pub(super) async fn run(
        mut self,
        input: impl AsyncRead + Unpin,
        stopped: impl Future<Output = ()>,
    ) -> io::Result<Ending> {
        let most = Some(self.limit.saturating_add(READ_BEYOND));
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER)
            .max_frame_size(most)
            .max_message_size(most);
        // The library only decodes. Its automatic replies are discarded, because the other half owns the output.
        let decoded = tokio::io::join(input, tokio::io::sink());
        let mut messages = WebSocketStream::from_raw_socket(decoded, Role::Server, Some(config)).await;
        tokio::pin!(stopped);
        loop {
            while self.calls.try_join_next().is_some() {}
            let is_full = self.calls.len() >= MAX_CALLS || self.unsent.is_much();
            let read = tokio::select! {
                () = &mut stopped => {
                    let ended = async { while self.calls.join_next().await.is_some() {} };
                    timeout(STOP_TIME, ended).await.unwrap_or_default();
                    return Ok(Ending::Stopping);
                }
                Some(_) = self.calls.join_next(), if is_full => continue,
                () = self.unsent.shrunk(), if is_full => continue,
                read = next_unless_silent(&mut messages, &self.outflow, self.silence), if !is_full => read,
            };
            match read {
                None => return Ok(Ending::Silent),
                Some(Ok(Message::Close(frame))) => return Ok(Ending::ClosedByClient(frame)),
                Some(Ok(Message::Ping(payload))) => self.reply(Reply::Pong(payload.to_vec())).await,
                Some(Ok(Message::Pong(payload))) => self.outflow.note_pong(&payload),
                Some(Ok(message)) if message.len() > self.limit => self.too_large().await,
                Some(Ok(message)) => self.answer(message.into_data()).await,
                Some(Err(error)) => {
                    let ending = Ending::of(error)?;
                    if matches!(ending, Ending::TooLarge) {
                        self.too_large().await;
                    }
                    return Ok(ending);
                }
            }
        }
    }

    /// Most answers are there at once; the others become tasks.
    async fn answer(&mut self, message: Bytes) {
        let (caller, replies, unsent) =
            (Arc::clone(&self.caller), self.replies.clone(), Arc::clone(&self.unsent));
        // Copied, so that a call that waits does not pin a whole read buffer.
        let message = message.to_vec();
        let mut answered = Box::pin(async move {
            let Some(answer) = caller.answer(&message).await else { return };
            drop(message);
            unsent.add(&answer);
            replies.send(Reply::Answer(answer)).await.unwrap_or_default();
        });
        if (&mut answered).now_or_never().is_none() {
            self.calls.spawn(answered);
        }
    }

    async fn too_large(&self) {
        let fault = Fault::RequestTooLarge { limit: self.limit };
        let answer = Answer::error(self.caller.charge(fault, self.limit));
        self.unsent.add(&answer);
        self.reply(Reply::Answer(answer)).await;
    }

    /// Waits for room in the queue, which is the backpressure on a flood of pings.
    async fn reply(&self, reply: Reply) {
        self.replies.send(reply).await.unwrap_or_default();
    }
}

/// The next message; none if the client has sent none and has drained no backlog for `silence`. Draining counts, because a
/// ping may wait behind a large message.
async fn next_unless_silent(
    messages: &mut (impl Stream<Item = Result<Message, Error>> + Unpin),
    outflow: &Outflow,
    silence: Duration,
) -> Option<Result<Message, Error>> {
    let mut left = silence;
    loop {
        if let Ok(read) = timeout(left, messages.next()).await {
            return Some(read.unwrap_or_else(|| Err(Error::Io(io::ErrorKind::UnexpectedEof.into()))));
        }
        left = silence.checked_sub(Instant::now() - outflow.last_progress())?;
    }
}
