//! Witan's JSON-RPC 2.0 interface: the JSON types, the server and a typed client.
//!
//! One table, [`methods`], lists every method with its parameters and result. Server registration, the OpenRPC document
//! and the client's requests are all generated from it, so they cannot disagree. [`subscriptions`] is the corresponding
//! table for WebSocket subscriptions, and [`view`] holds the result types. `docs/rpc.md` is the reference for users.
//!
//! # Server
//!
//! [`start`] serves JSON-RPC over HTTP and WebSocket, the health endpoints, the OpenRPC document and the embedded block
//! explorer on one port. The server decodes requests, enforces the limits of [`RpcConfig`] and encodes results. The
//! behaviour of each method belongs to a [`Backend`], which the node implements, so this crate depends on neither the
//! ledger nor consensus. [`RpcError`] lists the errors that a method can return, with their codes.
//!
//! # Client
//!
//! A [`Client`] calls one node or several over HTTP, and a [`Subscriber`] receives notifications over WebSocket. Both need
//! a Tokio runtime. A [`Writer`] signs transactions, and offers read-modify-write and locks.
//! They trust the node: to verify a result, request its proof and check it with `witan-proofs`.
//!
//! ```no_run
//! use witan_rpc::{At, Client, ClientError};
//!
//! async fn print_greeting() -> Result<(), ClientError> {
//!     let client = Client::new("http://127.0.0.1:27001")?;
//!     let with_proof = false;
//!     let greeting = client.state(b"greeting", At::Latest, with_proof).await?;
//!     println!("{:?} at height {}", greeting.value, greeting.at.height);
//!     Ok(())
//! }
//! ```
//!
//! `rpc/examples/hello.rs` is a complete program that signs, submits, reads and subscribes.
//!
//! # Where to start
//!
//! Read `methods.rs`, then follow a request through `server/http.rs`, `server/dispatch.rs` and `server/handlers.rs` to
//! the trait in `server/backend.rs`.

mod admin_client;
mod any_json;
pub mod client;
mod download;
pub mod encoding;
pub mod error;
mod example;
mod explorer;
pub mod method;
pub mod methods;
pub mod openrpc;
pub mod parameter;
pub mod server;
mod socket_path;
pub mod subscription;
pub mod subscriptions;
pub mod text;
pub mod transaction_json;
pub mod view;

pub use admin_client::{AdminDownload, call_admin};
pub use any_json::AnyJson;
pub use client::{
    Client, ClientError, ClientOptions, Following, Lease, Subscriber, TrustRoots, WriteError, Writer,
    redact_url,
};
pub use download::Download;
pub use encoding::{Blob, Encoding};
pub use error::{ErrorView, NoSnapshot, NotReady, Rejection, RpcError};
pub use parameter::{At, Order, Since, TransactionDetail, Wait};
#[expect(deprecated, reason = "a released path")]
pub use server::start_behind_proxies;
pub use server::{Backend, FollowingConfig, RpcConfig, RpcServer, RpcStartError, start};
pub use socket_path::SocketPath;
pub use view::*;
