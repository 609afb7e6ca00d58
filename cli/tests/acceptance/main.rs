//! Acceptance tests: Witan's documented behaviour, checked on real processes of the binary.
//!
//! Each test has its own network, folder and ports. Tests wait for conditions, with deadlines that only a broken network
//! misses. They print durations, and do not assert them.
#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test that fails may panic")]

#[macro_use]
mod harness;

mod applications;
mod capacity;
mod commands;
mod conformance;
mod consensus;
mod contracts;
mod guides;
mod localnet;
mod membership;
mod moves;
mod node;
mod recovery;
mod released_homes;
mod released_surface;
mod rpc;
mod sharding;
mod storage;
