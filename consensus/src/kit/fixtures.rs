//! Keys, setups and seals for engine tests, and a seeded random source.

use crate::engine::{Engine, Instance, Setup};
use std::time::Duration;
use witan_types::{
    BlockId, ChainId, Committee, Epoch, GroupId, Hash, Header, Outcome, Payload, QuorumSignatures, Scheme,
    Seal, SealShare, SealedHeader, SecretKey, ValidatorIndex, sha256,
};

/// The tests' view timeout before any backoff.
pub const BASE_TIMEOUT: Duration = Duration::from_millis(1000);
/// The tests' default cap on the view timeout.
pub const MAX_TIMEOUT: Duration = Duration::from_millis(8000);

/// A small pseudorandom generator (splitmix64). The same seed gives the same run.
#[derive(Clone, Debug)]
pub struct Choices(pub u64);

impl Choices {
    /// A number below `bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound.max(1)
    }

    /// True with probability 1 / `times`.
    pub fn once_in(&mut self, times: u64) -> bool {
        self.below(times) == 0
    }

    /// A random index below `length`.
    pub fn place(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap()
    }
}

/// The key of the validator with index `place`.
pub fn key(place: usize, scheme: Scheme) -> SecretKey {
    SecretKey::from_seed([u8::try_from(place).unwrap() + 1; 32]).under(scheme)
}

/// A committee of `size` members.
pub fn committee<E: Engine>(size: usize, scheme: Scheme) -> Committee {
    let keys = (0..size).map(|place| key(place, scheme).public()).collect();
    Committee::new(keys, E::FAULTS).under(scheme)
}

/// The network, group and epoch of all tests.
pub fn instance() -> Instance {
    Instance { chain: ChainId(sha256(&[b"a test"])), group: GroupId(3), epoch: Epoch(2) }
}

/// The last block of the previous epoch, from which the tests start. Its `tag` (round or term) is non-zero, to catch an
/// engine that mistakes the tag for a round of the current epoch.
pub fn base() -> Header {
    let Instance { chain, group, .. } = instance();
    Header {
        chain,
        group,
        epoch: Epoch(1),
        height: 100,
        tag: 77,
        parent: BlockId::default(),
        proposer: ValidatorIndex(0),
        time_ms: 5_000,
        payload_root: Payload::default().root(),
    }
}

/// A validator's setup at the start of the epoch.
pub fn setup<E: Engine>(place: usize, size: usize, scheme: Scheme, seed: u64) -> Setup {
    Setup {
        instance: instance(),
        committee: committee::<E>(size, scheme),
        me: ValidatorIndex(u16::try_from(place).unwrap()),
        key: key(place, scheme),
        base: base(),
        stable: base(),
        stable_seal: None,
        proposers: Vec::new(),
        durable: base().height,
        base_timeout: BASE_TIMEOUT,
        max_timeout: MAX_TIMEOUT,
        seed,
    }
}

/// Adds a seal to `header`: the signatures of all `size` members on the block's execution result. The signatures must
/// be valid, because engines may send the seal to peers as proof of finality.
pub fn sealed(header: &Header, size: usize, scheme: Scheme) -> SealedHeader {
    let outcome = Outcome {
        chain: header.chain,
        group: header.group,
        epoch: header.epoch,
        height: header.height,
        block_id: header.id(),
        state_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        outbox_root: Hash::ZERO,
        next_epoch: None,
    };
    let sign = |place: usize| {
        let validator = ValidatorIndex(u16::try_from(place).unwrap());
        (validator, SealShare::sign(outcome.clone(), validator, &key(place, scheme)).signature)
    };
    let signatures = QuorumSignatures::collect((0..size).map(sign));
    SealedHeader { header: header.clone(), seal: Seal { outcome, signatures } }
}
