//! Keys and signatures, with domain separation.
//!
//! Every signature is verified under ZIP-215 (<https://zips.z.cash/zip-0215>), singly or in a batch, by one
//! implementation (ed25519-zebra), so nodes can't disagree on validity. Every signed message starts with a [`Domain`],
//! so a vote can't be replayed in another group, epoch or role.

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

/// An ed25519 public key in its 32-byte encoding. The bytes are not validated until a signature is verified.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, BorshSerialize, BorshDeserialize)]
pub struct PublicKey(pub [u8; 32]);

impl std::hash::Hash for PublicKey {
    #[inline]
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        Hash(self.0).hash(state);
    }
}

/// The field order 2^255 - 19 in little endian, with its least significant byte (0xed) replaced by `first`.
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

/// The y coordinates of all small-order points, in little endian without the sign bit of x. They are 0, 1, -1, the two
/// values for points of order 8, and p and p + 1, where p is the field order. ZIP-215 accepts p and p + 1 as
/// non-canonical encodings of 0 and 1.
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
    /// Whether the key is a small-order point, such as 32 zero bytes. Under ZIP-215 anyone can forge a signature for
    /// such a key on any message, so the key must never authorize a transaction or a vote.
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

/// The purpose of a signature.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub enum Role {
    /// A client's transaction. Any group may execute a transaction, so its signing domain has group 0 and epoch 0.
    Transaction,
    /// A validator's signed result of executing a block.
    Seal,
    /// A consensus message: the engine, its wire version and its message kind.
    Engine {
        /// The engine.
        engine: EngineKind,
        /// The engine's wire version.
        version: u16,
        /// The engine's own number for the kind of message.
        message: u8,
    },
    /// A validator's acknowledgement that it stores a batch of transactions.
    Batch,
}

/// The context in which a signature is valid. It precedes every signed statement.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Domain {
    /// The network.
    pub chain: ChainId,
    /// The group, or 0 for a transaction.
    pub group: GroupId,
    /// The epoch, or 0 for a transaction.
    pub epoch: Epoch,
    /// The purpose of the signature.
    pub role: Role,
}

/// The prefix of every signed message. It prevents cross-protocol replay if a key is also used in another system.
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

    /// The bytes to sign for `statement` in this domain: the prefix, the domain and the statement.
    pub fn signing_bytes<T: BorshSerialize + ?Sized>(&self, statement: &T) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(512);
        bytes.extend_from_slice(SIGNING_PREFIX);
        encode_onto(self, &mut bytes);
        encode_onto(statement, &mut bytes);
        bytes
    }
}

/// A signature with its key and message: one item of a batch verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signed {
    /// The key of the claimed signer.
    pub key: PublicKey,
    /// The exact bytes that were signed, including the domain.
    pub message: Vec<u8>,
    /// The signature.
    pub signature: Signature,
}

/// A signature scheme. Real networks always use [`Scheme::Ed25519`]: genesis can't select another.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Scheme {
    /// Ed25519 under ZIP-215.
    #[default]
    Ed25519,
    /// An insecure hash of the public key and message. Simulator only: it makes most runs 100 times faster.
    StandIn,
}

impl Scheme {
    /// Whether `signature` is a valid signature on `message` under `key`.
    pub fn verify(self, key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
        match self {
            Scheme::StandIn => stand_in(key, message) == *signature,
            Scheme::Ed25519 => ed25519_zebra::VerificationKey::try_from(key.0)
                .is_ok_and(|key| key.verify(&ed25519_zebra::Signature::from(signature.0), message).is_ok()),
        }
    }

    /// Verifies a batch, at about half the cost per signature, and returns the indices of the invalid items in
    /// ascending order. A failed batch is bisected, so each item gets the same result as from [`Scheme::verify`].
    pub fn verify_batch(self, items: &[Signed]) -> Vec<usize> {
        let mut invalid = Vec::new();
        self.bisect(items, 0, &mut invalid);
        invalid
    }

    /// Whether all signatures are valid. Unlike [`Scheme::verify_batch`], this does not locate the invalid ones.
    pub fn are_all_valid(self, items: &[Signed]) -> bool {
        match items {
            [] => true,
            [item] => self.verify(&item.key, &item.message, &item.signature),
            _ => self.all_valid(items),
        }
    }

    fn bisect(self, items: &[Signed], offset: usize, invalid: &mut Vec<usize>) {
        if let [item] = items {
            if !self.verify(&item.key, &item.message, &item.signature) {
                invalid.push(offset);
            }
        } else if !items.is_empty() && !self.all_valid(items) {
            let (left, right) = items.split_at(items.len() / 2);
            self.bisect(left, offset, invalid);
            self.bisect(right, offset + left.len(), invalid);
        }
    }

    fn all_valid(self, items: &[Signed]) -> bool {
        match self {
            Scheme::StandIn => {
                items.iter().all(|item| self.verify(&item.key, &item.message, &item.signature))
            }
            Scheme::Ed25519 => {
                let mut verifier = BatchVerifier::default();
                items.iter().for_each(|item| verifier.add(item, &sha256(&[&item.message])));
                verifier.are_valid()
            }
        }
    }
}

/// Batch verification hashes a transcript of all keys, signatures and message digests in the batch. The transcript is
/// split into chunks of this size, so that the chunks can be hashed in parallel SIMD lanes.
const TRANSCRIPT_CHUNK_BYTES: usize = 1_024;

/// Ed25519 signatures that are verified together.
#[derive(Default)]
pub(crate) struct BatchVerifier {
    verifier: batch::Verifier,
    transcript: Vec<u8>,
}

impl BatchVerifier {
    /// Queues a signature. `digest` must be the SHA-256 of `item.message`.
    pub(crate) fn add(&mut self, item: &Signed, digest: &Hash) {
        let key = ed25519_zebra::VerificationKeyBytes::from(item.key.0);
        let signature = ed25519_zebra::Signature::from(item.signature.0);
        self.verifier.queue((key, signature, &item.message));
        self.transcript.extend_from_slice(&item.key.0);
        self.transcript.extend_from_slice(&item.signature.0);
        self.transcript.extend_from_slice(digest.as_bytes());
    }

    /// Whether all queued signatures are valid. Batch verification checks a random linear combination of the
    /// signatures' equations. The coefficients are derived from a hash of the whole batch, so signers cannot choose
    /// them and the result is deterministic.
    pub(crate) fn are_valid(self) -> bool {
        let parts =
            sha256_each(&self.transcript.chunks(TRANSCRIPT_CHUNK_BYTES).collect::<Vec<_>>(), |part| part);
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
    /// Derives a secret key from a 32-byte ed25519 seed.
    pub fn from_seed(mut seed: [u8; 32]) -> SecretKey {
        let signing = ed25519_dalek::SigningKey::from_bytes(&seed);
        seed.zeroize();
        SecretKey { scheme: Scheme::Ed25519, secret: Secret::Local(signing) }
    }

    /// A placeholder for a key held by a remote signer. Signing with the placeholder returns [`Signature::BLANK`].
    pub fn remote(public: PublicKey) -> SecretKey {
        SecretKey { scheme: Scheme::Ed25519, secret: Secret::Remote(public) }
    }

    /// Whether this key came from [`SecretKey::remote`].
    pub fn is_remote(&self) -> bool {
        matches!(self.secret, Secret::Remote(_))
    }

    /// Sets the signature scheme, for the simulator.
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
