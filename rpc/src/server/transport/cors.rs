//! Cross-origin resource sharing (<https://fetch.spec.whatwg.org/#http-cors-protocol>): browsers let a page of another site read an
//! answer only if that names the page's origin. Nothing is said of credentials, so browsers send none by themselves: a token is
//! a header that the page sends.

use super::hosts::FOREIGN;
use super::http::{HttpAnswer, refuse};
use http_body_util::Full;
use hyper::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_METHOD, HeaderValue, ORIGIN, VARY,
};
use hyper::{Method, Request, Response, StatusCode};
use jsonrpsee::core::BoxError;

/// How long a browser may go by an answer of [`preflight`], in seconds.
const MAX_AGE: &str = "600";

/// Whether a browser asks if a page may send a request, before it sends that.
pub(super) fn is_preflight<T>(request: &Request<T>) -> bool {
    let has = |name| request.headers().contains_key(name);
    request.method() == Method::OPTIONS && has(ORIGIN) && has(ACCESS_CONTROL_REQUEST_METHOD)
}

/// What that browser is answered, beside [`allow`].
pub(super) fn preflight(may_read: bool) -> Result<HttpAnswer, BoxError> {
    if !may_read {
        return refuse(StatusCode::FORBIDDEN, FOREIGN);
    }
    let answer = Response::builder()
        .status(StatusCode::NO_CONTENT)
        .header(ACCESS_CONTROL_ALLOW_METHODS, "POST")
        .header(ACCESS_CONTROL_ALLOW_HEADERS, "authorization, content-type, traceparent, tracestate")
        .header(ACCESS_CONTROL_MAX_AGE, MAX_AGE);
    Ok(answer.body(Full::default())?)
}

/// Lets pages of this origin, and no other, read an answer.
pub(super) fn allow(answer: &mut HttpAnswer, origin: HeaderValue) {
    answer.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    answer.headers_mut().append(VARY, HeaderValue::from_static("origin"));
}
