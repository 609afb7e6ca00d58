//! A deterministic simulator that runs production replicas in one process, with virtual time, network and disks.
//!
//! A [`Scenario`] fully determines a run: the same scenario and seed give the same trace, bit for bit. [`run`] executes
//! one scenario and returns a [`Report`]; [`run_all`] spreads many over threads. A report with a [`Violation`] includes
//! the last events before it and a replay command.
//!
//! # Phases of a run
//!
//! Clients first submit transactions while faults start and end. The [`Plan`] selects the faults: random ones by
//! default, or an enumerated crash point, a stalled group, a flood or a scenario file's [`Timetable`]. Then all faults
//! *heal*, and every group must make progress before a deadline. Final checks cover the client history and the disks. A
//! fault-free plan, [`Prospect`], predicts performance on modelled hardware.
//!
//! A randomized run *counts* only if every shard decided enough blocks under enough kinds of fault; this exposes runs
//! that pass vacuously.
//!
//! # Fault model
//!
//! A node hosts several groups in one process, like a real node, so a crash, pause or partition hits all of them at
//! once. [`FaultKind`] lists the random faults. With [`Attacks`], as many validators as the group tolerates are
//! Byzantine for the whole run: they run the production replica, but with rewritten messages, a twin, lost records or a
//! slowed engine.
//!
//! # Invariants
//!
//! The checkers in [`check`] observe honest nodes from outside, and each [`Promise`] names one invariant.
//! Persist-before-send is checked the same way: when a vote leaves a node, the checker compares it with the records
//! that are durable on that node's disk. The `planted-faults` feature adds mutants, deliberate bugs that test the
//! checkers themselves.
//!
//! # Code layout
//!
//! All state lives in `World`, a discrete-event loop whose methods are spread over these modules:
//!
//! - `world` owns the event queue, `reaching` delivers events to replicas, and `host` applies their effects.
//! - `network`, `disk`, `ledger_writer` and `machines` model the environment.
//! - `plan`, `course`, `faults`, `pipeline`, `timetable` and `attack` inject faults.
//! - `clients`, `operators`, `flood` and `prediction` generate load.
//! - `looking`, `recorder` and `trace` observe the run.
//!
//! Randomness must derive from the seed. Adding or reordering a draw changes what existing seeds do.

mod attack;
mod chain;
pub mod check;
mod clients;
mod course;
mod disk;
mod engines;
mod faults;
mod flood;
mod host;
mod ledger_writer;
mod looking;
mod machines;
mod network;
mod node;
mod operators;
mod pace;
mod pipeline;
mod plan;
mod prediction;
mod random;
mod reaching;
mod recorder;
mod report;
mod runner;
mod scenario;
mod setting;
mod staged;
mod timetable;
mod total;
mod trace;
mod window;
mod world;

pub use check::Promise;
#[cfg(feature = "planted-faults")]
pub use engines::RuleFault;
pub use faults::FaultKind;
pub use flood::{Flood, FloodCost};
pub use machines::{Costs, Hardware, REGIONS};
pub use pipeline::{Crash, Crashed, PipelineCrash, Step, Whom};
pub use plan::Plan;
pub use prediction::{Offered, Prediction, Prospect};
pub use report::{Across, Beside, Report, Violation};
pub use runner::{run, run_all};
pub use scenario::{Attacks, CannotRun, Disks, Relays, Scenario, Signatures};
pub use timetable::{Course, Timetable};
pub use total::Total;
pub use witan_replica::attack::Attack;
