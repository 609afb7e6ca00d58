//! Limits the tokens of each response before jsonrpsee sees it, which would parse an invalid `id` or message into a tree.

use super::MAX_BYTES;
use super::delivery::Delivery;
use futures::future::BoxFuture;
use hyper::body::Incoming;
use hyper::http::response::Parts;
use jsonrpsee::core::client::{Error as TransportError, ReceivedMessage, TransportReceiverT};
use jsonrpsee::core::http_helpers::{HttpError as BodyError, read_body};
use jsonrpsee_http_client::transport::Error as HttpError;
use jsonrpsee_http_client::{HttpBackend, HttpBody, HttpRequest, HttpResponse};
use std::io;
use std::task::{Context, Poll};
use tower::Service;
use witan_input::json::{MAX_TOKENS, check_tokens};

/// The most bytes that are read of a refusal.
const MAX_REFUSAL_BYTES: u32 = 1024;

/// The reason why a response was not parsed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Refused(String);

impl Refused {
    /// Finds the refusal that caused a transport error, if any.
    pub(super) fn behind(error: &TransportError) -> Option<&Refused> {
        match error {
            TransportError::RestartNeeded(cause) => Refused::behind(cause),
            TransportError::Transport(cause) => match cause.downcast_ref() {
                Some(HttpError::Http(BodyError::Stream(cause))) => cause.downcast_ref(),
                _ => cause.downcast_ref::<io::Error>()?.get_ref()?.downcast_ref(),
            },
            _ => None,
        }
    }
}

fn check(response: &[u8]) -> Result<(), Refused> {
    let text = str::from_utf8(response).map_err(|error| Refused(error.to_string()))?;
    check_tokens(text, MAX_TOKENS).map_err(|flaw| Refused(flaw.message))
}

/// Checks whether a response shows that no node has read the request.
async fn is_turned_away(head: &Parts, body: Incoming) -> bool {
    match head.status.as_u16() {
        300..400 | 404 | 405 | 413 => true,
        // A node checks the host name first. A proxy's 403 may come after forwarding the request.
        403 => read_body(&head.headers, body, MAX_REFUSAL_BYTES)
            .await
            .is_ok_and(|(text, _)| String::from_utf8_lossy(&text).contains("rpc.hosts")),
        _ => false,
    }
}

/// An HTTP backend or a WebSocket receiver whose responses are checked.
#[derive(Clone, Debug)]
pub(super) struct Bounded<T>(pub(super) T);

impl Service<HttpRequest> for Bounded<HttpBackend> {
    type Response = HttpResponse;
    type Error = HttpError;
    type Future = BoxFuture<'static, Result<HttpResponse, HttpError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), HttpError>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: HttpRequest) -> Self::Future {
        let delivery = Delivery::current();
        let response = self.0.call(match &delivery {
            Some(delivery) => request.map(|body| delivery.watch(body)),
            None => request,
        });
        Box::pin(async move {
            let (head, body) = response.await?.into_parts();
            if !head.status.is_success() {
                if let Some(delivery) = delivery
                    && is_turned_away(&head, body).await
                {
                    delivery.turned_away();
                }
                return Ok(HttpResponse::from_parts(head, HttpBody::empty()));
            }
            let (bytes, _) = read_body(&head.headers, body, MAX_BYTES).await?;
            check(&bytes).map_err(|refused| BodyError::Stream(refused.into()))?;
            Ok(HttpResponse::from_parts(head, bytes.into()))
        })
    }
}

impl<R: TransportReceiverT + Send> TransportReceiverT for Bounded<R> {
    type Error = io::Error;

    async fn receive(&mut self) -> io::Result<ReceivedMessage> {
        let message = self.0.receive().await.map_err(io::Error::other)?;
        let checked = match &message {
            ReceivedMessage::Text(text) => check(text.as_bytes()),
            ReceivedMessage::Bytes(bytes) => check(bytes),
            ReceivedMessage::Pong => Ok(()),
        };
        checked.map(|()| message).map_err(io::Error::other)
    }
}
