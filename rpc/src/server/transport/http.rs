//! What comes before JSON-RPC: hosts, paths, body limits, health.

use super::at_limit::{self, Action, Listener};
use super::cors;
use super::headers;
use super::hosts;
use super::outflow::Outflow;
use super::probes::Probe;
use super::room::Place;
use super::subprotocols;
use super::trace_context;
use super::websocket;
use crate::error::{ErrorView, RpcError};
use crate::explorer::{self, Asset};
use crate::server::access::auth::Token;
use crate::server::access::tokens::Session;
use crate::server::jsonrpc::answer::Answer;
use crate::server::jsonrpc::dispatch::Caller;
use crate::server::jsonrpc::fault::Fault;
use crate::server::limits::proxies::Proxies;
use crate::server::limits::shares::{self, Share};
use crate::server::limits::source::Source;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::header::{
    ALLOW, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, HeaderMap, HeaderValue,
    REFERRER_POLICY, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Method, Request, Response, StatusCode};
use jsonrpsee::core::BoxError;
use jsonrpsee::server::{StopHandle, ws};
use serde::Serialize;
use serde_json::json;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// How long a body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// A body above its limit is read to its end up to this many times the limit, so that its sender is there to hear
/// the answer; beyond, the connection is cut.
const DRAIN_FACTOR: usize = 16;

/// The paths that need no token, besides the explorer's files.
const PUBLIC_PATHS: [&str; 4] = ["/livez", "/readyz", "/readyz/voting", "/openrpc.json"];

/// What is answered over HTTP.
pub(crate) type HttpAnswer = Response<Full<Bytes>>;

/// What the requests of one connection need.
pub(crate) struct Front {
    /// Who calls over HTTP.
    pub(crate) caller: Caller,
    /// The address at the other end of the socket.
    pub(crate) peer: IpAddr,
    pub(crate) proxies: Arc<Proxies>,
    /// How its reader takes what is sent.
    pub(crate) outflow: Arc<Outflow>,
    pub(crate) openrpc: Bytes,
    pub(crate) stop: StopHandle,
    /// One of the connections that there may be; a WebSocket holds it to its end.
    pub(crate) place: Arc<Place>,
    /// The server waits for it when it stops.
    pub(crate) _open: TaskTrackerToken,
}

/// The client of one request. A proxy sends the requests of different clients over one connection.
pub(crate) struct Requester {
    pub(crate) source: Source,
    pub(crate) session: Session,
    /// A forwarded client's charge for the proxy's connection.
    _connection: Option<Share>,
}

impl Front {
    /// Answers one request.
    pub(crate) async fn answer(self: Arc<Self>, request: Request<Incoming>) -> Result<HttpAnswer, BoxError> {
        let place = Arc::clone(&self.place);
        place.set_busy();
        let answer = self.check_and_serve(request).await?;
        if answer.status() != StatusCode::SWITCHING_PROTOCOLS {
            place.set_idle();
        }
        Ok(answer)
    }

    async fn check_and_serve(self: Arc<Self>, request: Request<Incoming>) -> Result<HttpAnswer, BoxError> {
        let reader = match hosts::check(request.headers(), request.uri(), &self.caller.service.config) {
            Ok(reader) => reader,
            Err(_) if hosts::is_exempt(&request) => None,
            Err(why) => return refuse(StatusCode::FORBIDDEN, why),
        };
        // Browsers ask without a token.
        let mut answer = if cors::is_preflight(&request) {
            cors::preflight(reader.is_some())?
        } else {
            self.serve(request).await?
        };
        if let Some(origin) = reader {
            cors::allow(&mut answer, origin);
        }
        Ok(answer)
    }

