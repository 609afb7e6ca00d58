//! WebSocket subprotocols (RFC 6455, section 1.9). They carry the token of a browser, which cannot set `Authorization` on a
//! WebSocket, and whose URLs end up in logs.

use super::headers::list;
use crate::server::access::auth::Token;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::{HeaderMap, HeaderValue, SEC_WEBSOCKET_PROTOCOL};

/// A browser fails the connection unless the server selects one of its offers. This one keeps the token out of the response.
const PLAIN: &str = "witan";
/// Precedes the token, which is in base64url because a subprotocol's name excludes some of its characters.
const BEARER: &[u8] = b"witan.bearer.";

/// Returns the first token offered, so that a handshake tries at most one.
pub(super) fn token(headers: &HeaderMap) -> Option<Token> {
    let encoded = list(headers, SEC_WEBSOCKET_PROTOCOL).find_map(|offer| offer.strip_prefix(BEARER))?;
    URL_SAFE_NO_PAD.decode(encoded).ok().map(|token| Token::presented(&token))
}

/// Selects `witan` in the response to a handshake that offered it.
pub(super) fn select(request: &HeaderMap, response: &mut HeaderMap) {
    if list(request, SEC_WEBSOCKET_PROTOCOL).any(|offer| offer == PLAIN.as_bytes()) {
        response.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(PLAIN));
    }
}
