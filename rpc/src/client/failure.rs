//! Translation of transport errors into messages that name the cause and the fix.

use super::bounds::Refused;
use super::endpoint::Endpoint;
use super::{ClientError, redact_url, tls};
use crate::error::{ErrorView, RpcError};
use jsonrpsee::core::client::Error as TransportError;
use jsonrpsee::core::http_helpers::HttpError as BodyError;
use jsonrpsee_client_transport::ws::WsHandshakeError;
use jsonrpsee_http_client::transport::Error as HttpError;
use rustls::CertificateError;
use std::error::Error;
use std::io;
use witan_input::text::excerpt;

/// The pause after status 429, in milliseconds.
const RETRY_AFTER_MS: u64 = 1000;
/// The most characters of a redirect's target that are shown.
const MAX_LOCATION_CHARS: usize = 200;
const MAY_BE_FULL: &str = "the node may have stopped or reached rpc.max_connections";
const TRY_HTTPS: &str = "if this port expects TLS, use https://";

/// A failed attempt at one node.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) error: ClientError,
    /// Whether only a change of configuration can cure it, as with an untrusted certificate.
    pub(super) is_permanent: bool,
    /// Whether the node was left because it failed a probe.
    pub(super) is_silence: bool,
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        Failure { error, is_permanent: false, is_silence: false }
    }
}

/// Checks for a redirect, a refused host name or a bad certificate.
pub(super) fn is_permanent(error: &TransportError) -> bool {
    let TransportError::Transport(inner) = error else { return false };
    let is_bad_certificate = |cause: &(dyn Error + 'static)| {
        matches!(cause.downcast_ref(), Some(rustls::Error::InvalidCertificate(_)))
    };
    match inner.downcast_ref() {
        Some(HttpError::Http(BodyError::Stream(inner))) => causes(&**inner).any(is_bad_certificate),
        _ => matches!(status(error), Some(300..400 | 403)),
    }
}

/// Translates the error of a call.
pub(super) fn of_call(error: TransportError, method: &'static str, endpoint: &Endpoint) -> ClientError {
    if let Some(refused) = Refused::behind(&error) {
        return ClientError::Answer { method, why: refused.to_string() };
    }
    match error {
        TransportError::Call(object) => ErrorView::from(&object).into(),
        TransportError::ParseError(error) => ClientError::Answer { method, why: excerpt(error) },
        error => of_transport(&error, endpoint),
    }
}

/// Translates an error that is not a JSON-RPC answer.
pub(super) fn of_transport(error: &TransportError, endpoint: &Endpoint) -> ClientError {
    let TransportError::Transport(inner) = error else { return endpoint.error(describe(error)) };
    let why = match (status(error), inner.downcast_ref::<WsHandshakeError>()) {
        (Some(401), _) => return ClientError::Rpc(RpcError::Unauthorized),
        (Some(429), _) => return ClientError::Rpc(RpcError::RateLimited { retry_after_ms: RETRY_AFTER_MS }),
        (_, Some(WsHandshakeError::Redirected { status_code, location })) => {
            let target: String = redact_url(location).escape_debug().take(MAX_LOCATION_CHARS).collect();
            format!("HTTP {status_code}: a redirect to {target}, which is not followed")
        }
        (Some(status @ (200 | 405 | 426)), Some(_)) => format!(
            "HTTP {status} instead of a WebSocket: a proxy must use HTTP/1.1 and pass on the Upgrade and Connection headers"
        ),
        (Some(status), _) => format!("HTTP {status}: {}", explain_status(status, endpoint.is_tls())),
        (None, _) => explain_connection(&**inner, endpoint.is_tls()),
    };
    endpoint.error(why)
}

/// Checks whether the path leads to no node, in which case nothing was executed and another path may be tried.
pub(super) fn is_wrong_path(error: &TransportError) -> bool {
    matches!(status(error), Some(300..400 | 404 | 405))
}

/// Returns the HTTP status with which a call or a WebSocket handshake was refused.
fn status(error: &TransportError) -> Option<u16> {
    let TransportError::Transport(error) = error else { return None };
    match (error.downcast_ref(), error.downcast_ref()) {
        (Some(HttpError::Rejected { status_code }), _)
        | (_, Some(WsHandshakeError::Rejected { status_code }))
        | (_, Some(WsHandshakeError::Redirected { status_code, .. })) => Some(*status_code),
        _ => None,
    }
}

fn explain_status(status: u16, is_tls: bool) -> String {
    match status {
        300..400 if is_tls => "a redirect, which is not followed: use the final URL".into(),
        300..400 => "a redirect, which is not followed: use the final URL, perhaps with https://".into(),
        400 if !is_tls => format!("bad request; {TRY_HTTPS}"),
        403 => {
            "a proxy denied access, or the node does not serve this host name: use its IP address, or add \
             the name to its rpc.hosts"
                .into()
        }
        404 | 405 => "there is no node at this path".into(),
        413 => "the request is above the size limit of the node (rpc.max_body_bytes) or of a proxy".into(),
        502 | 503 => "the proxy can't reach the node behind it".into(),
        504 => "a proxy timed out waiting for the node".into(),
        _ => "the request was refused".into(),
    }
}

fn explain_connection(error: &(dyn Error + 'static), is_tls: bool) -> String {
    let error: &(dyn Error + 'static) = match error.downcast_ref() {
        Some(HttpError::Http(BodyError::Stream(inner))) => &**inner,
        Some(HttpError::Http(BodyError::Malformed)) => {
            return "the response is not JSON-RPC: there is no node at this path".into();
        }
        _ => error,
    };
    if let Some(error) = causes(error).find_map(|cause| cause.downcast_ref::<rustls::Error>()) {
        return explain_tls(error);
    }
    let is_refused = |cause: &(dyn Error + 'static)| {
        cause.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::ConnectionReset)
            || cause
                .downcast_ref::<hyper::Error>()
                .is_some_and(|error| error.is_parse() || error.is_incomplete_message())
            || matches!(cause.downcast_ref(), Some(WsHandshakeError::Transport(_)))
    };
    if !is_tls && causes(error).any(is_refused) {
        return format!("{}; {MAY_BE_FULL}; {TRY_HTTPS}", describe(error));
    }
    describe(error)
}

fn explain_tls(error: &rustls::Error) -> String {
    const UNTRUSTED: &str = "the server's certificate is not signed by a trusted CA: name the CA's certificate with --rpc-ca FILE";
    match error {
        rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => UNTRUSTED.into(),
        rustls::Error::InvalidCertificate(error) if tls::is_ca_certificate(error) => UNTRUSTED.into(),
        rustls::Error::InvalidCertificate(error @ CertificateError::NotValidForNameContext { .. }) => {
            format!("the URL's host is not in the subjectAltName of the server's certificate: {error}")
        }
        rustls::Error::InvalidMessage(_) => "this port does not speak TLS: use http://".into(),
        error => format!("TLS failed: {error}"),
    }
}

/// Iterates over an error and its causes, including those inside an `io::Error`, which `source` skips.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| match error.downcast_ref().and_then(io::Error::get_ref) {
        Some(inner) => Some(inner as &(dyn Error + 'static)),
        None => error.source(),
    })
}

/// Formats an error with its causes, each once.
fn describe(error: &(dyn Error + 'static)) -> String {
    causes(error).skip(1).map(excerpt).fold(excerpt(error), |text, cause| {
        if text.contains(&cause) { text } else { format!("{text}: {cause}") }
    })
}
