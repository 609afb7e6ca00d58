//! Checkpoints, and the shards' epochs that ended before one.
//!
//! A seal does not show when it was signed, so the keys of an epoch that has ended can still sign any state at any of its
//! heights. A verifier therefore rejects every seal of such an epoch, not only those above its last block.

use crate::Verifier;
use crate::epochs::Eras;
use crate::error::LightError;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use witan_ledger::EpochRecord;
use witan_types::{ChainId, Epoch, GroupId, Hash, Height, Wire};

/// A trust anchor other than genesis: an epoch of the root group, from a source that the user trusts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Checkpoint {
    /// The network.
    pub chain: ChainId,
    /// Which epoch of its root group.
    pub epoch: Epoch,
    /// [`EpochRecord::hash`] of its record.
    pub hash: Hash,
}

impl Wire for Checkpoint {
    const MAX_BYTES: usize = 32 + 8 + 32;
}

/// What the source of a checkpoint says about the shards' epochs that had ended. It is trusted like the checkpoint.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Retired {
    /// The last such epoch of each shard that has one.
    Listed(Vec<(GroupId, Epoch)>),
    /// The source gave no list, only perhaps the root group's height, which defaults to that of the first epoch proof.
    /// An epoch is retired once a proof shows that it was closed by then. This misses the last epoch of a drained shard,
    /// and any epoch whose proof is older than its end. Without a height, it can also retire an epoch that ended after
    /// the checkpoint was taken.
    Unlisted(Option<Height>),
}

/// The epochs whose seals a verifier rejects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Retirements {
    /// The last retired epoch of each shard.
    through: BTreeMap<GroupId, Epoch>,
    is_unlisted: bool,
    /// The root group's height at a checkpoint without a list.
    height: Option<Height>,
}

impl Retirements {
    fn new(retired: Retired) -> Retirements {
        let mut new = Retirements::default();
        match retired {
            Retired::Listed(list) => list.into_iter().for_each(|(group, epoch)| new.retire(group, epoch)),
            Retired::Unlisted(height) => (new.is_unlisted, new.height) = (true, height),
        }
        new
    }

    fn retire(&mut self, group: GroupId, epoch: Epoch) {
        let through = self.through.entry(group).or_insert(epoch);
        *through = epoch.max(*through);
    }

    /// Notes a record that the root group wrote at `written` and proved at `proved`. `end` is the last height of the
    /// checkpoint's epoch, if known. Closing a record is the last write to it.
    pub(crate) fn observe(
        &mut self,
        record: &EpochRecord,
        written: Height,
        proved: Height,
        end: Option<Height>,
    ) {
        if self.is_unlisted {
            let height = (*self.height.get_or_insert(proved)).min(end.unwrap_or(Height::MAX));
            if record.group != GroupId::ROOT && record.closed.is_some() && written <= height {
                self.retire(record.group, record.epoch);
            }
        }
    }
}

impl Verifier {
    /// Starts at a checkpoint, and rejects the seals of epochs that ended before it. It trusts no genesis, so even the
    /// shards' first epochs must be proved to it ([`Verifier::learn_epoch`]).
    ///
    /// # Errors
    /// If the record is not the one that the checkpoint names, or defines no committee.
    pub fn from_checkpoint_with(
        checkpoint: &Checkpoint,
        record: &EpochRecord,
        retired: Retired,
    ) -> Result<Verifier, LightError> {
        let (group, epoch, found) = (record.group, record.epoch, record.hash());
        if (group, epoch, found) != (GroupId::ROOT, checkpoint.epoch, checkpoint.hash) {
            return Err(LightError::NotTheCheckpoint { group, epoch, found });
        }
        let mut eras = Eras::default();
        // The hash does not cover `closed`.
        eras.learn(&EpochRecord { closed: None, ..record.clone() })?;
        Ok(Verifier { chain: checkpoint.chain, eras, retirements: Retirements::new(retired) })
    }

    /// Starts at a checkpoint with [`Retired::Unlisted`], which **may trust the retired keys of shards**.
    ///
    /// # Errors
    /// If the record is not the one that the checkpoint names, or defines no committee.
    #[deprecated(note = "use `Verifier::from_checkpoint_with` and a list of retired epochs")]
    pub fn from_checkpoint(checkpoint: &Checkpoint, record: &EpochRecord) -> Result<Verifier, LightError> {
        Verifier::from_checkpoint_with(checkpoint, record, Retired::Unlisted(None))
    }

    /// Whether it started from a checkpoint with [`Retired::Unlisted`].
    pub fn lacks_retired_list(&self) -> bool {
        self.retirements.is_unlisted
    }

    /// Checks that a shard's epoch had not ended by the checkpoint. Every verification of a seal includes this.
    ///
    /// # Errors
    /// [`LightError::RetiredEpoch`] if it had.
    pub fn check_not_retired(&self, group: GroupId, epoch: Epoch) -> Result<(), LightError> {
        match self.retirements.through.get(&group) {
            Some(through) if epoch <= *through => Err(LightError::RetiredEpoch(group, epoch)),
            _ => Ok(()),
        }
    }
}
