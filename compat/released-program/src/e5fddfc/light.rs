//! `witan-light`.

use std::ops::RangeInclusive;
use witan_ledger::EpochRecord;
use witan_ledger::configuration::ImposedEpoch;
use witan_light::{Checkpoint, LightError, Retired, Verifier};
use witan_types::{Epoch, GroupId, SealedHeader};

signatures! {
    Retired::Listed => fn(Vec<(GroupId, Epoch)>) -> Retired;
    Retired::Unlisted => fn(Option<u64>) -> Retired;
    Verifier::from_checkpoint_with => fn(&Checkpoint, &EpochRecord, Retired) -> Result<Verifier, LightError>;
    Verifier::lacks_retired_list => fn(&Verifier) -> bool;
    Verifier::check_not_retired => fn(&Verifier, GroupId, Epoch) -> Result<(), LightError>;
    Verifier::root_epochs => fn(&Verifier) -> RangeInclusive<Epoch>;
    Verifier::learn_root_recovery => fn(&mut Verifier, &SealedHeader, &ImposedEpoch) -> Result<(), LightError>;
}
