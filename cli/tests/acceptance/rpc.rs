//! What a node serves to its clients, and to which of them.

pub(crate) mod access;
pub(crate) mod bad_input;
mod certificates;
mod connections;
mod failover;
mod listing;
mod outcome;
mod proofs;
mod proxy;
mod submissions;
pub(crate) mod subscriptions;
mod tokens;
