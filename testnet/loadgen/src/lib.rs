//! Load generators and benchmarks for a running network.
//!
//! - [`load`] sends transactions at a fixed rate and reports throughput and latency.
//! - [`mod@bench`] runs the benchmarks.

pub mod bench;
mod latency;
pub mod load;
mod open_loop;
