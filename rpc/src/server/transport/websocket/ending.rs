//! Why a WebSocket connection is closed, and the close code that says so (RFC 6455, 7.4.1).

use std::io;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::{Error, ProtocolError};
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};

/// The reason for closing a connection that can still be written to.
#[derive(Debug)]
pub(super) enum Ending {
    /// The client sent this close frame, whose code is echoed.
    ClosedByClient(Option<CloseFrame>),
    Stopping,
    /// The client showed no sign of life.
    Silent,
    TokenRevoked,
    /// Its subscriptions were authorized under other scopes or prefixes.
    TokenChanged,
    ProtocolViolation,
    InvalidUtf8,
    TooLarge,
}

impl Ending {
    /// Classifies a failed read.
    ///
    /// # Errors
    /// If the connection itself is gone.
    pub(super) fn of(error: Error) -> io::Result<Ending> {
        tracing::debug!(%error, "a WebSocket frame could not be read");
        match error {
            Error::Io(error) => Err(error),
            Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => {
                Err(io::ErrorKind::UnexpectedEof.into())
            }
            Error::Capacity(_) => Ok(Ending::TooLarge),
            Error::Utf8(_) => Ok(Ending::InvalidUtf8),
            _ => Ok(Ending::ProtocolViolation),
        }
    }

    /// Sends the close frame and ends the output. This takes `tungstenite`, because `soketto` always sends code 1000.
    pub(super) async fn close(self, mut output: impl AsyncWrite + Unpin) -> io::Result<()> {
        let socket = tokio::io::join(tokio::io::empty(), &mut output);
        let config = WebSocketConfig::default().read_buffer_size(0);
        let mut stream = WebSocketStream::from_raw_socket(socket, Role::Server, Some(config)).await;
        stream.close(self.frame()).await.map_err(io::Error::other)?;
        drop(stream);
        output.shutdown().await
    }

    fn frame(self) -> Option<CloseFrame> {
        let (code, reason) = match self {
            Ending::ClosedByClient(frame) => return frame,
            Ending::Stopping => (CloseCode::Away, "the node is stopping"),
            Ending::Silent => (CloseCode::Policy, "pings were not answered in time"),
            Ending::TokenRevoked => (CloseCode::Policy, "a valid bearer token is required"),
            Ending::TokenChanged => (CloseCode::Policy, "the token's scopes or prefixes have changed"),
            Ending::ProtocolViolation => (CloseCode::Protocol, "a frame violates RFC 6455"),
            Ending::InvalidUtf8 => (CloseCode::Invalid, "text is not UTF-8"),
            Ending::TooLarge => (CloseCode::Size, "a message exceeds rpc.max_body_bytes"),
        };
        Some(CloseFrame { code, reason: reason.into() })
    }
}
