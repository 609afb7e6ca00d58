//! Verification of peer messages and client signatures on worker threads, before they reach the event loop.

pub(crate) mod batch_queue;
pub(crate) mod client_signatures;
pub(crate) mod inbound;
pub(crate) mod signatures;
