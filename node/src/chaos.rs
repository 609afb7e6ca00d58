//! Fault injection, available only if genesis declares a devnet.
//!
//! [`faults::Faults`] holds the active faults and applies them to the clock, the disk and the network. Faults that change
//! outgoing messages go through [`injector::Injector`], which is the runtime's only contact with this module.

pub(crate) mod faults;
pub(crate) mod injector;
