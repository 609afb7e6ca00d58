//! Benchmarks of a running local network, behind `witan bench`.
//!
//! [`run()`] is the main benchmark. It signs its load before timing starts, warms up, and measures
//! throughput, commit latency, CPU time and memory. [`Offer`] selects a closed or an open loop. The
//! same run measures the minimum cost of verifying a signature on this machine ([`verify_cost`]),
//! which gives an upper bound to compare throughput against. [`Suite`] compares several runs.
//!
//! The other benchmarks each isolate one cost:
//!
//! - [`run_across`] measures the latency and CPU cost of cross-shard transactions.
//! - [`run_hot_keys`] measures throughput under contention.
//! - [`run_mix`] measures strict reads, alone or among writes.
//! - [`run_calls`] measures individual RPC methods against a no-op baseline.
//! - [`run_overload`] measures goodput and refusals at multiples of the peak.
//! - [`run_flood`] measures the effect of an RPC flood on block intervals.
//!
//! `docs/performance.md` has the results and the commands that produce them.

mod batches;
mod calls;
mod connection;
mod cross_shard;
mod fates;
mod flood;
mod hot_keys;
mod mix;
mod overload;
mod preload;
pub mod process;
mod report;
mod run;
mod stalls;
mod submission;
mod suite;
mod token;
mod unbatched;
pub mod verify_cost;
mod window;

pub use calls::{CallsPlan, CallsReport, MethodFigures, no_op, run_calls};
pub use cross_shard::{AcrossPlan, AcrossReport, Latencies, Times, run_across, run_across_under};
pub use fates::Fates;
pub use flood::{FloodPlan, FloodReport, Flooded, flood, run_flood};
pub use hot_keys::{HotKeysPlan, HotKeysReport, run_hot_keys};
pub use mix::{Mix, MixPlan, MixReport, run_mix};
pub use overload::{LightClient, Offers, Overload, OverloadReport, run_overload};
pub use report::{AfterKill, BenchReport, Offered};
pub use run::{BenchNode, BenchPlan, Offer, run, run_layout};
pub use suite::{EngineRun, Suite, WithDead, WithKilled};
pub use token::deploy_token;

use std::time::Duration;
use witan_rpc::ClientError;

/// The number of transactions per submission, which is the limit of `tx_submitBatch`.
pub const BATCH: usize = 100;

/// An error that prevents a benchmark from producing a result.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// An RPC call failed.
    #[error("{0}")]
    Rpc(#[from] ClientError),
    /// A node's process has exited or cannot be inspected.
    #[error("node {node}: {why}")]
    Process {
        /// The node's name.
        node: String,
        /// The underlying OS error.
        why: std::io::Error,
    },
    /// The presigned transactions would expire before the run ends.
    #[error(
        "the run needs {needed:?}, but this network's transactions expire after {lifetime:?}: use a shorter duration"
    )]
    TooLong {
        /// The time needed for signing, warm-up, measurement and draining.
        needed: Duration,
        /// The maximum transaction lifetime in genesis.
        lifetime: Duration,
    },
    /// No transaction committed during the window.
    #[error(
        "no transaction committed during the measurement; {refused} submissions failed, last error: {last}"
    )]
    NothingCommitted {
        /// The number of failed submissions.
        refused: u64,
        /// The last error.
        last: String,
    },
    /// A measured call failed.
    #[error("{method}: {why}")]
    Calls {
        /// The method's name.
        method: &'static str,
        /// The error.
        why: String,
    },
    /// Preloading the keys failed or timed out.
    #[error("{keys} keys were not written within {within:?}; last error: {last}. Lower --keys")]
    Preload {
        /// The number of keys in the failed step.
        keys: u64,
        /// The time allowed for the step.
        within: Duration,
        /// The last error.
        last: String,
    },
    /// The genesis has no shards.
    #[error("the genesis has no shards")]
    NoGroups,
    /// The plan lists no nodes.
    #[error("a benchmark needs at least one running node")]
    NoNodes,
    /// Transactions were still queued or holding locks at the deadline, so a throughput would be wrong.
    #[error("the load did not drain within {within:?}: transactions are still queued or holding locks")]
    NotDrained {
        /// The time allowed.
        within: Duration,
    },
}
