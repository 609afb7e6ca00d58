//! A node's URL, in any form that curl takes.

use super::{Answer, ClientError};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use percent_encoding::percent_decode_str;
use std::fmt;
use url::{ParseError, Url};

/// The longest URL, in bytes.
const MAX_URL_BYTES: usize = 8 * 1024;

/// Returns a URL with its user name and password replaced by `***`, for messages and logs. The URL need not be valid.
pub fn redact_url(url: &str) -> String {
    let (scheme, rest) = url.split_at(scheme_length(url));
    // An unescaped `/` or `@` in a password must not end it, but a path may have a segment such as `/@team`.
    let mut ends = rest.rmatch_indices('@').map(|(at, _)| rest.split_at(at));
    let is_path = |before: &str| before.contains('/') && (before.ends_with('/') || !before.contains(':'));
    let has_bad_port = Url::parse(&format!("http://{rest}")) == Err(ParseError::InvalidPort);
    match (ends.find(|(before, _)| has_bad_port || !is_path(before)), rest.rsplit_once(':')) {
        (Some((_, host)), _) => format!("{scheme}***{host}"),
        // A password that was cut off at a comma reads as a port.
        (None, Some((host, _))) if has_bad_port => format!("{scheme}{host}:***"),
        (None, _) => url.to_owned(),
    }
}

/// Returns the length of `scheme://`, or 0 if the URL has none.
fn scheme_length(url: &str) -> usize {
    let scheme = url.split_once("://").filter(|(scheme, _)| !scheme.contains([':', '/', '@']));
    scheme.map_or(0, |(scheme, _)| scheme.len() + "://".len())
}

/// A parsed URL with the headers that authorize requests to it.
#[derive(Clone)]
pub(super) struct Endpoint {
    /// The URL as given, which may hold a password.
    pub(super) given: String,
    /// The same with the scheme `http` or `https`, and without credentials.
    pub(super) url: Url,
    pub(super) headers: HeaderMap,
    /// Whether the scheme was `ws` or `wss`.
    is_websocket: bool,
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&redact_url(&self.given))
    }
}

impl Endpoint {
    /// Parses a URL. Without a scheme it is `http`.
    ///
    /// # Errors
    /// If the URL or the token is invalid, or both hold credentials.
    pub(super) fn parse(given: &str, token: Option<&str>) -> Answer<Endpoint> {
        if given.len() > MAX_URL_BYTES {
            let why = format!("it is longer than {MAX_URL_BYTES} bytes");
            return Err(ClientError::Transport { url: "the URL".into(), why });
        }
        let refuse = |why: &str| ClientError::Transport { url: redact_url(given), why: why.into() };
        let (scheme, rest) = given.trim().split_at(scheme_length(given.trim()));
        let (scheme, is_websocket) = match scheme.to_ascii_lowercase().as_str() {
            "" | "http://" => ("http", false),
            "https://" => ("https", false),
            "ws://" => ("http", true),
            "wss://" => ("https", true),
            _ => return Err(refuse("the URL's scheme must be http, https, ws or wss")),
        };
        let mut url = Url::parse(&format!("{scheme}://{rest}")).map_err(|error| {
            refuse(&format!(
                "invalid URL: {error} (an IPv6 address needs brackets, and punctuation in a password needs percent-encoding)"
            ))
        })?;
        let headers = authorization(&url, token).map_err(refuse)?;
        url.set_fragment(None);
        url.set_password(None).and(url.set_username("")).map_err(|()| refuse("the URL has no host"))?;
        Ok(Endpoint { given: given.to_owned(), url, headers, is_websocket })
    }

    /// Checks whether two URLs name the same node, whatever their spelling.
    pub(super) fn is_same(one: &str, other: &str) -> bool {
        let node = |url| Endpoint::parse(url, None).ok().map(|it| it.with_path(it.base_path()));
        node(one).is_some_and(|one| Some(one) == node(other))
    }

    pub(super) fn is_tls(&self) -> bool {
        self.url.scheme() == "https"
    }

    /// Creates the error of a request that got no answer.
    pub(super) fn error(&self, why: impl Into<String>) -> ClientError {
        ClientError::Transport { url: redact_url(&self.given), why: why.into() }
    }

    /// Returns the URL for calls, and a fallback with the trailing slash added or removed: a proxy may serve only one of them.
    pub(super) fn call_urls(&self) -> (Url, Option<Url>) {
        let base = self.base_path();
        let (bare, slashed) = (self.with_path(base), self.with_path(&format!("{base}/")));
        match base {
            "" => (slashed, None),
            _ if self.url.path() == base => (bare, Some(slashed)),
            _ => (slashed, Some(bare)),
        }
    }

    /// Returns the URL for a WebSocket, and fallbacks: a proxy may pass on the upgrade only at `/ws`, or only where it takes calls.
    pub(super) fn websocket_urls(&self) -> (Url, Vec<Url>) {
        let below = self.with_path(&format!("{}/ws", self.base_path()));
        let first = if self.is_websocket { self.url.clone() } else { below.clone() };
        let (calls, fallback) = self.call_urls();
        let fallbacks = [below, calls].into_iter().chain(fallback).filter(|url| *url != first).collect();
        (first, fallbacks)
    }

    /// Returns the path at which the node is mounted, without a trailing slash.
    fn base_path(&self) -> &str {
        let path = self.url.path().trim_end_matches('/');
        path.strip_suffix("/ws").filter(|_| self.is_websocket).unwrap_or(path)
    }

    fn with_path(&self, path: &str) -> Url {
        let mut url = self.url.clone();
        url.set_path(path);
        url
    }
}

/// Builds the `Authorization` header from the node's token, or from a proxy's user and password in the URL.
fn authorization(url: &Url, token: Option<&str>) -> Result<HeaderMap, &'static str> {
    let has_user = !url.username().is_empty() || url.password().is_some();
    let text = match (token, has_user) {
        (None, false) => return Ok(HeaderMap::new()),
        (Some(token), false) => format!("Bearer {}", token.trim()),
        (None, true) => {
            let credentials = format!("{}:{}", url.username(), url.password().unwrap_or_default());
            format!("Basic {}", STANDARD.encode(percent_decode_str(&credentials).collect::<Vec<u8>>()))
        }
        (Some(_), true) => {
            return Err("a token and a user in the URL both need the Authorization header: give only one");
        }
    };
    let mut value = HeaderValue::try_from(text).map_err(|_| "the token is not valid in an HTTP header")?;
    value.set_sensitive(true);
    Ok(HeaderMap::from_iter([(AUTHORIZATION, value)]))
}

#[cfg(test)]
mod tests;
