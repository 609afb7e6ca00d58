//! The event loop that owns the replicas, with its timers, disk writers and outgoing messages.
//!
//! Other threads send it a [`Command`], and read the state that it publishes in [`shared::Shared`]. It never blocks on them.

pub(crate) mod admission;
pub(crate) mod adopt;
pub(crate) mod checkpoints;
mod command;
pub(crate) mod event_loop;
pub(crate) mod groups;
pub(crate) mod hashing;
pub(crate) mod outbound;
mod releases;
pub(crate) mod shared;
pub(crate) mod signing_records;
pub(crate) mod submission;
mod timers;
pub(crate) mod writers;

pub(crate) use command::Command;
