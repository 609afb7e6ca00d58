//! The consensus engine's wrapper: its startup from the log, the persist-before-send rule, and the interface that lets
//! a replica swap engines between epochs.

mod driver;
mod running;
mod startup;

pub(crate) use running::{EngineInput, EngineOutputs, Running, verify_function};
pub(crate) use startup::Startup;
