//! A deterministic simulator that runs production replicas in one process, with virtual time, network and disks.
//!
//! A [`Scenario`] fully determines a run: the same scenario and seed give the same trace, bit for bit. [`run`] executes
//! one scenario and returns a [`Report`]; [`run_all`] spreads many over threads. A report with a [`Violation`] includes
//! the last events before it and a replay command.
//!
//! # Phases of a run
//!
//! Clients first submit transactions while faults start and end. The [`Plan`] selects the faults: random ones by
//! default, those with pruning and state sync, an enumerated crash point, a stalled group, a flood or a scenario file's [`Timetable`]. Then all faults
//! *heal*, and every group must make progress before a deadline. Final checks cover the client history and the disks. A
//! fault-free plan, [`Prospect`], predicts performance on modelled hardware, and [`Overload`] slows that hardware down.
//! A [`Surge`] offers more than the blocks can hold, to test the admission window.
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
//! With [`Epochs`], operators also change the validators, keys and engines, and validators lose their disks and rejoin.
//! With [`Plan::Reads`], clients also make strict reads and consistent scans.
//! With [`Plan::Contracts`], they also deploy, call and upgrade contracts.
//! With [`Plan::ThreePhase`], half of their transactions use three-phase commit.
//! With [`Epochs::Recovering`], groups lose their quorum for good, and operators restore backups and recover them.
//! With [`Scenario::of_any_shape`], the seed also selects the network and its parameters.
//!
//! # Invariants
//!
//! The checkers observe honest nodes from outside, and each [`Promise`] names one invariant.
//! Persist-before-send is checked the same way: when a vote leaves a node, the checker compares it with the records
//! that are durable on that node's disk. The `planted-faults` feature adds mutants, deliberate bugs that test the
//! checkers themselves.
//!
//! # Code layout
//!
//! - `scenario` describes a run, and `runner` starts it.
//! - `world` is the discrete-event loop. Its `World` holds all state of a run.
//! - `host` models a node: it applies the replicas' effects to a simulated disk and ledger writer.
//! - `network` delivers messages, and `engines` holds the engine-specific support.
//! - `faults` injects faults, and `workload` generates load.
//! - `recovery` adds disasters, backups, and the operators who recover from them.
//! - `checkers` verifies the invariants, and `report` records the trace and the result.
//!
//! Randomness must derive from the seed. Adding or reordering a draw changes what existing seeds do.

mod checkers;
mod engines;
mod faults;
mod host;
mod network;
mod random;
mod recovery;
mod report;
mod runner;
mod scenario;
mod workload;
mod world;

#[cfg(feature = "planted-faults")]
pub use engines::RuleFault;
pub use faults::FaultKind;
pub use faults::crash_points::{Crash, Crashed, PipelineCrash, Step, Whom};
pub use faults::pruning::RetentionFault;
pub use faults::timetable::{Course, Timetable};
pub use host::hardware::{Costs, Hardware, REGIONS};
pub use report::total::Total;
pub use report::{
    Across, Beside, ContractCounts, EpochCounts, LockTimes, MoveCounts, ReadCounts, RecoveryCounts, Report,
    SignerCounts, ThreePhaseCounts, Violation,
};
pub use runner::{run, run_all};
pub use scenario::plan::Plan;
pub use scenario::shape::Shape;
pub use scenario::{Attacks, CannotRun, Disks, Epochs, Relays, Scenario, Signatures};
pub use witan_checks::Promise;
pub use witan_replica::attack::Attack;
pub use workload::flood::{Flood, FloodCost};
pub use workload::overload::{Disturbance, Overload, OverloadReport};
pub use workload::prediction::{Offered, Prediction, Prospect, Work};
pub use workload::surge::{Surge, SurgeReport};
