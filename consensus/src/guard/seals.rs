//! The guard's rule for seal shares (a validator's signatures on execution results): sign one result per height.

use super::{PlantedFault, Refusal, Verdict};
use crate::planted::Planted;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use witan_types::{Hash, Height};

/// The number of heights for which the guard remembers the execution result that it signed.
///
/// A node requests signatures at most this far above the newest quorum-signed result on its disk. If the node loses a
/// signature in a power failure, the guard therefore still remembers the result and can sign it again.
pub const SEAL_WINDOW: Height = 64;

/// The digest of the signed execution result at each of the last `SEAL_WINDOW` heights.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(super) struct Signed(BTreeMap<Height, Hash>);

impl Signed {
    /// The lowest height for which the guard still remembers what it signed.
    fn floor(&self) -> Height {
        self.0.last_key_value().map_or(0, |(highest, _)| highest.saturating_sub(SEAL_WINDOW - 1))
    }

    pub(super) fn admit(&mut self, height: Height, digest: Hash, planted: Planted<PlantedFault>) -> Verdict {
        match self.0.get(&height) {
            Some(signed) if *signed == digest && !planted.is(PlantedFault::RefusesRepeats) => {
                return Ok(false);
            }
            Some(_) if !planted.is(PlantedFault::SealsTwice) => return Err(Refusal::Conflict),
            None if height < self.floor() && !planted.is(PlantedFault::SealsBelowWindow) => {
                return Err(Refusal::Outdated);
            }
            _ => {}
        }
        self.0.insert(height, digest);
        self.0 = self.0.split_off(&self.floor());
        Ok(true)
    }
}
