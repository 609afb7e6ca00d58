//! The server: one port for JSON-RPC over HTTP and WebSocket, health and the OpenRPC document.

mod admin;
mod answer;
mod auth;
mod backend;
mod config;
mod cors;
mod cursor;
mod dispatch;
mod fault;
mod followed;
mod grant;
mod handlers;
mod headers;
mod hosts;
mod http;
mod limits;
mod lineage;
mod listen;
mod listing;
mod metrics;
mod outflow;
mod paging;
mod probes;
mod proxies;
mod rate_limit;
mod request;
mod rules;
mod shares;
mod source;
mod subscriptions;
mod tls;
mod tokens;
mod trace_context;
mod websocket;

pub use admin::{AdminBackend, AdminFile, start_admin};
pub use auth::{Token, TokenError};
pub use backend::{
    Backend, BlockSlice, ContractQuery, CutNext, CutSlice, FaultWanted, LockNext, LockSlice, ScanNext,
    ScanRange, ScanSlice,
};
pub use config::{FollowingConfig, RpcConfig, RpcStartError};
pub use followed::{ChangedKey, Departure, Followed, Heights, NewsSlice, ShardHistory};
pub use grant::{Grant, Scope};
pub use lineage::Lineage;
pub use listen::{RpcServer, start, start_behind_proxies, start_with_tls, start_with_tokens};
pub use listing::{
    EvidenceFrom, EvidenceSlice, HistoryFrom, HistoryOwner, HistorySlice, ListFrom, TransactionSlice, Trial,
};
pub use metrics::{start_metrics, start_metrics_with_probes};
pub use tls::{TlsIdentity, TlsIdentityError, Validity};
pub use tokens::Tokens;
pub use trace_context::traceparent;

/// The pure logic of subscriptions, for the simulator. It is not part of the API.
#[doc(hidden)]
pub mod simulated {
    pub use super::subscriptions::cursors::{Cursors, Subject};
    pub use super::subscriptions::vacancies::{Tenures, complete_positions};
}
