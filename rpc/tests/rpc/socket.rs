//! A WebSocket by hand, which reads only when told to.

use serde_json::{Value, json};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// The bit of a message's last frame, and opcodes.
pub const FINAL: u8 = 0x80;
pub const TEXT: u8 = 1;
pub const CLOSE: u8 = 8;
pub const PING: u8 = 9;
pub const PONG: u8 = 10;

/// The connection.
pub struct Socket(TcpStream);

impl Socket {
    /// Connects and upgrades. The kernel keeps little of what is not read.
    pub async fn connect(address: SocketAddr) -> Socket {
        Socket::connect_with(address, "").await
    }

    /// Connects with more headers, each of which ends in CRLF.
    pub async fn connect_with(address: SocketAddr, headers: &str) -> Socket {
        let (socket, head) = Socket::handshake(address, headers).await;
        assert!(head.starts_with("HTTP/1.1 101 "), "{head}");
        socket
    }

    /// Requests the upgrade, and returns the response's status line and headers, whatever they say.
    pub async fn handshake(address: SocketAddr, headers: &str) -> (Socket, String) {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(16 * 1024).unwrap();
        let mut socket = socket.connect(address).await.unwrap();
        let head = format!(
            "GET /ws HTTP/1.1\r\nHost: {address}\r\n{headers}Connection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        );
        socket.write_all(head.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        while !answer.ends_with(b"\r\n\r\n") {
            answer.push(socket.read_u8().await.unwrap());
        }
        (Socket(socket), String::from_utf8(answer).unwrap())
    }

    /// Sends a request, masked by zeros.
    pub async fn send(&mut self, id: impl Into<Value>, method: &str, params: Value) {
        let request =
            json!({"jsonrpc": "2.0", "id": id.into(), "method": method, "params": params}).to_string();
        self.frame(FINAL | TEXT, request.as_bytes()).await;
    }

    /// Sends a frame with this first byte, masked by zeros.
    pub async fn frame(&mut self, first: u8, payload: &[u8]) {
        let mut frame = vec![first];
        if payload.len() < 126 {
            frame.push(0x80 | payload.len() as u8);
        } else {
            frame.push(0x80 | 126);
            frame.extend_from_slice(&u16::try_from(payload.len()).unwrap().to_be_bytes());
        }
        frame.extend_from_slice(&[0; 4]);
        frame.extend_from_slice(payload);
        self.raw(&frame).await;
    }

    /// Sends bytes as they are.
    pub async fn raw(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).await.unwrap();
    }

    /// Returns once the other side has ended the connection, without reading anything.
    pub async fn is_cut(&mut self) {
        while self.0.write_all(&[FINAL | PONG, 0x80, 0, 0, 0, 0]).await.is_ok() {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    }

    /// The next frame's opcode and payload; none if the connection ends.
    pub async fn next_frame(&mut self) -> Option<(u8, Vec<u8>)> {
        let kind = self.0.read_u8().await.ok()? & 0x0F;
        let length = match self.0.read_u8().await.ok()? {
            126 => usize::from(self.0.read_u16().await.ok()?),
            127 => usize::try_from(self.0.read_u64().await.ok()?).unwrap(),
            short => usize::from(short),
        };
        let mut payload = vec![0; length];
        self.0.read_exact(&mut payload).await.ok()?;
        Some((kind, payload))
    }

    /// The next text; none if the connection ends. Pings are not answered.
    pub async fn next(&mut self) -> Option<Value> {
        loop {
            match self.next_frame().await? {
                (TEXT, text) => return Some(serde_json::from_slice(&text).unwrap()),
                (CLOSE, _) => return None,
                _ => {}
            }
        }
    }

    /// The next text, after answering the pings before it.
    pub async fn next_with_pongs(&mut self) -> Value {
        loop {
            match self.next_frame().await.unwrap() {
                (TEXT, text) => return serde_json::from_slice(&text).unwrap(),
                (PING, payload) => self.frame(FINAL | PONG, &payload).await,
                other => panic!("{other:?} instead of a message"),
            }
        }
    }

    /// The code of the close frame, which has to come next, pings aside.
    pub async fn close_code(&mut self) -> u16 {
        loop {
            match self.next_frame().await.unwrap() {
                (CLOSE, payload) => return u16::from_be_bytes([payload[0], payload[1]]),
                (PING, _) => {}
                other => panic!("{other:?} instead of a close frame"),
            }
        }
    }

    /// The answer to a request that must succeed.
    pub async fn result(&mut self, id: u64) -> Value {
        let mut answer = self.next().await.unwrap();
        assert_eq!((&answer["id"], &answer["error"]), (&json!(id), &Value::Null), "{answer}");
        answer["result"].take()
    }
}
