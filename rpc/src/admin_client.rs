//! A client for a node's admin socket.

use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use std::io;
use std::path::Path;
use tokio::net::UnixStream;

/// The largest response that is read.
const MAX_RESPONSE_BYTES: usize = 16 * 1024 * 1024;

/// Calls a method on the admin socket at `path` and returns its result. There is no timeout, because some methods
/// rewrite the whole ledger.
///
/// # Errors
/// If the socket cannot be reached, the connection ends, or the node responds with an error. One that the node marks as
/// retryable has the kind [`io::ErrorKind::ResourceBusy`].
pub async fn call_admin(path: &Path, method: &str, params: Value) -> io::Result<Value> {
    let aborted = |error| io::Error::new(io::ErrorKind::ConnectionAborted, error);
    let stream = TokioIo::new(UnixStream::connect(path).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await.map_err(aborted)?;
    tokio::spawn(connection);
    let body = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).to_string();
    let request =
        hyper::Request::post("/").header(HOST, "localhost").header(CONTENT_TYPE, "application/json");
    let request = request.body(Full::new(Bytes::from(body))).map_err(io::Error::other)?;
    let body = sender.send_request(request).await.map_err(aborted)?.into_body();
    let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await.map_err(io::Error::other)?;
    let mut response: Value = serde_json::from_slice(&body.to_bytes())?;
    response.get_mut("result").map(Value::take).ok_or_else(|| {
        let message = response.pointer("/error/message").and_then(Value::as_str);
        let is_retryable = response.pointer("/error/data/retryable") == Some(&Value::Bool(true));
        let kind = if is_retryable { io::ErrorKind::ResourceBusy } else { io::ErrorKind::Other };
        io::Error::new(kind, message.unwrap_or("the response has no result"))
    })
}
