//! Epoch records. A record has a group's engine, members and keys, so its hash suffices to verify the epoch's seals.

use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use witan_types::codec::{bounded, bounded_bytes, encode};
use witan_types::committee::MAX_VALIDATORS;
use witan_types::genesis::{GenesisGroup, GenesisValidator, MAX_NAME_BYTES};
use witan_types::{
    BlockId, Committee, EngineKind, Epoch, Genesis, GroupId, Hash, Height, NodeId, PublicKey, ValidatorIndex,
    Wire, sha256,
};

/// One validator, by its place among all.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ValidatorRecord {
    /// What it signs votes and seals with.
    pub key: PublicKey,
    /// Its network identity.
    pub node: NodeId,
    /// A name for people, in UTF-8.
    #[borsh(deserialize_with = "bounded_bytes::<MAX_NAME_BYTES, _>")]
    pub name: Vec<u8>,
}

impl ValidatorRecord {
    /// The record of a validator.
    pub fn of(validator: &GenesisValidator) -> ValidatorRecord {
        let GenesisValidator { name, key, node } = validator;
        ValidatorRecord { key: *key, node: *node, name: name.clone().into_bytes() }
    }
}

/// A validator that runs a group in an epoch.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Member {
    /// Its place among all validators.
    pub place: ValidatorIndex,
    /// The validator, as it is in this epoch.
    pub validator: ValidatorRecord,
}

impl Member {
    /// Whether the two share a place, a key or a node, and so cannot sit in one committee.
    pub(crate) fn overlaps(&self, other: &Member) -> bool {
        self.place == other.place
            || self.validator.key == other.validator.key
            || self.validator.node == other.validator.node
    }
}

/// One epoch of a group. Once written, it changes only when the epoch closes.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct EpochRecord {
    /// Which group.
    pub group: GroupId,
    /// Which of its epochs, from 1.
    pub epoch: Epoch,
    /// Its engine.
    pub engine: EngineKind,
    /// Its members, in the order of its committee.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub members: Vec<Member>,
    /// Its last block, once it is over.
    pub closed: Option<(Height, BlockId)>,
}

/// The reason for which an epoch's record is no valid committee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnsoundEpoch {
    /// Nobody could seal.
    #[error("it has no members")]
    NoMembers,
    /// Epochs count from 1.
    #[error("its number is 0, but epochs start at 1")]
    EpochZero,
    /// Anybody could seal.
    #[error("a member has a small-order key, whose signatures anyone can forge")]
    NobodysKey,
    /// One would count twice.
    #[error("two members share a key or an index")]
    SharedKey,
}

impl EpochRecord {
    /// The first epoch of a group; none if genesis names no such group.
    pub fn first(genesis: &Genesis, group: GroupId) -> Option<EpochRecord> {
        genesis.groups.iter().find(|entry| entry.id == group).map(|it| EpochRecord::of_genesis(genesis, it))
    }

    pub(crate) fn of_genesis(genesis: &Genesis, group: &GenesisGroup) -> EpochRecord {
        let places = 0..u16::try_from(genesis.validators.len()).unwrap_or(u16::MAX);
        let places = group.members.clone().unwrap_or_else(|| places.collect());
        let member = |place: u16| {
            let validator = genesis.validators.get(usize::from(place))?;
            Some(Member { place: ValidatorIndex(place), validator: ValidatorRecord::of(validator) })
        };
        EpochRecord {
            group: group.id,
            epoch: Epoch(1),
            engine: group.engine,
            members: places.into_iter().filter_map(member).collect(),
            closed: None,
        }
    }

    /// The hash that the previous epoch's last seal names. It covers the record as opened, so closing does not change it.
    pub fn hash(&self) -> Hash {
        let opened = EpochRecord { closed: None, ..self.clone() };
        sha256(&[b"witan epoch", &encode(&opened)])
    }

    /// The members' keys and the quorum rule.
    pub fn committee(&self) -> Committee {
        let keys = self.members.iter().map(|member| member.validator.key).collect();
        Committee::new(keys, self.engine.faults())
    }

    /// Checks that it forms a committee in which each member counts once.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn check(&self) -> Result<(), UnsoundEpoch> {
        if self.members.is_empty() {
            return Err(UnsoundEpoch::NoMembers);
        }
        if self.epoch.0 == 0 {
            return Err(UnsoundEpoch::EpochZero);
        }
        let keys: BTreeSet<PublicKey> = self.members.iter().map(|member| member.validator.key).collect();
        if keys.iter().any(PublicKey::is_of_small_order) {
            return Err(UnsoundEpoch::NobodysKey);
        }
        let places: BTreeSet<ValidatorIndex> = self.members.iter().map(|member| member.place).collect();
        let each_once = keys.len() == self.members.len() && places.len() == self.members.len();
        if each_once { Ok(()) } else { Err(UnsoundEpoch::SharedKey) }
    }
}

impl Wire for ValidatorRecord {
    const MAX_BYTES: usize = 32 + 32 + 4 + MAX_NAME_BYTES;
}

impl Wire for EpochRecord {
    const MAX_BYTES: usize =
        4 + 8 + 1 + (4 + MAX_VALIDATORS * (2 + ValidatorRecord::MAX_BYTES)) + (1 + 8 + 32);
}
