//! Networks of real node processes on this machine.
//!
//! - [`local`] generates a network and manages its processes.
//! - [`faults`] injects faults into it and heals them.
//! - [`scenario`] runs a scenario file, a timeline of faults and expectations, on such a network or in the simulator.

pub mod faults;
pub mod local;
pub mod scenario;
