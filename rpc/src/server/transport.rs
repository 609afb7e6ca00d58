//! Connections: TCP, TLS, HTTP and WebSocket.

pub(super) mod at_limit;
mod cors;
pub(super) mod headers;
mod hosts;
pub(super) mod http;
pub(super) mod listen;
pub(super) mod one_shot;
pub(super) mod outflow;
pub(super) mod probes;
mod room;
mod subprotocols;
pub(super) mod tls;
pub(super) mod trace_context;
mod websocket;
