//! WebSocket connections: the upgrade, the two halves that run side by side, and the close handshake.

mod ending;
mod reading;
mod writing;

use super::http::{Front, HttpAnswer, Requester, refuse};
use super::subprotocols;
use crate::server::jsonrpc::dispatch::{Caller, Told};
use ending::Ending;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::upgrade::Upgraded;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use jsonrpsee::core::BoxError;
use jsonrpsee::server::{BoundedSubscriptions, MethodSink};
use reading::Reading;
use soketto::handshake::http::Server as Handshake;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::AbortOnDropHandle;
use writing::{Unsent, Writing};

/// Replies, and apart from them notifications, that one connection may have waiting to be sent.
const QUEUE: usize = 64;
/// Lower bound of the silence that a connection is allowed, so that a ping has time for its round trip.
const MIN_SILENCE: Duration = Duration::from_secs(3);
/// Pings that are sent within the allowed silence.
const PINGS_PER_SILENCE: u32 = 3;
/// How long the last messages and the close handshake may take.
const CLOSE_TIME: Duration = Duration::from_secs(1);

/// Answers a request that wants to become a WebSocket connection, and starts that.
pub(super) fn upgrade(
    front: Arc<Front>,
    requester: Requester,
    request: Request<Incoming>,
) -> Result<HttpAnswer, BoxError> {
    match Handshake::new().receive_request(&request) {
        Err(error) => refuse(StatusCode::BAD_REQUEST, &format!("invalid WebSocket handshake: {error}")),
        Ok(mut response) => {
            subprotocols::select(request.headers(), response.headers_mut());
            tokio::spawn(async move {
                match hyper::upgrade::on(request).await {
                    Ok(upgraded) => {
                        if let Err(error) = serve(&front, &requester, upgraded).await {
                            tracing::debug!(%error, "a WebSocket connection ended without a close handshake");
                        }
                    }
                    Err(error) => tracing::debug!(%error, "a WebSocket upgrade failed"),
                }
            });
            Ok(response.map(|()| Full::default()))
        }
    }
}

async fn serve(front: &Front, requester: &Requester, upgraded: Upgraded) -> io::Result<()> {
    let config = &front.caller.service.config;
    let silence = config.following.cut.max(MIN_SILENCE);
    let (mut input, mut output) = tokio::io::split(TokioIo::new(upgraded));
    let (replies, queued_replies) = mpsc::channel(QUEUE);
    let (sink, queued_news) = mpsc::channel(QUEUE);
    // Counted by ourselves, with an error like all others: one that is being refused takes a place here too.
    let places = config.max_subscriptions.saturating_mul(2).saturating_add(1);
    let told = Told {
        sink: MethodSink::new(sink),
        outflow: Arc::clone(&front.outflow),
        subscriptions: BoundedSubscriptions::new(places),
    };
    let unsent = Arc::new(Unsent::default());
    let caller = Caller { told: Some(told), ..front.caller_of(requester) };
    let reading = Reading::new(caller, replies, Arc::clone(&unsent), Arc::clone(&front.outflow), silence);
    let writing = Writing::new(&mut output, queued_replies, queued_news, unsent, Arc::clone(&front.outflow));
    let mut writing = Box::pin(writing.run(silence / PINGS_PER_SILENCE));
    // One task for both halves: most answers leave in the same turn that read their call.
    let ending = tokio::select! {
        biased;
        () = requester.session.changed() => {
            if requester.session.grant().is_ok() { Ending::TokenChanged } else { Ending::TokenRevoked }
        }
        ending = reading.run(&mut input, front.stop.clone().shutdown()) => ending?,
        // The writer ends first only on an error.
        written = &mut writing => return written.map(drop).map_err(io::Error::other),
    };
    tracing::debug!(?ending, "a WebSocket connection is closing");
    let deadline = Instant::now() + CLOSE_TIME;
    let ends_subscriptions = matches!(ending, Ending::Silent | Ending::TokenRevoked);
    let last_messages = async move {
        let writing = writing.await?;
        if !ends_subscriptions {
            return Ok(());
        }
        front.outflow.evict();
        writing.send_remaining_news().await
    };
    // Closing a socket with unread input resets the connection, which may discard the close frame.
    let drain = AbortOnDropHandle::new(tokio::spawn(async move {
        tokio::io::copy(&mut input, &mut tokio::io::sink()).await
    }));
    timeout_at(deadline, last_messages).await?.map_err(io::Error::other)?;
    timeout_at(deadline, ending.close(&mut output)).await??;
    timeout_at(deadline, drain).await??.map(drop)
}
