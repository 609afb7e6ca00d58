//! Who takes part in a network, under which configuration, and with which keys.

mod admission;
mod configuration;
pub(crate) mod epochs;
mod joining;
mod signers;
mod signing_records;
