//! Helpers that the integration tests share.
pub mod hotstuff;
pub mod pbft;
pub mod polled;
pub mod raft;
pub mod stage;
pub mod twins;
pub mod vectors;

pub use witan_consensus::kit::fixtures::*;
