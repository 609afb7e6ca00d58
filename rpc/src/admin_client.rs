//! A client for a node's admin socket.

use crate::any_json::{AnyJson, bounded};
use crate::download::{Download, REPORT_HEADER};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::{Body as _, Buf as _, Bytes, Incoming};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::http::request::Builder;
use hyper::{Request, Response, StatusCode};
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
    let body = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).to_string();
    let request = Request::post("/").header(CONTENT_TYPE, "application/json");
    let mut response = read_json(send(path, request, body.into()).await?.into_body()).await?;
    response.get_mut("result").map(Value::take).ok_or_else(|| {
        let message = response.pointer("/error/message").and_then(Value::as_str);
        let is_retryable = response.pointer("/error/data/retryable") == Some(&Value::Bool(true));
        let kind = if is_retryable { io::ErrorKind::ResourceBusy } else { io::ErrorKind::Other };
        io::Error::new(kind, message.unwrap_or("the response has no result"))
    })
}

/// A file that is arriving from an admin socket.
#[derive(Debug)]
pub struct AdminDownload {
    report: Value,
    bytes: u64,
    body: Incoming,
    unread: Bytes,
}

impl AdminDownload {
    /// Waits until the node at `path` has prepared the file. Returns `None` if its release is older than 0.1.2.
    ///
    /// # Errors
    /// If the socket cannot be reached, the connection ends, or the node refuses.
    pub async fn start(path: &Path, request: &Download) -> io::Result<Option<AdminDownload>> {
        let (head, body) = send(path, Request::get(request.target()), Bytes::new()).await?.into_parts();
        match (head.status, head.headers.get(REPORT_HEADER), body.size_hint().exact()) {
            (StatusCode::METHOD_NOT_ALLOWED, ..) => Ok(None),
            (StatusCode::OK, Some(report), Some(bytes)) => {
                let report = parse(report.as_bytes())?;
                Ok(Some(AdminDownload { report, bytes, body, unread: Bytes::new() }))
            }
            _ => {
                let response = read_json(body).await?;
                let message = response.get("error").and_then(Value::as_str);
                Err(io::Error::other(message.unwrap_or("the response has no file")))
            }
        }
    }

    /// The file's description, like the result of `admin_snapshotTo` or `admin_blocksTo`.
    pub fn report(&self) -> &Value {
        &self.report
    }

    /// The file's length.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Reads the next bytes and returns their number, which is 0 once the file is complete.
    ///
    /// # Errors
    /// If the connection ends before the file does.
    pub async fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() {
            let Some(frame) = self.body.frame().await else { return Ok(0) };
            let why = "the node has stopped, or has disconnected this reader for pausing";
            let frame = frame.map_err(|_| io::Error::new(io::ErrorKind::ConnectionAborted, why))?;
            self.unread = frame.into_data().unwrap_or_default();
        }
        io::Read::read(&mut (&mut self.unread).reader(), buffer)
    }
}

async fn send(path: &Path, request: Builder, body: Bytes) -> io::Result<Response<Incoming>> {
    let aborted = |error| io::Error::new(io::ErrorKind::ConnectionAborted, error);
    let request = request.header(HOST, "localhost").body(Full::new(body)).map_err(io::Error::other)?;
    let stream = TokioIo::new(UnixStream::connect(&crate::SocketPath::new(path)?).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await.map_err(aborted)?;
    tokio::spawn(connection);
    sender.send_request(request).await.map_err(aborted)
}

async fn read_json(body: Incoming) -> io::Result<Value> {
    let body = Limited::new(body, MAX_RESPONSE_BYTES).collect().await.map_err(io::Error::other)?;
    parse(&body.to_bytes())
}

fn parse(json: &[u8]) -> io::Result<Value> {
    let AnyJson(value) = serde_json::from_str(bounded(str::from_utf8(json).map_err(io::Error::other)?)?)?;
    Ok(value)
}
