//! Decides what operators may safely approve, from the [`Report`]s of the nodes that they reach.
//!
//! Execution checks only that a change is valid. Whether it is safe depends on facts that no ledger holds: who is running,
//! and with which keys, logs and blocks. [`review`] is the quorum guard of every governance command, and [`recover_group`]
//! and [`recover_all`] plan recoveries. [`unworkable`] finds valid parameters under which a network cannot work. The crate
//! is pure, so the CLI and the simulator make the same decisions.

#[cfg(test)]
mod fixture;
mod guard;
mod parameters;
mod recovery;
mod refusal;
mod report;

pub use guard::{GroupChange, Review, Shape, cancel_replacement, review};
pub use parameters::{Unworkable, unworkable};
pub use recovery::{
    Assumption, RecoveryPlan, Request, Step, Uptake, assumptions, is_sealing, is_settled, preview,
    recover_all, recover_group, stalled_groups,
};
pub use refusal::Refusal;
pub use report::{
    Channel, GroupReport, Local, ReplicaReport, Report, SignerFault, Standing, ValidatorReport,
};
