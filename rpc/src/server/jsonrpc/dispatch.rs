//! From messages to methods and back, the same for every transport.

use super::answer::{Answer, Answers, Draft, NO_ID, error_under};
use super::fault::Fault;
use super::request::{self, Call, CallId, Message, Request};
use crate::error::{ErrorView, RpcError};
use crate::method::Arguments;
use crate::server::access::tokens::Session;
use crate::server::handlers::{Origin, Service};
use crate::server::limits::shares::{Full, Share};
use crate::server::limits::source::Source;
use crate::server::limits::{Limits, busy};
use crate::server::metrics::record_call;
use crate::server::subscriptions::started_by;
use crate::server::transport::outflow::Outflow;
use crate::subscription::ENDED;
use jsonrpsee::core::server::SubscriptionMethod;
use jsonrpsee::server::{
    BoundedSubscriptions, ConnectionId, MethodCallback, MethodResponse, MethodSink, RandomStringIdProvider,
    SubscriptionState,
};
use jsonrpsee::types::{Id, Params};
use jsonrpsee::{Extensions, Methods};
use serde_json::json;
use std::sync::Arc;
use std::time::Instant;

/// Characters of a subscription's id.
const SUBSCRIPTION_ID_CHARS: usize = 16;
/// The most bytes of the id that asks for a subscription: its answer waits beside the news, which are few and small.
const MAX_SUBSCRIBER_ID: usize = 256;

/// Whoever calls on one connection.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) service: Arc<Service>,
    pub(crate) subscriptions: Methods,
    pub(crate) limits: Arc<Limits>,
    pub(crate) source: Source,
    pub(crate) session: Session,
    pub(crate) connection: ConnectionId,
    /// Where subscriptions tell; none where they can't.
    pub(crate) told: Option<Told>,
}

/// Where the subscriptions of a connection tell, and how many it may have.
#[derive(Clone)]
pub(crate) struct Told {
    pub(crate) sink: MethodSink,
    /// How its reader takes what is sent.
    pub(crate) outflow: Arc<Outflow>,
    pub(crate) subscriptions: BoundedSubscriptions,
}

/// Who asked for a subscription.
#[derive(Clone)]
pub(crate) struct Asked {
    pub(crate) session: Session,
    pub(crate) source: Source,
    pub(crate) outflow: Arc<Outflow>,
}

/// Whether a call may start a subscription: not out of a batch.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Alone,
    InBatch,
}

impl Caller {
    /// What is answered to a message; none if nothing is, or a subscription answers itself.
    pub(crate) async fn answer(&self, message: &[u8]) -> Option<Answer> {
        let requests = match request::read(message, self.service.config.max_batch as usize) {
            Ok(requests) => requests,
            Err(fault) => return Some(Answer::error(self.charge(fault, message.len()))),
        };
        let mut share = match self.limits.bytes.take(self.source, message.len()) {
            Ok(share) => share,
            Err(full) => return refused(&requests, full),
        };
        let text = match requests {
            Message::Single(request) => {
                let id = request.id();
                let text = self.one(request, Place::Alone).await;
                text.map(|text| counted(text, id, &mut share))
            }
            Message::Batch(requests) => self.batch(requests, &mut share).await,
        };
        text.map(|text| Answer::new(text, Some(share)))
    }

    /// The error for what can't be done, unless that finds no token.
    pub(crate) fn charge(&self, fault: Fault, bytes: usize) -> ErrorView {
        match self.limits.charge(self.source, bytes) {
            Ok(()) => fault.into(),
            Err(limited) => limited.into(),
        }
    }

    async fn one(&self, request: Request<'_>, place: Place) -> Option<String> {
        match request {
            Request::Call(id, call) => self.call(call, Some(id), place).await,
            Request::Notification(call) => {
                self.call(call, None, place).await;
                None
            }
            Request::Invalid(id) => Some(error_under(id.json(), self.charge(Fault::NoRequest, 0))),
        }
    }

    /// One after another, each answered as long as the answers fit.
    async fn batch(&self, requests: Vec<Request<'_>>, share: &mut Share) -> Option<String> {
        let limit = self.service.config.max_response_bytes as usize;
        let mut answers = Answers::within(limit);
        for request in requests {
            let id = request.id();
            if let Some(answer) = self.one(request, Place::InBatch).await {
                answers.push(&counted(answers.fit(id.json(), answer), id, share));
            }
        }
        answers.end()
    }

