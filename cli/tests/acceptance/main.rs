//! Acceptance tests: Witan's documented behaviour, checked on real processes of the binary.
//!
//! Each test has its own network, folder and ports. Tests wait for conditions, with deadlines that only a broken network
//! misses. They print durations, and do not assert them.
#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test that fails may panic")]

#[macro_use]
mod engines;

mod abandoned;
mod access;
mod admission;
mod apart;
mod applications;
mod bad_input;
mod ballots;
mod bank;
mod bench;
mod budget;
mod certificates;
mod check;
mod command;
mod conditions;
mod configuration;
mod conformance;
mod contracts;
mod copied_network;
mod crashes;
mod dev;
mod epochs;
mod export;
mod failover;
mod fairness;
mod faults;
mod followers;
mod guides;
mod habits;
mod http;
mod import;
mod input_files;
mod lifecycle;
mod listing;
mod load;
mod local_networks;
mod mistakes;
mod moves;
mod network;
mod operator_input;
mod outcome;
mod overload;
mod positions;
mod probes;
mod proofs;
mod proxy;
mod pruning;
mod quorum;
mod reads;
mod recovery_plans;
mod rehosting;
mod released_homes;
mod released_surface;
mod repair;
mod seed;
mod setup;
mod shards;
mod shell;
mod signals;
mod signers;
mod signing_records;
mod slots;
mod small_disks;
mod snapshots;
mod some_groups;
mod stalls;
mod state_sync;
mod stranger;
mod submissions;
mod subscriptions;
mod three_phase;
mod tokens;
mod traffic;
mod untrusted;
mod wait;
