//! Measurements of the node: disk latency and space, queue ages, block progress, Prometheus metrics and traces.

pub(crate) mod backlog;
pub(crate) mod disk;
pub(crate) mod metrics;
pub(crate) mod progress;
pub(crate) mod signer;
pub(crate) mod space;
pub(crate) mod traces;
