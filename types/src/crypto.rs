//! Keys and signatures, with domain separation.
//!
//! Every signature is judged by ZIP-215 (<https://zips.z.cash/zip-0215>), alone or in a batch, by one
//! implementation (ed25519-zebra), so that two nodes can't differ on what is valid. What is signed always starts with
//! a [`Domain`]: a vote can't be replayed in another group, epoch or role.

use crate::codec::encode_onto;
use crate::genesis::EngineKind;
use crate::hash::{Hash, sha256, sha256_each};
use crate::ids::{ChainId, Epoch, GroupId};
use borsh::{BorshDeserialize, BorshSerialize};
use ed25519_dalek::Signer as _;
use ed25519_zebra::batch;
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng as _;
use std::fmt;
use zeroize::Zeroize;

/// An ed25519 public key in its 32-byte encoding. Holding one says nothing about its validity: verification does.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub struct PublicKey(pub [u8; 32]);

impl std::hash::Hash for PublicKey {
    #[inline]
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        Hash(self.0).hash(state);
    }
}

/// The field's order, 2^255 - 19, little endian, with another last byte first.
const fn field_order_with(first: u8) -> [u8; 32] {
    let mut bytes = [0xff; 32];
    (bytes[0], bytes[31]) = (first, 0x7f);
    bytes
}

const fn small(number: u8) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes[0] = number;
    bytes
}

/// The y of each point of small order, little endian, without the bit for the sign of x: 0, 1, -1, those of order 8, and 0 and 1
/// once more above the field's order, which ZIP-215 takes as well.
const SMALL_ORDER: [[u8; 32]; 7] = [
    small(0),
    small(1),
    field_order_with(0xec),
    [
        0xc7, 0x17, 0x6a, 0x70, 0x3d, 0x4d, 0xd8, 0x4f, 0xba, 0x3c, 0x0b, 0x76, 0x0d, 0x10, 0x67, 0x0f, 0x2a,
        0x20, 0x53, 0xfa, 0x2c, 0x39, 0xcc, 0xc6, 0x4e, 0xc7, 0xfd, 0x77, 0x92, 0xac, 0x03, 0x7a,
    ],
    [
        0x26, 0xe8, 0x95, 0x8f, 0xc2, 0xb2, 0x27, 0xb0, 0x45, 0xc3, 0xf4, 0x89, 0xf2, 0xef, 0x98, 0xf0, 0xd5,
        0xdf, 0xac, 0x05, 0xd3, 0xc6, 0x33, 0x39, 0xb1, 0x38, 0x02, 0x88, 0x6d, 0x53, 0xfc, 0x05,
    ],
    field_order_with(0xed),
    field_order_with(0xee),
];

impl PublicKey {
    /// Whether it belongs to everybody: it has no secret, and ZIP-215 takes one signature under it for any message. 32 zero
    /// bytes are such a key. Nothing may be owned or decided by one.
    pub fn is_of_small_order(&self) -> bool {
        let mut y = self.0;
        y[31] &= 0x7f;
        SMALL_ORDER.contains(&y)
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "key {:?}", Hash(self.0))
    }
}

/// An ed25519 signature, 64 bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct Signature(pub [u8; 64]);

impl Signature {
    /// The placeholder for a signature that a remote signer has yet to make: see [`SecretKey::remote`].
    pub const BLANK: Signature = Signature([0; 64]);

    /// Whether this is [`Signature::BLANK`].
    pub fn is_blank(&self) -> bool {
        *self == Signature::BLANK
    }
}

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "signature {}…", hex::encode(self.0.get(..4).unwrap_or_default()))
    }
}

/// What a signature is for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub enum Role {
    /// A client's transaction. Group and epoch are zero: any group may execute it.
    Transaction,
    /// A validator's signed result of executing a block.
    Seal,
    /// A consensus message: the engine, its wire version and its message kind.
    Engine {
        /// Which engine.
        engine: EngineKind,
        /// The engine's wire version.
        version: u16,
        /// The engine's own number for the kind of message.
        message: u8,
    },
    /// A validator's word that it holds a batch of transactions.
    Batch,
}

