//! The messages between groups, and the records of two-phase and three-phase commit.

#[cfg(test)]
mod tests;

pub use crate::model::faults::PlantedFault;
pub use crate::model::messages::Message;
pub use crate::model::messages::repair::RepairMessage;
pub use crate::model::messages::three_phase::{Attempt, Case, ThreePhaseMessage};
pub use crate::model::messages::two_phase::{Answer, Decision, Expiry, Refusal, Route};
pub use crate::tables::attempts::AttemptRecord;
pub use crate::tables::coordinator::{CoordinatorRecord, CoordinatorStage};
pub use crate::tables::participant::{ParticipantRecord, ParticipantStage};
pub use crate::tables::verdicts::VerdictRecord;
