//! Whether a request has left this process. The HTTP client asks for a body only once it is connected, so a request
//! whose body was never read cannot have reached a node, whatever the failure.

use hyper::body::{Body, Bytes, Frame, SizeHint};
use jsonrpsee::core::BoxError;
use jsonrpsee_http_client::HttpBody;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

tokio::task_local! {
    /// jsonrpsee has no way to pass a value from a call to its middleware.
    static TRACKED: Delivery;
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Unsent,
    Sent,
    Withdrawn,
}

/// The progress of one request.
#[derive(Clone, Default)]
pub(super) struct Delivery(Arc<Mutex<State>>);

impl Delivery {
    /// Follows the HTTP request that `call` makes.
    pub(super) fn track<F: Future>(&self, call: F) -> impl Future<Output = F::Output> + use<F> {
        TRACKED.scope(self.clone(), call)
    }

    /// The delivery of the request that is being made, if it is tracked.
    pub(super) fn current() -> Option<Delivery> {
        TRACKED.try_with(Delivery::clone).ok()
    }

    pub(super) fn watch(&self, body: HttpBody) -> HttpBody {
        HttpBody::new(TrackedBody { body, delivery: self.clone() })
    }

    /// Records that a server turned the request away before any node had read it.
    pub(super) fn turned_away(&self) {
        *self.state() = State::Unsent;
    }

    /// Keeps the request from leaving later, and returns whether it may have reached a node.
    pub(super) fn close(self) -> bool {
        std::mem::replace(&mut *self.state(), State::Withdrawn) == State::Sent
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct TrackedBody {
    body: HttpBody,
    delivery: Delivery,
}

impl Body for TrackedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        match &mut *self.delivery.state() {
            State::Withdrawn => return Poll::Ready(Some(Err("the request was withdrawn".into()))),
            state => *state = State::Sent,
        }
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
