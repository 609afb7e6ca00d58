//! The consensus engine's wrapper: its startup from the log, and the persist-before-send rule.

mod driver;
mod startup;

pub(crate) use driver::Driver;
pub(crate) use startup::Startup;
