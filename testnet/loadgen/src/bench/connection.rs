//! A minimal RPC client, so that measurements reflect the server's cost rather than the client's.

use crate::load::Prepared;
use soketto::handshake::{Client as Handshake, ServerResponse};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio_util::compat::{Compat, TokioAsyncReadCompatExt as _};
use witan_rpc::encoding::write_hex;

/// The maximum response size.
const MAX_RESPONSE: usize = 16 * 1024 * 1024;
/// The header that precedes an HTTP response's length.
const CONTENT_LENGTH: &[u8] = b"content-length:";

/// The requests of one measurement, shared by its connections.
pub(super) struct Requests {
    bodies: Vec<Vec<u8>>,
    /// The number of requests handed out.
    taken: AtomicUsize,
    /// Whether to repeat the first request indefinitely.
    again: bool,
}

impl Requests {
    pub(super) fn again(body: Vec<u8>) -> Requests {
        Requests { bodies: vec![body], taken: AtomicUsize::new(0), again: true }
    }

    pub(super) fn each(bodies: Vec<Vec<u8>>) -> Requests {
        Requests { bodies, taken: AtomicUsize::new(0), again: false }
    }

    pub(super) fn next(&self) -> Option<&[u8]> {
        let index = if self.again { 0 } else { self.taken.fetch_add(1, Ordering::Relaxed) };
        self.bodies.get(index).map(Vec::as_slice)
    }

    pub(super) fn ran_out(&self) -> bool {
        self.taken.load(Ordering::Relaxed) >= self.bodies.len()
    }
}

/// Returns the body of a JSON-RPC request.
pub(super) fn request(method: &str, params: &str) -> Vec<u8> {
    format!(r#"{{"jsonrpc":"2.0","id":1,"method":"{method}","params":{params}}}"#).into_bytes()
}

/// Returns a `tx_submit` request that waits for the status `wait`.
pub(super) fn submission(transaction: &Prepared, wait: &str) -> Vec<u8> {
    request("tx_submit", &format!(r#"["{}","{wait}"]"#, write_hex(&transaction.bytes)))
}

/// Searches a response without parsing it.
pub(super) fn contains(answer: &[u8], wanted: &str) -> bool {
    std::str::from_utf8(answer).is_ok_and(|answer| answer.contains(wanted))
}

/// An RPC transport.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Transport {
    /// HTTP with keep-alive.
    Http,
    WebSocket,
}

impl Transport {
    pub(super) const ALL: [Transport; 2] = [Transport::Http, Transport::WebSocket];

    pub(super) fn name(self) -> &'static str {
        match self {
            Transport::Http => "HTTP",
            Transport::WebSocket => "WebSocket",
        }
    }
}

/// An open connection with one call in flight at a time.
pub(super) enum Connection {
    Http(Http),
    WebSocket(Box<WebSocket>),
}

impl Connection {
    /// Connects to `address`, binding to the source address `from` if given.
    pub(super) async fn open(
        transport: Transport,
        address: SocketAddr,
        from: Option<IpAddr>,
    ) -> io::Result<Connection> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        if let Some(from) = from {
            socket.bind(SocketAddr::new(from, 0))?;
        }
        let stream = socket.connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(match transport {
            Transport::Http => Connection::Http(Http::new(stream, address)),
            Transport::WebSocket => Connection::WebSocket(Box::new(WebSocket::open(stream, address).await?)),
        })
    }

    /// Sends a request body and returns the response body.
    pub(super) async fn call(&mut self, body: &[u8]) -> io::Result<&[u8]> {
        match self {
            Connection::Http(http) => http.call(body).await,
            Connection::WebSocket(socket) => socket.call(body).await,
        }
    }
}

pub(super) struct Http {
    stream: TcpStream,
    head: String,
    request: Vec<u8>,
    answer: Vec<u8>,
}

impl Http {
    fn new(stream: TcpStream, address: SocketAddr) -> Http {
        let head = format!(
            "POST / HTTP/1.1\r\nHost: {address}\r\nContent-Type: application/json\r\nContent-Length: "
        );
        Http { stream, head, request: Vec::new(), answer: Vec::new() }
    }

    async fn call(&mut self, body: &[u8]) -> io::Result<&[u8]> {
        self.request.clear();
        self.request.extend_from_slice(self.head.as_bytes());
        self.request.extend_from_slice(format!("{}\r\n\r\n", body.len()).as_bytes());
        self.request.extend_from_slice(body);
        self.stream.write_all(&self.request).await?;
        self.answer.clear();
        let (start, length) = loop {
            self.read_more().await?;
            if let Some(start) = find(&self.answer, b"\r\n\r\n") {
                let head = self.answer.get(..start).unwrap_or_default();
                break (start + 4, content_length(head)?);
            }
        };
        let end = start.saturating_add(length);
        while self.answer.len() < end {
            self.read_more().await?;
        }
        self.answer.get(start..end).ok_or_else(|| io::Error::other("the response is truncated"))
    }

    async fn read_more(&mut self) -> io::Result<()> {
        if self.answer.len() > MAX_RESPONSE {
            return Err(io::Error::other("the response is too long"));
        }
        match self.stream.read_buf(&mut self.answer).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }
}

/// Finds a byte string, ignoring ASCII case.
fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|part| part.eq_ignore_ascii_case(wanted))
}

/// Parses `Content-Length` from HTTP response headers.
fn content_length(head: &[u8]) -> io::Result<usize> {
    let value = find(head, CONTENT_LENGTH).and_then(|index| head.get(index + CONTENT_LENGTH.len()..));
    let line = value.and_then(|value| value.split(|byte| *byte == b'\r').next());
    let length = line.and_then(|line| std::str::from_utf8(line).ok()?.trim().parse().ok());
    length.ok_or_else(|| io::Error::other("the response has no Content-Length"))
}

pub(super) struct WebSocket {
    sender: soketto::Sender<Compat<TcpStream>>,
    receiver: soketto::Receiver<Compat<TcpStream>>,
    answer: Vec<u8>,
}

impl WebSocket {
    async fn open(stream: TcpStream, address: SocketAddr) -> io::Result<WebSocket> {
        let host = address.to_string();
        let mut handshake = Handshake::new(stream.compat(), &host, "/ws");
        match handshake.handshake().await.map_err(io::Error::other)? {
            ServerResponse::Accepted { .. } => {}
            refused => return Err(io::Error::other(format!("{refused:?}"))),
        }
        let (sender, receiver) = handshake.into_builder().finish();
        Ok(WebSocket { sender, receiver, answer: Vec::new() })
    }

    async fn call(&mut self, body: &[u8]) -> io::Result<&[u8]> {
        let text = std::str::from_utf8(body).map_err(io::Error::other)?;
        self.sender.send_text(text).await.map_err(io::Error::other)?;
        self.sender.flush().await.map_err(io::Error::other)?;
        self.answer.clear();
        self.receiver.receive_data(&mut self.answer).await.map_err(io::Error::other)?;
        Ok(&self.answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_content_length_header_is_case_insensitive() {
        assert_eq!(content_length(b"HTTP/1.1 200 OK\r\nContent-Length: 12\r\nx: y").unwrap(), 12);
        assert_eq!(content_length(b"HTTP/1.1 200 OK\r\ncontent-length:7").unwrap(), 7);
        assert!(content_length(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked").is_err());
    }
}
