//! The server: one port for JSON-RPC over HTTP and WebSocket, health and the OpenRPC document.

mod access;
mod admin;
mod backend;
mod config;
mod handlers;
mod jsonrpc;
mod limits;
mod lineage;
mod metrics;
mod paging;
mod subscriptions;
mod transport;

pub use access::auth::{Token, TokenError};
pub use access::grant::{Grant, Scope};
pub use access::tokens::Tokens;
pub use admin::{AdminBackend, AdminFile, start_admin};
pub use backend::followed::{ChangedKey, Departure, Followed, Heights, NewsSlice, ShardHistory};
pub use backend::listing::{
    EvidenceFrom, EvidenceSlice, HistoryFrom, HistoryOwner, HistorySlice, ListFrom, TransactionSlice, Trial,
};
pub use backend::{
    Backend, BlockSlice, ContractQuery, CutNext, CutSlice, FaultWanted, LockNext, LockSlice, ScanNext,
    ScanRange, ScanSlice,
};
pub use config::{FollowingConfig, RpcConfig, RpcStartError};
pub use lineage::Lineage;
#[expect(deprecated, reason = "a released path")]
pub use metrics::start_metrics;
pub use metrics::start_metrics_with_probes;
pub use transport::listen::{RpcServer, start, start_with_tokens};
#[expect(deprecated, reason = "a released path")]
pub use transport::listen::{start_behind_proxies, start_with_tls};
pub use transport::tls::{TlsIdentity, TlsIdentityError, Validity};
pub use transport::trace_context::traceparent;

/// The pure logic of subscriptions, for the simulator. It is not part of the API.
#[doc(hidden)]
pub mod simulated {
    pub use super::subscriptions::cursors::{Cursors, Subject};
    pub use super::subscriptions::vacancies::{Tenures, complete_positions};
}
