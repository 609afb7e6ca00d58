//! Who may be named in a request: a page in a browser must not reach a node behind its user's back.
//!
//! A `Host` that is a bare address or a loopback name passes, any other only if configured: a name that an attacker
//! points at this machine (DNS rebinding) does not. An `Origin`, which browsers add to what other sites' pages send,
//! passes if it is the host itself, a loopback name or configured. Only pages of sites that are configured may read answers,
//! and on a devnet those of the browser's own machine.

use crate::server::RpcConfig;
use hyper::header::{HOST, HeaderMap, HeaderName, HeaderValue, ORIGIN};
use hyper::http::uri::{Authority, Scheme};
use hyper::{Request, Uri, Version};
use std::net::{IpAddr, SocketAddr};

/// Why a page of another site gets no answer.
pub(super) const FOREIGN: &str = "cross-origin requests from this site are not allowed; add its host to rpc.hosts, without scheme and port";
/// Why a page gets none that has no site: one opened from a file, say.
const NO_SITE: &str =
    "requests from an opaque origin are not allowed; serve the page from a host listed in rpc.hosts";

/// Judges the `Host` and `Origin` of a request. An origin is returned if its pages may read the answer.
pub(super) fn check(
    headers: &HeaderMap,
    uri: &Uri,
    config: &RpcConfig,
) -> Result<Option<HeaderValue>, &'static str> {
    let configured = &config.hosts;
    let named = text(headers, HOST);
    // What most requests have, and the rules below let pass.
    let is_plain = uri.authority().is_none() && !headers.contains_key(ORIGIN);
    if is_plain && named.is_some_and(|host| host.parse::<SocketAddr>().is_ok()) {
        return Ok(None);
    }
    // An absolute request target overrides the header (RFC 9112, section 3.2.2).
    let host: Authority = match (uri.authority(), named) {
        (Some(authority), _) => authority.clone(),
        (None, Some(host)) => host.parse().map_err(|_| "the Host header is invalid")?,
        (None, None) => return Err("a Host header is required"),
    };
    let host_name = host.host();
    if !is_loopback(host_name) && !is_address(host_name) && !is_configured(host_name, configured) {
        return Err("this Host is not allowed; add it to rpc.hosts, or use the node's IP address");
    }
    let Some(asking) = headers.get(ORIGIN) else { return Ok(None) };
    let origin: Option<Uri> = text(headers, ORIGIN).and_then(|origin| origin.parse().ok());
    // Pages without a site say `null`, which reads as a host without a scheme.
    let has_site = origin.as_ref().is_some_and(|origin| origin.scheme().is_some());
    let is_https = origin.as_ref().and_then(Uri::scheme) == Some(&Scheme::HTTPS);
    let port = |authority: &Authority| authority.port_u16().unwrap_or(if is_https { 443 } else { 80 });
    let is_own = |site: &Authority| is_same_host(site.host(), host_name) && port(site) == port(&host);
    let may_read = |site: &str| is_configured(site, configured) || (config.devnet && is_local_site(site));
    match origin.as_ref().and_then(Uri::authority) {
        Some(site) if may_read(site.host()) => Ok(has_site.then(|| asking.clone())),
        Some(site) if is_own(site) || is_loopback(site.host()) => Ok(None),
        _ => Err(if has_site { FOREIGN } else { NO_SITE }),
    }
}

/// Checks for an HTTP/1.0 request without a host, as the health checks of load balancers send. No browser sends one.
pub(super) fn is_exempt<T>(request: &Request<T>) -> bool {
    let has = |name| request.headers().contains_key(name);
    request.version() == Version::HTTP_10 && !has(HOST) && !has(ORIGIN) && request.uri().authority().is_none()
}

/// Compares addresses by value, and names without regard to case or a trailing dot.
fn is_same_host(one: &str, other: &str) -> bool {
    match (address(one), address(other)) {
        (Some(one), Some(other)) => one == other,
        _ => without_root(one).eq_ignore_ascii_case(without_root(other)),
    }
}

fn without_root(name: &str) -> &str {
    name.strip_suffix('.').unwrap_or(name)
}

fn text(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    headers.get(name)?.to_str().ok()
}

fn address(host: &str) -> Option<IpAddr> {
    host.trim_start_matches('[').trim_end_matches(']').parse().ok()
}

fn is_address(host: &str) -> bool {
    address(host).is_some()
}

fn is_loopback(host: &str) -> bool {
    is_same_host(host, "localhost") || address(host).is_some_and(|address| address.is_loopback())
}

/// Browsers also resolve every name below `localhost` to loopback (RFC 6761, section 6.3).
fn is_local_site(host: &str) -> bool {
    is_loopback(host) || without_root(host).to_ascii_lowercase().ends_with(".localhost")
}

fn is_configured(host: &str, configured: &[String]) -> bool {
    configured.iter().any(|name| name == "*" || is_same_host(name, host))
}

#[cfg(test)]
mod tests;
