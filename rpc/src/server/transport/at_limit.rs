//! What clients and operators are told at a connection limit: the refusal, a metric and a log line.

use super::http::{HttpAnswer, answered};
use crate::error::{ErrorView, RpcError};
use crate::server::jsonrpc::answer::Answer;
use crate::server::limits::source::Source;
use http_body_util::BodyExt as _;
use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::header::RETRY_AFTER;
use jsonrpsee::core::BoxError;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const RETRY_AFTER_SECONDS: u64 = 1;
/// How long the body of a refused request may take to arrive.
const DRAIN_TIME: Duration = Duration::from_secs(2);
/// The least time between log lines about one action of one listener.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Copy)]
pub(crate) enum Listener {
    Rpc,
    Metrics,
    Admin,
}

#[derive(Clone, Copy)]
pub(crate) enum Action {
    ClosedIdle,
    Refused,
    Dropped,
}

impl Listener {
    /// Counts what was done to a connection of `source`, and logs it at a limited rate.
    pub(crate) fn record(self, action: Action, source: Source) {
        static LOGGED: Mutex<BTreeMap<(&str, &str), Instant>> = Mutex::new(BTreeMap::new());
        let (listener, limit) = match self {
            Listener::Rpc => ("rpc", "rpc.max_connections, or an address's share of it"),
            Listener::Metrics => ("metrics", "the metrics port's connection limit"),
            Listener::Admin => ("admin", "the admin socket's connection limit"),
        };
        let (action, done) = match action {
            Action::ClosedIdle => ("closed_idle", "closed an idle connection"),
            Action::Refused => ("refused", "refused a request"),
            Action::Dropped => ("dropped", "closed a connection without a response"),
        };
        metrics::counter!("witan_connection_limit_total", "listener" => listener, "action" => action)
            .increment(1);
        let mut logged = LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.get(&(listener, action)).is_none_or(|last| last.elapsed() >= LOG_INTERVAL) {
            logged.insert((listener, action), Instant::now());
            tracing::warn!(address = %source.address(), "reached {limit}: {done} (logged at most once a minute)");
        }
    }
}

/// Refuses a request as `RATE_LIMITED`, which released clients know to have no effect.
pub(crate) async fn refusal(message: &str, mut body: Incoming) -> Result<HttpAnswer, BoxError> {
    // Closing a socket with unread input resets the connection, which may discard the response.
    let drain = async { while let Some(Ok(_)) = body.frame().await {} };
    tokio::time::timeout(DRAIN_TIME, drain).await.unwrap_or_default();
    let mut error = ErrorView::from(RpcError::RateLimited { retry_after_ms: RETRY_AFTER_SECONDS * 1000 });
    error.message = message.into();
    if let Some(hint) = error.data.get_mut("hint") {
        *hint = "retry after retryAfterMs, and keep fewer connections open".into();
    }
    let mut response = answered(StatusCode::TOO_MANY_REQUESTS, Answer::error(error))?;
    response.headers_mut().insert(RETRY_AFTER, RETRY_AFTER_SECONDS.into());
    Ok(response)
}
