//! A bounded set of connections that get one response each: those of the metrics port, and those above another limit.

use super::at_limit::{Action, Listener};
use super::http::HttpAnswer;
use crate::server::limits::source::Source;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use jsonrpsee::core::BoxError;
use std::cmp::Reverse;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::task::AbortOnDropHandle;

/// The most connections at a time. If all are local, there is room for a remote one as well.
const MAX_CONNECTIONS: usize = 32;
/// How long one may last.
const MAX_TIME: Duration = Duration::from_secs(10);
/// How long a local one is safe, so that all of a burst are answered. Remote ones must not hold up the listener.
const LOCAL_GRACE: Duration = Duration::from_millis(200);

pub(crate) struct OneShots {
    listener: Listener,
    /// The oldest first.
    open: Vec<Open>,
}

struct Open {
    source: Source,
    since: Instant,
    task: AbortOnDropHandle<()>,
}

impl OneShots {
    pub(crate) fn new(listener: Listener) -> OneShots {
        OneShots { listener, open: Vec::new() }
    }

    /// Runs a connection, if necessary in place of another, so that silent ones cannot keep a probe out.
    pub(crate) async fn spawn(
        &mut self,
        source: Source,
        connection: impl Future<Output = ()> + Send + 'static,
    ) {
        // Lets earlier connections answer the requests that have already arrived.
        tokio::task::yield_now().await;
        self.open.retain(|open| !open.task.is_finished());
        while let Some(Open { source, since, mut task }) = self.displace_for(source) {
            if source.is_local() && timeout_at(since + LOCAL_GRACE, &mut task).await.is_ok() {
                continue;
            }
            task.abort();
            // Its socket stays open until the task has ended.
            if task.await.is_err() {
                self.listener.record(Action::Dropped, source);
            }
        }
        let task = tokio::spawn(async { timeout(MAX_TIME, connection).await.unwrap_or_default() });
        self.open.push(Open { source, since: Instant::now(), task: AbortOnDropHandle::new(task) });
    }

    /// At the limit, removes the oldest connection of the source with the most, but never a local one for a remote one.
    fn displace_for(&mut self, source: Source) -> Option<Open> {
        if self.open.len() < MAX_CONNECTIONS {
            return None;
        }
        let held_by = |source| self.open.iter().filter(|open| open.source == source).count();
        let sources = self.open.iter().map(|open| open.source).enumerate();
        let candidates = sources.filter(|(_, other)| source.is_local() || !other.is_local());
        let (index, _) = candidates.min_by_key(|(_, other)| Reverse(held_by(*other)))?;
        Some(self.open.remove(index))
    }
}

/// Answers one request and closes the connection.
pub(crate) fn answer_once<F>(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send,
    answer: impl Fn(Request<Incoming>) -> F + Send,
) -> impl Future<Output = ()> + Send
where
    F: Future<Output = Result<HttpAnswer, BoxError>> + Send,
{
    let answer = service_fn(move |request| {
        let response = answer(request);
        async { response.await.map_err(std::io::Error::other) }
    });
    let connection = http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(socket), answer);
    async {
        if let Err(error) = connection.await {
            tracing::debug!(%error, "a connection ended before its response");
        }
    }
}

#[cfg(test)]
mod tests;
