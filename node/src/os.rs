//! Operating system services: the wall clock, file limits, thread priorities, signals and the log writer.

pub(crate) mod clock;
pub(crate) mod limits;
pub(crate) mod logging;
pub(crate) mod priority;
pub(crate) mod reload;
pub(crate) mod runtimes;
pub(crate) mod service;
pub(crate) mod shortage;
pub(crate) mod signals;
