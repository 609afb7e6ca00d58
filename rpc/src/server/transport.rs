//! Connections: TCP, TLS, HTTP and WebSocket.

mod cors;
pub(super) mod headers;
mod hosts;
pub(super) mod http;
pub(super) mod listen;
pub(super) mod outflow;
pub(super) mod probes;
pub(super) mod tls;
pub(super) mod trace_context;
mod websocket;