    /// What a call is answered with; none if a subscription answers itself.
    async fn call(&self, call: Call<'_>, id: Option<CallId<'_>>, place: Place) -> Option<String> {
        let limit = self.service.config.max_response_bytes as usize;
        let draft = Draft::under(id.map_or(NO_ID, CallId::json), limit);
        let _under_way = match self.limits.admit(self.source, &call.method) {
            Ok(share) => share,
            Err(error) => {
                metrics::counter!("witan_rpc_rate_limited_total").increment(1);
                return Some(draft.error(error));
            }
        };
        let origin = match self.session.grant() {
            Ok(grant) => Origin { source: self.source, grant },
            Err(error) => return Some(draft.error(error)),
        };
        let params = call.params.map(|params| params.get());
        if let Some((name, answer)) = self.service.methods.get_key_value(&*call.method) {
            let (started, is_error) = (Instant::now(), draft.error_test());
            let text = answer(&self.service, origin, params, draft).await;
            record_call(name, started.elapsed(), is_error(&text));
            return Some(text);
        }
        let Some((name, method)) = self.subscriptions.method_with_name(&call.method) else {
            return Some(draft.error(Fault::unknown_method(&call.method)));
        };
        let Some(told) = &self.told else {
            return Some(draft.error(RpcError::WebSocketOnly { method: started_by(name).into() }));
        };
        match method {
            MethodCallback::Unsubscription(end) => Some(draft.end(by_position(params).map(|params| {
                let params = Params::new(Some(&params));
                has_ended(&end(Id::Null, params, self.connection, usize::MAX, Extensions::new()))
            }))),
            MethodCallback::Subscription(start) => match id.filter(|_| place == Place::Alone).and_then(plain)
            {
                Some(id) => self.subscribe(start, id, Params::new(params), told, draft).await,
                None => Some(draft.error(Fault::SubscriptionElsewhere { method: name.into() })),
            },
            MethodCallback::Sync(_) | MethodCallback::Async(_) => {
                Some(draft.error(RpcError::internal("a plain method is registered as a subscription")))
            }
        }
    }

    /// Starts a subscription, which answers itself.
    async fn subscribe(
        &self,
        start: &SubscriptionMethod<'static>,
        id: Id<'static>,
        params: Params<'_>,
        told: &Told,
        draft: Draft,
    ) -> Option<String> {
        let Some(permit) = told.subscriptions.acquire() else {
            let max = told.subscriptions.max() as usize;
            return Some(draft.error(RpcError::TooManySubscriptions { of: RpcError::CONNECTION, max }));
        };
        let mut extensions = Extensions::new();
        extensions.insert(Asked {
            session: self.session.clone(),
            source: self.source,
            outflow: Arc::clone(&told.outflow),
        });
        let state = SubscriptionState {
            conn_id: self.connection,
            id_provider: &RandomStringIdProvider::new(SUBSCRIPTION_ID_CHARS),
            subscription_permit: permit,
        };
        let response = start(id, params, told.sink.clone(), state, extensions).await;
        (!response.is_subscription()).then(|| String::from(Box::<str>::from(response.into_json())))
    }
}

/// An answer that has its share of memory, or the error that there is none: by now the call was done.
fn counted(text: String, id: CallId<'_>, share: &mut Share) -> String {
    match share.grow(text.len()) {
        Ok(()) => text,
        Err(_) => error_under(id.json(), Fault::ResponseDropped),
    }
}

/// The answer to requests for which there is no memory.
fn refused(requests: &Message<'_>, full: Full) -> Option<Answer> {
    let error = |request: &Request<'_>| match request {
        Request::Notification(_) => None,
        Request::Call(id, _) | Request::Invalid(id) => Some(error_under(id.json(), busy(full))),
    };
    let text = match requests {
        Message::Single(request) => error(request)?,
        Message::Batch(requests) => {
            let errors: Vec<String> = requests.iter().filter_map(error).collect();
            if errors.is_empty() {
                return None;
            }
            format!("[{}]", errors.join(","))
        }
    };
    Some(Answer::new(text, None))
}

/// The id as subscriptions carry it: null, text of few bytes, or a whole number below 2^64.
fn plain(id: CallId<'_>) -> Option<Id<'static>> {
    if id.json().len() > MAX_SUBSCRIBER_ID {
        return None;
    }
    let id: Option<Id<'_>> = serde_json::from_str(id.json()).ok();
    id.map(Id::into_owned)
}

/// The subscription that is to end, by position: its method takes it in no other way, and finds none where it is named.
fn by_position(params: Option<&str>) -> Result<String, RpcError> {
    let subscription: String = Arguments::split(params, &[ENDED])?.take(ENDED)?;
    Ok(json!([subscription]).to_string())
}

/// Whether there was a subscription to end.
fn has_ended(response: &MethodResponse) -> bool {
    #[derive(serde::Deserialize)]
    struct Ended {
        result: bool,
    }
    serde_json::from_str(response.as_ref()).is_ok_and(|ended: Ended| ended.result)
}
