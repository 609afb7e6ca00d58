//! Fault types and correctness checks, shared by the simulator and local networks.
//!
//! - [`faults`] defines the fault types and predicts their effect on safety and liveness.
//! - [`timeline`] has the schedule and the observations of a scenario.
//! - [`history`] checks a recorded transaction history for strict serializability.
//! - [`workload`] has the self-checking bank and list-append workloads, and a client with failover.
//! - [`check`] verifies the invariants ([`Promise`]) of a running network over JSON-RPC.

pub mod check;
pub mod faults;
pub mod history;
mod invariant;
pub mod timeline;
pub mod workload;

pub use invariant::Promise;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Returns the wall-clock time in Unix milliseconds.
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Converts to whole milliseconds, the RPC API's unit of time.
pub fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