/// Where a signature counts: the first part of everything that is signed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Domain {
    /// The network.
    pub chain: ChainId,
    /// The group, or 0 for a transaction.
    pub group: GroupId,
    /// The epoch, or 0 for a transaction.
    pub epoch: Epoch,
    /// What for.
    pub role: Role,
}

/// The first bytes of everything signed for Witan, so that a key shared with another system can't be tricked.
pub const SIGNING_PREFIX: &[u8; 8] = b"witan\0v1";

impl Domain {
    /// Splits [`Domain::signing_bytes`] into the domain and the encoded statement.
    pub fn split(signed: &[u8]) -> Option<(Domain, &[u8])> {
        let mut rest = signed.strip_prefix(SIGNING_PREFIX)?;
        Some((BorshDeserialize::deserialize(&mut rest).ok()?, rest))
    }

    /// The domain of transactions on `chain`.
    pub fn transaction(chain: ChainId) -> Domain {
        Domain { chain, group: GroupId(0), epoch: Epoch(0), role: Role::Transaction }
    }

    /// The bytes to sign for `statement` here: prefix, domain, statement.
    pub fn signing_bytes<T: BorshSerialize + ?Sized>(&self, statement: &T) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(512);
        bytes.extend_from_slice(SIGNING_PREFIX);
        encode_onto(self, &mut bytes);
        encode_onto(statement, &mut bytes);
        bytes
    }
}

/// One signature with what it claims to sign: an item of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signed {
    /// Who is said to have signed.
    pub key: PublicKey,
    /// The whole signed bytes, domain included.
    pub message: Vec<u8>,
    /// The signature.
    pub signature: Signature,
}

/// How signatures are made and judged. A network is always [`Scheme::Ed25519`]: genesis can't say otherwise.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Scheme {
    /// Ed25519 under ZIP-215.
    #[default]
    Ed25519,
    /// A keyed hash anyone can compute, for the simulator alone, where it makes most seeds 100 times faster.
    StandIn,
}

impl Scheme {
    /// Whether `signature` is `key`'s on `message`.
    pub fn verify(self, key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
        match self {
            Scheme::StandIn => stand_in(key, message) == *signature,
            Scheme::Ed25519 => ed25519_zebra::VerificationKey::try_from(key.0)
                .is_ok_and(|key| key.verify(&ed25519_zebra::Signature::from(signature.0), message).is_ok()),
        }
    }

    /// Checks many signatures at once, at about half the cost each, and returns the positions of the wrong ones,
    /// ascending. The verdict on each item is exactly [`Scheme::verify`]'s: a batch that fails is bisected.
    pub fn verify_batch(self, items: &[Signed]) -> Vec<usize> {
        let mut wrong = Vec::new();
        self.bisect(items, 0, &mut wrong);
        wrong
    }

    /// Whether none of them is wrong, without a search for those that are.
    pub fn are_all_valid(self, items: &[Signed]) -> bool {
        match items {
            [] => true,
            [item] => self.verify(&item.key, &item.message, &item.signature),
            _ => self.all_valid(items),
        }
    }

    fn bisect(self, items: &[Signed], offset: usize, wrong: &mut Vec<usize>) {
        if let [item] = items {
            if !self.verify(&item.key, &item.message, &item.signature) {
                wrong.push(offset);
            }
        } else if !items.is_empty() && !self.all_valid(items) {
            let (left, right) = items.split_at(items.len() / 2);
            self.bisect(left, offset, wrong);
            self.bisect(right, offset + left.len(), wrong);
        }
    }

    fn all_valid(self, items: &[Signed]) -> bool {
        match self {
            Scheme::StandIn => {
                items.iter().all(|item| self.verify(&item.key, &item.message, &item.signature))
            }
            Scheme::Ed25519 => {
                let mut together = BatchVerifier::default();
                items.iter().for_each(|item| together.add(item, &sha256(&[&item.message])));
                together.are_valid()
            }
        }
    }
}

/// Bytes of a batch's transcript that are hashed as one, beside others.
const HASHED_AS_ONE: usize = 1_024;

/// Ed25519 signatures that are verified together.
#[derive(Default)]
pub(crate) struct BatchVerifier {
    verifier: batch::Verifier,
    transcript: Vec<u8>,
}

