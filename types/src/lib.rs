//! The data types that all Witan crates share: ids, keys, signatures, the codec, transactions, blocks and seals.
//!
//! The crate is pure: it uses no clock, does no I/O and has no source of randomness. `docs/protocol.md` specifies the
//! formats, and `types/vectors` holds their test vectors.
//!
//! # Main types
//!
//! - [`Genesis`] defines a network: its validators, consensus groups and parameters. Its hash is the [`ChainId`].
//! - A [`Transaction`] is a list of [`Check`]s and [`Op`]s that apply atomically. It has an expiry instead of a nonce,
//!   and its [`TxId`] does not cover the signature.
//! - A [`Block`] is a [`Header`] and a [`Payload`]: batches of transactions, and [`Envelope`]s from other groups.
//! - A [`Committee`] lists a group's validators and derives the quorum size from its [`FaultModel`].
//! - A [`Seal`] is an execution certificate: a quorum's signatures on the [`Outcome`] of executing a block. It has the
//!   same form under every consensus engine.
//!
//! # Guarantees and limits
//!
//! - The [`Wire`] codec is borsh, so each value has exactly one encoding. Decoding rejects trailing bytes and enforces
//!   a size limit for each type.
//! - Signatures are ed25519, verified under ZIP-215 both singly and in batches. Every signed message starts with a
//!   [`Domain`], which prevents replay on another chain, or in another group, epoch or role.
//! - Decoding checks only structure and size. Check a transaction's form, signature, chain and expiry separately.
//!
//! Start reading at [`transaction`], then [`block`] and [`seal`].
//!
//! # Example: sign and verify a transaction
//!
//! ```
//! use witan_types::{Account, ChainId, Key, Op, Scheme, SecretKey, SignedTransaction, Transaction, Wire};
//!
//! let key = SecretKey::from_seed([7; 32]); // Use a random seed for a real key.
//! let transaction = Transaction {
//!     chain: ChainId::default(), // Use `Genesis::chain` for a real network.
//!     signer: Account(key.public()),
//!     salt: 1,
//!     expires_at_ms: 1_800_000_060_000,
//!     checks: vec![],
//!     ops: vec![Op::Put { key: Key::from("greeting"), value: b"hello".to_vec() }],
//! };
//! let bytes = transaction.sign(&key).encode();
//!
//! let received = SignedTransaction::decode(&bytes)?;
//! received.transaction.check_form()?;
//! assert!(received.verify(Scheme::Ed25519));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod account;
pub mod action;
pub mod batch;
pub mod block;
pub mod change;
pub mod codec;
pub mod committee;
pub mod contract;
pub mod crypto;
pub mod envelope;
pub mod force;
pub mod generation;
pub mod genesis;
pub mod hash;
pub mod identified;
pub mod ids;
pub mod lookup;
pub mod merkle_list;
#[cfg(feature = "schema")]
pub mod schema;
pub mod seal;
pub mod transaction;
mod verified;
pub mod view;

pub use account::Account;
pub use action::{Action, FIRST_PROTOCOL, LogId, NEWEST_PROTOCOL, Recovery, SlotAssignment, Survivor};
pub use batch::{Batch, BatchName, HeldBatch, Holders};
pub use block::{Block, Header, Payload};
pub use change::{Change, ChangeKind};
pub use codec::{CodecError, Wire};
pub use committee::{CertificateError, Claims, Committee, FaultModel, QuorumSignatures, SignerSet};
pub use crypto::{Domain, PublicKey, Role, Scheme, SecretKey, Signature, Signed};
pub use envelope::{Contents, Envelope};
pub use genesis::{EngineKind, Genesis, GenesisError, Operators};
pub use hash::{Hash, are_hashed_faster_together, sha256, sha256_each, sha256_pair, sha256_pairs};
pub use identified::{IdentifiedTransaction, bounded_transactions};
pub use ids::{BlockId, ChainId, Epoch, GroupId, Height, NodeId, TxId, ValidatorIndex};
pub use lookup::Lookup;
pub use seal::{Outcome, Seal, SealShare, SealedBlock, SealedHeader};
pub use transaction::{Check, Key, Op, SignedTransaction, Transaction, TransactionError};
pub use verified::{SignatureCounts, VerifiedSignatures};
pub use view::View;
