//! Test and benchmark tooling for Witan: a deterministic simulator, local networks, checkers and
//! load generators.
//!
//! The crate runs a network in two ways:
//!
//! - [`sim`] runs a whole network in one process on simulated time. A seed determines the run, so a
//!   failure can be replayed.
//! - [`local`] generates and manages a network of real node processes on this machine.
//!
//! These modules inject faults and verify the results:
//!
//! - [`faults`] defines the fault types, predicts their effect and injects them into a local
//!   network.
//! - [`scenario`] runs a scenario file, a timeline of faults and expectations, on either kind of
//!   network.
//! - [`check`] verifies safety and liveness invariants of a running network over JSON-RPC.
//! - [`history`] checks a recorded transaction history for strict serializability.
//!
//! These modules generate traffic:
//!
//! - [`workload`] has the self-checking bank and list-append workloads, and a client with failover.
//! - [`load`] sends transactions to a running network and reports throughput and latency.
//! - [`mod@bench`] runs the benchmarks.

pub mod bench;
pub mod check;
pub mod faults;
pub mod history;
pub mod load;
pub mod local;
pub mod scenario;
pub mod sim;
pub mod workload;

/// The JSON-RPC types and client that this crate uses to call nodes.
pub use witan_rpc as rpc;

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns the wall-clock time in Unix milliseconds.
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
