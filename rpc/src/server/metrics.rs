//! The Prometheus endpoint, and the RPC server's own metrics.

use super::http::HttpAnswer;
use super::listen::bind;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use std::convert::Infallible;
use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

/// The most connections at a time; others wait to be accepted.
const MAX_CONNECTIONS: usize = 16;
/// How long one may last: it gets one answer.
const MAX_TIME: Duration = Duration::from_secs(10);
/// How long to wait after the system refused a connection (out of file descriptors, say).
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Answers every request at `address` with what `figures` writes, until the runtime ends. Returns where it listens.
///
/// # Errors
/// If the address can't be listened on.
pub async fn start_metrics<F>(address: SocketAddr, figures: F) -> io::Result<SocketAddr>
where
    F: Fn() -> String + Clone + Send + 'static,
{
    let listener = bind(address)?;
    let address = listener.local_addr()?;
    tokio::spawn(accept(listener, figures));
    Ok(address)
}

async fn accept<F: Fn() -> String + Clone + Send + 'static>(listener: TcpListener, figures: F) {
    let room = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    while let Ok(place) = Arc::clone(&room).acquire_owned().await {
        let socket = match listener.accept().await {
            Ok((socket, _)) => socket,
            Err(error) => {
                tracing::warn!(%error, "a metrics connection could not be accepted");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let figures = figures.clone();
        let answer = service_fn(move |_: Request<Incoming>| ready(Ok::<_, Infallible>(page(figures()))));
        let connection =
            http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(socket), answer);
        tokio::spawn(async move {
            if !matches!(timeout(MAX_TIME, connection).await, Ok(Ok(()))) {
                tracing::debug!("a metrics connection ended early");
            }
            drop(place);
        });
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
