//! The network's configuration, which is the whole state of the root group.

mod epoch;
mod open_budget;
mod roster;
mod terms;
mod write_rules;

pub use epoch::{EpochRecord, Member, UnsoundEpoch, ValidatorRecord};
pub use open_budget::{Meter, OpenBudget};
pub use roster::{GroupPlan, Roster, check_validator_name};
pub use terms::Terms;
pub use write_rules::{MAX_WRITE_GRANTS, MAX_WRITE_RULES, WriteRule, WriteRules};

use super::records::{Record, Records};
use super::runs::compress;
use super::slots::{SLOTS, SlotMap};
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::genesis::{MAX_OPERATORS, Parameters};
use witan_types::{Genesis, GroupId, Operators, ValidatorIndex, Wire};

/// The version of the configuration at genesis.
pub const FIRST_VERSION: u64 = 1;

/// The settings that operators may change, as the root group holds them.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Configuration {
    /// Ascends by one with each change.
    pub version: u64,
    /// The accounts that may change it.
    pub operators: Operators,
    /// The parameters of all groups.
    pub parameters: Parameters,
}

impl Configuration {
    pub(crate) fn first(genesis: &Genesis) -> Configuration {
        let (operators, parameters) = (genesis.operators.clone(), genesis.parameters.clone());
        Configuration { version: FIRST_VERSION, operators, parameters }
    }
}

/// The parameters of one version.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ParametersRecord {
    /// The version of the configuration that made them what they are.
    pub version: u64,
    /// The parameters.
    pub parameters: Parameters,
}

/// Consecutive slots of one owner.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SlotRun {
    /// The owner.
    pub owner: GroupId,
    /// The number of slots.
    pub slots: u16,
}

/// Which group owns each slot.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SlotMapRecord {
    /// Ascends with each change.
    pub version: u64,
    /// All slots from the first on.
    #[borsh(deserialize_with = "bounded::<{ SLOTS as usize }, _, _>")]
    pub owners: Vec<SlotRun>,
}

impl Wire for Configuration {
    const MAX_BYTES: usize = 8 + (4 + 32 * MAX_OPERATORS + 2) + 9 * 8;
}

impl Wire for ParametersRecord {
    const MAX_BYTES: usize = 8 + 9 * 8;
}

impl Wire for SlotMapRecord {
    const MAX_BYTES: usize = 8 + 4 + 6 * SLOTS as usize;
}

/// The records with which the root group starts.
pub(crate) fn at_genesis(genesis: &Genesis) -> Records {
    let mut records = Records::default();
    records.put(Record::Configuration, &Configuration::first(genesis));
    for (place, validator) in (0..).map(ValidatorIndex).zip(&genesis.validators) {
        records.put(Record::Validator(place), &ValidatorRecord::of(validator));
    }
    for group in &genesis.groups {
        let record = EpochRecord::of_genesis(genesis, group);
        records.put(Record::Epoch(record.group, record.epoch), &record);
    }
    records.put(Record::SlotMap, &SlotMapRecord::of(FIRST_VERSION, &SlotMap::first(genesis)));
    records
}

impl SlotMapRecord {
    pub(crate) fn of(version: u64, map: &SlotMap) -> SlotMapRecord {
        let runs = compress((0..SLOTS).map(|slot| map.owner_of_slot(slot)));
        SlotMapRecord {
            version,
            owners: runs.into_iter().map(|(slots, owner)| SlotRun { owner, slots }).collect(),
        }
    }
}
