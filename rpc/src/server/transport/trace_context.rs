//! Passes a request's W3C `traceparent` header to the backend.

use hyper::HeaderMap;

/// The maximum length of the header. Version 00 has 55 bytes, and later versions may append fields.
const MAX_BYTES: usize = 256;

tokio::task_local! {
    static TRACEPARENT: Option<String>;
}

/// The unparsed `traceparent` header of the HTTP request that the current task serves.
pub fn traceparent() -> Option<String> {
    TRACEPARENT.try_with(Clone::clone).ok().flatten()
}

pub(crate) fn read(headers: &HeaderMap) -> Option<String> {
    let header = headers.get("traceparent").filter(|header| header.len() <= MAX_BYTES)?;
    header.to_str().ok().map(str::to_owned)
}

pub(crate) fn scope<F: Future>(traceparent: Option<String>, call: F) -> impl Future<Output = F::Output> {
    TRACEPARENT.scope(traceparent, call)
}