    /// Answers what may ask.
    async fn serve(self: Arc<Self>, request: Request<Incoming>) -> Result<HttpAnswer, BoxError> {
        let target = without_extra_slashes(request.uri().path());
        let path = target.trim_end_matches('/');
        if let Some(full) = self.place.refusal()
            && Probe::at(path).is_none()
        {
            return self.too_many_connections(full, request).await;
        }
        if let Some(asset) = explorer::asset(target) {
            return match *request.method() {
                Method::GET | Method::HEAD => page(asset, request.headers()),
                _ => not_allowed(path),
            };
        }
        let is_upgrade = request.method() == Method::GET && ws::is_upgrade_request(&request);
        let offered = || is_upgrade.then(|| subprotocols::token(request.headers())).flatten();
        let session = self.caller.session.with_token(Token::of_request(request.headers()).or_else(offered));
        if !PUBLIC_PATHS.contains(&path) && session.grant().is_err() {
            return unauthorized();
        }
        if let Some(probe) = Probe::at(path) {
            return match *request.method() {
                Method::GET | Method::HEAD => probe.answer(self.caller.service.health()),
                _ => not_allowed(path),
            };
        }
        match (request.method(), path) {
            (&Method::POST, "") => match self.requester(request.headers(), session) {
                Ok(requester) => self.call(&requester, request).await,
                Err(full) => self.too_many_connections(full, request).await,
            },
            (_, "" | "/ws") if is_upgrade => match self.requester(request.headers(), session) {
                Ok(requester) => websocket::upgrade(self, requester, request),
                Err(full) => self.too_many_connections(full, request).await,
            },
            (&Method::GET | &Method::HEAD, "/openrpc.json") => written(StatusCode::OK, self.openrpc.clone()),
            (_, "" | "/ws" | "/openrpc.json") => not_allowed(path),
            _ => refuse(
                StatusCode::NOT_FOUND,
                "the available paths are / (JSON-RPC by POST), /ws (WebSocket), /ui (the explorer), /livez, \
                 /readyz, /readyz/voting and /openrpc.json",
            ),
        }
    }

    async fn too_many_connections(
        &self,
        full: shares::Full,
        request: Request<Incoming>,
    ) -> Result<HttpAnswer, BoxError> {
        let client = self.proxies.client(self.peer, request.headers());
        Listener::Rpc.record(Action::Refused, client.unwrap_or(self.caller.source));
        let why = match full {
            shares::Full::All(_) => "the node has reached rpc.max_connections",
            shares::Full::One(_) => "this address has used its share of rpc.max_connections",
        };
        at_limit::refusal(&format!("too many connections: {why}"), request.into_body()).await
    }

    fn requester(&self, headers: &HeaderMap, session: Session) -> Result<Requester, shares::Full> {
        let client = self.proxies.client(self.peer, headers);
        let connection = client.map(|client| self.proxies.occupy(client)).transpose()?;
        Ok(Requester { source: client.unwrap_or(self.caller.source), session, _connection: connection })
    }

    pub(crate) fn caller_of(&self, requester: &Requester) -> Caller {
        Caller { source: requester.source, session: requester.session.clone(), ..self.caller.clone() }
    }

    async fn call(&self, requester: &Requester, request: Request<Incoming>) -> Result<HttpAnswer, BoxError> {
        let caller = self.caller_of(requester);
        let limit = caller.service.config.max_body_bytes as usize;
        let traceparent = trace_context::read(request.headers());
        match receive(request, limit).await? {
            Received::Message(message) => {
                reply(trace_context::scope(traceparent, caller.answer(&message)).await)
            }
            Received::TooLarge(fault) => too_large(caller.charge(fault, limit)),
            Received::Refused(answer) => Ok(answer),
        }
    }
}

/// Reduces leading slashes to one: a proxy that replaces the prefix `/witan` by `/` turns `/witan/ws` into `//ws`.
fn without_extra_slashes(mut path: &str) -> &str {
    while let Some(shorter) = path.strip_prefix('/').filter(|rest| rest.starts_with('/')) {
        path = shorter;
    }
    path
}

/// What came by POST.
pub(crate) enum Received {
    /// What JSON-RPC has to judge.
    Message(Vec<u8>),
    /// More bytes than a message may have.
    TooLarge(Fault),
    /// Nothing that it could judge; this is answered.
    Refused(HttpAnswer),
}

/// Takes in a message of at most `limit` bytes.
///
/// # Errors
/// If the connection ends before it does.
pub(crate) async fn receive(request: Request<Incoming>, limit: usize) -> Result<Received, BoxError> {
    if !headers::is_json(request.headers()) {
        let why = "JSON-RPC requires the header Content-Type: application/json";
        return refuse(StatusCode::UNSUPPORTED_MEDIA_TYPE, why).map(Received::Refused);
    }
    if headers::is_compressed(request.headers()) {
        let why = "compressed requests are not supported: send the body without Content-Encoding";
        return refuse(StatusCode::UNSUPPORTED_MEDIA_TYPE, why).map(Received::Refused);
    }
    match tokio::time::timeout(BODY_TIMEOUT, read_body(request.into_body(), limit)).await {
        Err(_) => {
            let why = "the request's body did not arrive in time";
            refuse(StatusCode::REQUEST_TIMEOUT, why).map(Received::Refused)
        }
        Ok(body) => Ok(body?.map_or(Received::TooLarge(Fault::RequestTooLarge { limit }), Received::Message)),
    }
}

