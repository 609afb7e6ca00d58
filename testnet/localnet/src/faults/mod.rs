//! Fault injection on local networks.
//!
//! - [`stage`] injects faults into a local network and heals them.
//! - [`watch`] tracks heights and detects forks while faults are active.
//! - [`rehearse`] combines these: it injects one fault, heals it and compares the result with the
//!   prediction.
//!
//! An idle group commits no blocks and so looks halted. [`Probe`] submits transactions to every
//! shard to tell the two cases apart.

mod probe;
pub mod rehearse;
pub mod stage;
pub mod watch;

pub use probe::Probe;
