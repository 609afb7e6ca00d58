//! Parsers for request headers that have several legal spellings (RFC 9110).

use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName, IF_NONE_MATCH};

/// Media types of JSON-RPC. A page of another site cannot send any of them without a CORS preflight.
const JSON_TYPES: [&[u8]; 3] = [b"application/json", b"application/json-rpc", b"application/jsonrequest"];

/// Returns the elements of a comma-separated list, which may span several lines and have empty elements (section 5.6.1).
pub(crate) fn list(headers: &HeaderMap, name: HeaderName) -> impl DoubleEndedIterator<Item = &[u8]> {
    let lines = headers.get_all(name).into_iter();
    let elements = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    elements.map(<[u8]>::trim_ascii).filter(|element| !element.is_empty())
}

/// Checks that the body is declared as JSON. Parameters are ignored, since JSON defines none (RFC 8259, section 11).
pub(crate) fn is_json(headers: &HeaderMap) -> bool {
    let value = headers.get(CONTENT_TYPE).map(|value| value.as_bytes()).unwrap_or_default();
    let media_type = value.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
    JSON_TYPES.iter().any(|json| json.eq_ignore_ascii_case(media_type))
}

/// Checks whether the body is compressed. Some clients put a charset in this header, so only known codings count.
pub(crate) fn is_compressed(headers: &HeaderMap) -> bool {
    const CODINGS: [&[u8]; 6] = [b"gzip", b"x-gzip", b"deflate", b"br", b"zstd", b"compress"];
    list(headers, CONTENT_ENCODING).any(|used| CODINGS.iter().any(|coding| coding.eq_ignore_ascii_case(used)))
}

/// Checks `If-None-Match` by weak comparison (section 13.1.2): a proxy that compresses a file marks its tag as weak.
pub(crate) fn is_cached(headers: &HeaderMap, tag: &str) -> bool {
    list(headers, IF_NONE_MATCH)
        .any(|cached| cached == b"*" || cached.strip_prefix(b"W/").unwrap_or(cached) == tag.as_bytes())
}
