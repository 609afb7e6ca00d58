//! The invariants that the simulator checks ([`Promise`]) and their checkers.
//!
//! Checkers observe replicas from outside and share no state with them.

mod accountability;
mod agreement;
mod bounds;
mod conservation;
pub(crate) mod contracts;
mod durability;
mod epochs;
mod fairness;
pub(crate) mod group;
mod liveness;
mod locking;
pub(crate) mod model;
mod order;
mod ownership;
pub(crate) mod reads;
pub(crate) mod recorder;
mod seals;
#[cfg(test)]
mod tests;
mod three_phase;
pub(crate) mod timeline;
mod versions;
mod write_ahead;

pub(crate) use accountability::Accountability;
pub(crate) use agreement::Agreement;
pub(crate) use bounds::{Bounds, MEMPOOL};
pub(crate) use conservation::Conservation;
pub(crate) use durability::Durability;
pub(crate) use epochs::EpochChecker;
pub(crate) use fairness::Fairness;
pub(crate) use liveness::{Liveness, NodeProgress};
pub(crate) use locking::Locking;
pub(crate) use order::Order;
pub(crate) use ownership::Ownership;
pub(crate) use seals::Seals;
pub(crate) use three_phase::Endings;
pub(crate) use versions::Versions;
pub(crate) use write_ahead::WriteAhead;

pub(crate) use witan_checks::Promise;

/// A violated invariant, with a description of the observation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Failure {
    pub(crate) promise: Promise,
    pub(crate) what: String,
}

/// The result of a check.
pub(crate) type CheckResult = Result<(), Failure>;

/// Returns `Ok` if `ensure`, otherwise a violation of `promise` described by `what`.
pub(crate) fn ensure(promise: Promise, ensure: bool, what: impl FnOnce() -> String) -> CheckResult {
    if ensure { Ok(()) } else { Err(Failure { promise, what: what() }) }
}