/// The answer to a message, if it gets one.
pub(crate) fn reply(answer: Option<Answer>) -> Result<HttpAnswer, BoxError> {
    match answer {
        Some(answer) => answered(StatusCode::OK, answer),
        None => Ok(Response::builder().status(StatusCode::NO_CONTENT).body(Full::default())?),
    }
}

/// The answer to a message that is too large.
pub(crate) fn too_large(error: impl Into<ErrorView>) -> Result<HttpAnswer, BoxError> {
    answered(StatusCode::PAYLOAD_TOO_LARGE, Answer::error(error))
}

/// The whole body, or none if it is above the limit. It is a copy: while a part of the connection's buffer is held, each request would
/// take a new buffer.
async fn read_body(mut body: Incoming, limit: usize) -> Result<Option<Vec<u8>>, BoxError> {
    let (mut bytes, mut total) = (Vec::new(), 0_usize);
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame?.into_data() else {
            continue;
        };
        total = total.saturating_add(data.len());
        if total > limit {
            bytes = Vec::new();
            if total > limit.saturating_mul(DRAIN_FACTOR) {
                break;
            }
        } else {
            bytes.extend_from_slice(&data);
        }
    }
    Ok((total <= limit).then_some(bytes))
}

/// A JSON-RPC error, since who asks expects one: before the request is read it has no id.
fn unauthorized() -> Result<HttpAnswer, BoxError> {
    let mut response = answered(StatusCode::UNAUTHORIZED, Answer::error(RpcError::Unauthorized))?;
    response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    Ok(response)
}

fn not_allowed(path: &str) -> Result<HttpAnswer, BoxError> {
    let why = "POST / accepts JSON-RPC, GET /ws upgrades to WebSocket, GET /ui is the explorer";
    let mut response = refuse(StatusCode::METHOD_NOT_ALLOWED, why)?;
    let allowed = match path {
        "" => "POST, GET",
        "/ws" => "GET",
        _ => "GET, HEAD",
    };
    response.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
    Ok(response)
}

/// A file of the explorer, or that the one which a browser has kept is still the same. It holds no secrets, so it needs
/// no token; what it calls does.
fn page(asset: &'static Asset, headers: &HeaderMap) -> Result<HttpAnswer, BoxError> {
    let (status, body) = if headers::is_cached(headers, &asset.tag) {
        (StatusCode::NOT_MODIFIED, Bytes::new())
    } else {
        (StatusCode::OK, Bytes::from_static(asset.bytes))
    };
    let answer = Response::builder()
        .status(status)
        .header(CONTENT_TYPE, asset.kind())
        .header(ETAG, asset.tag.as_str())
        .header(CACHE_CONTROL, "no-cache")
        .header(CONTENT_SECURITY_POLICY, explorer::POLICY)
        .header(X_CONTENT_TYPE_OPTIONS, "nosniff")
        .header(REFERRER_POLICY, "no-referrer");
    Ok(answer.body(Full::new(body))?)
}

pub(crate) fn refuse(status: StatusCode, why: &str) -> Result<HttpAnswer, BoxError> {
    respond(status, &json!({ "error": why }))
}

pub(crate) fn respond(status: StatusCode, body: &impl Serialize) -> Result<HttpAnswer, BoxError> {
    written(status, Bytes::from(serde_json::to_vec(body)?))
}

/// An answer that takes its share of memory until it has left.
pub(super) fn answered(status: StatusCode, answer: Answer) -> Result<HttpAnswer, BoxError> {
    written(status, Bytes::from_owner(answer))
}

fn written(status: StatusCode, body: Bytes) -> Result<HttpAnswer, BoxError> {
    let json = HeaderValue::from_static("application/json");
    Ok(Response::builder().status(status).header(CONTENT_TYPE, json).body(Full::new(body))?)
}
