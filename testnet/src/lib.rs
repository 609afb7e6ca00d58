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
//! - [`workload`] has the self-checking bank and list-append workloads.
//! - [`failover`] moves a client to the next node when one fails.
//! - [`load`] sends transactions to a running network and reports throughput and latency.
//! - [`mod@bench`] runs the benchmarks.
//!
//! This crate only re-exports `witan-checks`, `witan-sim`, `witan-localnet` and `witan-loadgen`.

pub use witan_checks::{check, failover, history, unix_ms, workload};
pub use witan_loadgen::{bench, load};
pub use witan_localnet::{local, scenario};
/// The JSON-RPC types and client that this crate uses to call nodes.
pub use witan_rpc as rpc;

/// Fault types, their expected effects, and fault injection on local networks.
pub mod faults {
    pub use witan_checks::faults::*;
    pub use witan_localnet::faults::*;
}

/// The deterministic simulator. [`witan_sim`] has the overview.
pub mod sim {
    pub use witan_sim::*;

    /// The invariants that the simulator checks.
    pub mod check {
        pub use witan_checks::Promise;
    }
}
pub use witan_checks::slot_map;
