//! A node as a process: its setup, settings, ports and signals.

mod operator_input;
mod probes;
mod setup;
pub(crate) mod signals;
mod stranger;
