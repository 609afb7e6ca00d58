//! Scenarios: files that describe a network, a timeline of faults and the expected results.
//!
//! [`Scenario::open`] parses and validates a TOML file before anything starts. The same scenario
//! runs in two ways:
//!
//! - [`simulate`] runs it deterministically in the simulator, in virtual time.
//! - [`play`] runs it in real time on a [`Venue`], such as the local network behind [`Processes`].
//!
//! Both inject the faults on schedule, sample node heights for each [`Expectation`], heal all
//! faults and then check the invariants. The result is a [`Verdict`]. A scenario may expect a fork,
//! in which case it passes only if a checker detects one.
//!
//! `docs/scenarios.md` describes the file format, and `testnet/scenarios` has examples.

mod decode;
mod error;
mod expect;
mod file;
mod locks;
mod parse;
mod predict;
mod processes;
mod runner;
mod simulated;
#[cfg(test)]
mod tests;
mod verdict;

pub use error::ScenarioError;
pub use expect::Expectation;
pub use file::{Liveness, Network, Right, Safety, Scenario, Script};
pub use processes::Processes;
pub use runner::{Venue, play};
pub use simulated::simulate;
pub use verdict::{Checked, Kind, Outcome, Seen, Staged, Verdict};
pub use witan_checks::timeline::{Load, Note, Sample, Standing, Timed};
