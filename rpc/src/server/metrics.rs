//! The metrics port, and the RPC server's own metrics.

use super::limits::source::Source;
use super::transport::at_limit::Listener;
use super::transport::http::{HttpAnswer, refuse};
use super::transport::listen::bind;
use super::transport::one_shot::{OneShots, answer_once};
use super::transport::probes::Probe;
use crate::view::Health;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{Request, Response, StatusCode};
use jsonrpsee::core::BoxError;
use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::time::sleep;

/// How long to wait after the system refused a connection (out of file descriptors, say).
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Answers every request at `address` with what `figures` writes, until the runtime ends. Returns where it listens.
///
/// # Errors
/// If the address can't be listened on.
#[deprecated(note = "use `start_metrics_with_probes`")]
pub async fn start_metrics<F>(address: SocketAddr, figures: F) -> io::Result<SocketAddr>
where
    F: Fn() -> String + Clone + Send + 'static,
{
    listen(address, move |_: &str| Ok(page(figures())))
}

/// Serves the text of `figures` at `address` until the runtime ends, and returns the bound address. It answers `/livez`,
/// `/readyz` and `/readyz/voting` from `health`, outside the connection limit of RPC clients. All three fail while `health`
/// returns `None`.
///
/// # Errors
/// If the address can't be listened on.
pub async fn start_metrics_with_probes<F, H>(
    address: SocketAddr,
    figures: F,
    health: H,
) -> io::Result<SocketAddr>
where
    F: Fn() -> String + Clone + Send + 'static,
    H: Fn() -> Option<Health> + Clone + Send + 'static,
{
    listen(address, move |path: &str| {
        let Some(probe) = Probe::at(path) else { return Ok(page(figures())) };
        let Some(health) = health() else {
            return refuse(StatusCode::SERVICE_UNAVAILABLE, "the node is starting or stopping");
        };
        probe.answer(health)
    })
}

fn listen<R>(address: SocketAddr, route: R) -> io::Result<SocketAddr>
where
    R: Fn(&str) -> Result<HttpAnswer, BoxError> + Clone + Send + 'static,
{
    let listener = bind(address)?;
    let address = listener.local_addr()?;
    tokio::spawn(accept(listener, route));
    Ok(address)
}

async fn accept<R>(listener: TcpListener, route: R)
where
    R: Fn(&str) -> Result<HttpAnswer, BoxError> + Clone + Send + 'static,
{
    let mut open = OneShots::new(Listener::Metrics);
    loop {
        let (socket, remote) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "a metrics connection could not be accepted");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let route = route.clone();
        let answer = move |request: Request<Incoming>| ready(route(request.uri().path()));
        open.spawn(Source::of(remote.ip()), answer_once(socket, answer)).await;
    }
}

/// Records a call. The label comes from the table of methods, so clients cannot create series.
pub(super) fn record_call(method: &'static str, elapsed: Duration, is_error: bool) {
    metrics::histogram!("witan_rpc_duration_seconds", "method" => method).record(elapsed);
    if is_error {
        metrics::counter!("witan_rpc_errors_total", "method" => method).increment(1);
    }
}

fn page(figures: String) -> HttpAnswer {
    let mut answer = Response::new(Full::from(figures));
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; version=0.0.4"));
    answer
}
