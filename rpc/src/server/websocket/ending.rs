//! Why a WebSocket connection is closed, and the close code that says so (RFC 6455, 7.4.1).

use std::io;
use tokio_tungstenite::tungstenite::error::{Error, ProtocolError};
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::frame::{CloseFrame, Frame};

/// The reason for closing a connection that can still be written to.
#[derive(Debug)]
pub(super) enum Ending {
    /// The client sent this close frame, whose code is echoed.
    ClosedByClient(Option<CloseFrame>),
    Stopping,
    /// The client showed no sign of life.
    Silent,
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

    /// The close frame to send.
    pub(super) fn frame(self) -> Frame {
        let (code, reason) = match self {
            Ending::ClosedByClient(frame) => return Frame::close(frame),
            Ending::Stopping => (CloseCode::Away, "the node is stopping"),
            Ending::Silent => (CloseCode::Policy, "pings were not answered in time"),
            Ending::ProtocolViolation => (CloseCode::Protocol, "a frame violates RFC 6455"),
            Ending::InvalidUtf8 => (CloseCode::Invalid, "text is not UTF-8"),
            Ending::TooLarge => (CloseCode::Size, "a message exceeds rpc.max_body_bytes"),
        };
        Frame::close(Some(CloseFrame { code, reason: reason.into() }))
    }
}
