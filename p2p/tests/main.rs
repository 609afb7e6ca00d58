//! Integration tests with real nodes on 127.0.0.1.
//!
//! The tests share one binary, because separate binaries would each have to link all dependencies.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    unreachable_pub,
    reason = "a test that fails may panic"
)]

mod cuts;
mod discovery;
mod frames;
mod gossip;
mod harness;
mod listen;
mod oversized;
mod peers;
mod plain_peer;
mod sources;
