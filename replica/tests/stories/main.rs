//! Scenario tests of real replicas with the HotStuff engine, on an in-memory network without latency.
#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    reason = "tests fail by panicking"
)]

mod batches;
mod branches;
mod budget;
mod catching_up;
mod cluster;
mod crossing;
mod disk;
mod envelopes;
mod fairness;
mod flushing;
mod forwarding;
mod heartbeats;
mod hosts;
mod intake;
mod lazy;
mod leaders;
mod low_space;
mod outdated_logs;
mod parameters;
mod permissions;
mod polls;
mod proposing;
mod recovery;
mod refusals;
mod rerouting;
mod scheduling;
mod screening;
mod sealing;
mod trusting;
mod verifying;
mod withheld;
