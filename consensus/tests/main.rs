//! Integration tests of the consensus engines.
//!
//! They share one binary, because separate binaries would each be compiled and linked with all dependencies.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    missing_docs,
    unreachable_pub,
    reason = "a test may fail by panic"
)]

mod common;
mod hotstuff_faults;
mod hotstuff_leaders;
mod hotstuff_liar;
mod hotstuff_stories;
mod hotstuff_vectors;
mod laws;
mod marks;
mod models;
mod paxos_stories;
mod pbft_collection;
mod pbft_faults;
mod pbft_liar;
mod pbft_refusals;
mod pbft_slow_leaders;
mod pbft_stories;
mod pbft_timers;
mod pbft_vectors;
mod pbft_window;
mod primary_backup_stories;
mod raft_etcd;
mod raft_faults;
mod raft_records;
mod raft_refusals;
mod raft_stories;
mod raft_vectors;
mod replication_vectors;
mod scripts;
mod twins;
