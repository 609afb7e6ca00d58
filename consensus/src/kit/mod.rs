//! The test kit: the safety and liveness properties (*laws*) that every engine must satisfy, in any crate.
//!
//! ```
//! use witan_consensus::kit::Subject;
//! use witan_consensus::paxos::Paxos;
//!
//! // Three members, seed 7. A broken law panics.
//! Subject::<Paxos>::default().obeys_the_laws(3, 7);
//! ```
//!
//! [`Cluster`] checks safety at every step, and the methods of [`Subject`] check liveness.
#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::missing_panics_doc,
    reason = "the kit reports a broken law by panicking, and no node calls it"
)]

mod cluster;
pub mod fixtures;
mod laws;

pub use cluster::{Cluster, Weather};
pub use laws::{Commitments, Subject};
