//! Tests of the simulator, its checkers and the scenario gallery.
//!
//! They share one binary to avoid compiling and linking the dependencies for each file.
#![allow(missing_docs, clippy::unwrap_used, reason = "tests fail by panicking")]

mod common;
mod scenarios;
mod sim_configuration;
mod sim_contracts;
mod sim_crossing;
mod sim_epochs;
mod sim_failover;
mod sim_fairness;
mod sim_moves;
mod sim_overload;
mod sim_pipeline;
mod sim_planted_faults;
mod sim_promises;
mod sim_prospect;
mod sim_pruning;
mod sim_reads;
mod sim_recovery;
mod sim_shapes;
mod sim_signers;
mod sim_slow_leader;
mod sim_surge;
mod sim_three_phase;
mod sim_window;

/// The binary's allocator. Simulated runs allocate for every message.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
