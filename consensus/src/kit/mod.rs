//! The test kit: the laws that every engine must obey, for engines of this crate or of any other.
//!
//! ```
//! use witan_consensus::kit::Subject;
//! use witan_consensus::paxos::Paxos;
//!
//! // Three members, seed 7. A broken law panics.
//! Subject::<Paxos>::default().obeys_the_laws(3, 7);
//! ```
//!
//! [`Cluster`] checks safety at every step, and the methods of [`Subject`] add the laws of progress.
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