impl BatchVerifier {
    /// Adds one, with the SHA-256 of what is said to be signed.
    pub(crate) fn add(&mut self, item: &Signed, digest: &Hash) {
        let key = ed25519_zebra::VerificationKeyBytes::from(item.key.0);
        let signature = ed25519_zebra::Signature::from(item.signature.0);
        self.verifier.queue((key, signature, &item.message));
        self.transcript.extend_from_slice(&item.key.0);
        self.transcript.extend_from_slice(&item.signature.0);
        self.transcript.extend_from_slice(digest.as_bytes());
    }

    /// Whether all of them are right. The coefficients of their linear combination must be out of the signers' control; drawn
    /// from hashes of the whole batch they are, and the same batch is judged the same way in every run.
    pub(crate) fn are_valid(self) -> bool {
        let parts = sha256_each(&self.transcript.chunks(HASHED_AS_ONE).collect::<Vec<_>>(), |part| part);
        let parts: Vec<u8> = parts.iter().flat_map(|hash| hash.0).collect();
        let seed = sha256(&[b"witan batch verification", &parts]);
        self.verifier.verify(ChaCha20Rng::from_seed(seed.0)).is_ok()
    }
}

fn stand_in(key: &PublicKey, message: &[u8]) -> Signature {
    let half = sha256(&[b"stand-in", &key.0, message]).0;
    let mut bytes = [0; 64];
    for (byte, source) in bytes.iter_mut().zip(half.iter().cycle()) {
        *byte = *source;
    }
    Signature(bytes)
}

/// A secret key. Its bytes are wiped when dropped and never shown.
#[derive(Clone)]
pub struct SecretKey {
    scheme: Scheme,
    secret: Secret,
}

#[derive(Clone)]
enum Secret {
    Local(ed25519_dalek::SigningKey),
    Remote(PublicKey),
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "secret of {:?}", self.public())
    }
}

impl SecretKey {
    /// The key of a 32-byte ed25519 seed.
    pub fn from_seed(mut seed: [u8; 32]) -> SecretKey {
        let signing = ed25519_dalek::SigningKey::from_bytes(&seed);
        seed.zeroize();
        SecretKey { scheme: Scheme::Ed25519, secret: Secret::Local(signing) }
    }

    /// A key whose secret a remote signer holds. Every signature that it makes is [`Signature::BLANK`].
    pub fn remote(public: PublicKey) -> SecretKey {
        SecretKey { scheme: Scheme::Ed25519, secret: Secret::Remote(public) }
    }

    /// Whether this key came from [`SecretKey::remote`].
    pub fn is_remote(&self) -> bool {
        matches!(self.secret, Secret::Remote(_))
    }

    /// The same key, signing under another scheme: for the simulator.
    pub fn under(mut self, scheme: Scheme) -> SecretKey {
        self.scheme = scheme;
        self
    }

    /// The seed, for storing the key. The caller wipes it.
    ///
    /// # Panics
    /// If the key is [remote](SecretKey::remote).
    pub fn seed(&self) -> [u8; 32] {
        match &self.secret {
            Secret::Local(signing) => signing.to_bytes(),
            Secret::Remote(public) => panic!("the seed of {public:?} is at a remote signer"),
        }
    }

    /// The public key.
    pub fn public(&self) -> PublicKey {
        match &self.secret {
            Secret::Local(signing) => PublicKey(signing.verifying_key().to_bytes()),
            Secret::Remote(public) => *public,
        }
    }

    /// Signs `statement` in `domain`.
    pub fn sign<T: BorshSerialize + ?Sized>(&self, domain: &Domain, statement: &T) -> Signature {
        self.sign_bytes(&domain.signing_bytes(statement))
    }

    /// Signs bytes that already start with their domain.
    pub fn sign_bytes(&self, message: &[u8]) -> Signature {
        match (&self.secret, self.scheme) {
            (Secret::Remote(_), _) => Signature::BLANK,
            (Secret::Local(signing), Scheme::Ed25519) => Signature(signing.sign(message).to_bytes()),
            (Secret::Local(_), Scheme::StandIn) => stand_in(&self.public(), message),
        }
    }
}
