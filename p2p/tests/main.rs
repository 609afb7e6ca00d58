//! Real nodes of the network, on 127.0.0.1.
//!
//! One program for all of them: each would be compiled and linked with everything else.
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
