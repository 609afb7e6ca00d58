//! The remote signer: a separate process that holds a validator's keys, and the node's connection to it.
//!
//! The signer passes each request through the [guard](witan_consensus::guard), syncs the guard's state, and only then
//! answers. It serves Unix sockets, which file permissions protect, and TLS with the node IDs that it was given.

pub(crate) mod client;
mod home;
pub(crate) mod known_keys;
mod server;
mod service;
mod socket;
#[cfg(test)]
mod tests;
mod tls;
mod wire;

pub use client::status;
pub use home::SignerHome;
pub use known_keys::{read as recorded_keys, write as record_keys};
pub use server::{Listen, Options, run};
pub use wire::Report;
