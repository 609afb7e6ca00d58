//! Measurements of the node: disk latency, block progress and Prometheus metrics.

pub(crate) mod disk;
pub(crate) mod metrics;
pub(crate) mod progress;
