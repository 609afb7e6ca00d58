//! The engines under crashes, faults and lost quorums.

mod ballots;
pub(crate) mod crashes;
mod failover;
mod faults;
mod followers;
mod quorum;
mod stalls;
