//! The network's configuration, which is the whole state of the root group, and the evidence for a recovery.

#[cfg(test)]
mod tests;

pub use crate::model::configuration::{
    Configuration, EpochRecord, FIRST_VERSION, GroupPlan, MAX_WRITE_GRANTS, MAX_WRITE_RULES, Member, Meter,
    OpenBudget, ParametersRecord, Roster, SlotMapRecord, SlotRun, Terms, UnsoundEpoch, ValidatorRecord,
    WriteRule, WriteRules, check_validator_name,
};
pub use crate::tables::access::{MAX_SIGNERS, SignerRecord};
pub use crate::tables::directory::transitions::GroupRecord;
pub use crate::tables::directory::views::ViewRecord;
pub use crate::tables::reading::configuration as reading;
pub use crate::tables::recovery::{
    Authority, Certificate, ImposedEpoch, RecoveryRecord, RootProof, SignedRecovery,
};
