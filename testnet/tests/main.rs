//! Tests of the simulator, its checkers and the scenario gallery.
//!
//! One program for all of them: each would be compiled and linked with everything else.
#![allow(missing_docs, clippy::unwrap_used, reason = "a test may fail by panic")]

mod common;
mod scenarios;
mod sim_configuration;
mod sim_crossing;
mod sim_fairness;
mod sim_pipeline;
mod sim_planted_faults;
mod sim_promises;
mod sim_prospect;
mod sim_slow_leader;
mod sim_window;
