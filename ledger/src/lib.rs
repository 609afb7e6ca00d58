//! The replicated state machine: block execution, the Merkle state tree, cross-shard transactions and the mempool.
//!
//! The crate is pure. It reads through a [`Store`] that the caller supplies, and returns each block's writes as one
//! [`BlockCommit`], which the caller must persist atomically. [`MemoryStore`] serves tests and the simulator, and
//! `witan-storage` implements the trait on RocksDB.
//!
//! # Model
//!
//! - A [`Ledger`] holds one group's state: a map from keys to [`Entry`]s, each a [`Value`] and its [`Version`].
//! - Keys hash into 4,096 slots ([`slot_of`]), and each slot belongs to one shard ([`SlotMap`]). The root group owns no
//!   slots and holds the network's [`configuration`].
//! - [`Ledger::validate`] checks a proposed block's form and time before the vote. It never reads state.
//! - [`Ledger::execute`] applies a decided block. It yields [`Receipt`]s and the root of the state [`Tree`], which
//!   validators sign in the block's seal. The proofs in [`portable`] lead to that seal; `witan-light` verifies them.
//! - Cross-shard transactions use two-phase or three-phase commit ([`two_phase`]) with key [`locks`]. Their messages
//!   travel in ordered, exactly-once channels between groups, which are themselves part of the state.
//! - [`contracts`] are WebAssembly modules with keys that only they write. `witan-wasm` runs them.
//! - A [`snapshot`] holds the state at a sealed height, in parts that each verify against the seal.
//! - The [`Mempool`] holds transactions that wait for a block. It is bounded, local to a node and not replicated.
//!
//! # Guarantees and limits
//!
//! - Execution is deterministic: the result depends only on the previous state and the block.
//! - A transaction applies atomically and at most once. Transactions are strictly serializable across shards.
//! - A transaction that meets a lock or a full block budget is deferred: it gets no receipt, and a later block may
//!   carry it again. Execution never waits for a lock, so it cannot deadlock.
//! - State proofs are available only for the latest [`PROOF_WINDOW`] heights.
//!
//! # Layers
//!
//! Each uses only those before it: `model`, [`tree`], [`store`], `tables`, [`execute`], and then [`ledger`] with its
//! [`mempool`], [`reads`], [`snapshot`]s and [`export`]s. Modules such as [`two_phase`] and [`moves`] gather the public types of
//! one subject from those layers. Start reading at `ledger.rs`, then `execute/block.rs`.
//!
//! # Example: find the slot of a key
//!
//! Keys with the same text in their first pair of braces share a slot, so a transaction on them stays in one shard.
//!
//! ```
//! use witan_ledger::slot_of;
//! use witan_types::Key;
//!
//! // The slot is the first 12 bits of the SHA-256 hash.
//! assert_eq!(slot_of(&Key::from("abc")), 0xba7);
//! assert_eq!(slot_of(&Key::from("user:{42}:name")), slot_of(&Key::from("cart:{42}")));
//! ```

pub mod absence;
pub mod configuration;
pub mod contracts;
pub mod cost;
pub mod execute;
pub mod expiry;
pub mod export;
#[cfg(test)]
mod fixtures;
pub mod ledger;
pub mod memory_store;
pub mod mempool;
mod model;
pub mod moves;
pub mod portable;
pub mod reads;
pub mod records;
pub mod shards;
pub mod snapshot;
pub mod store;
mod tables;
pub mod tree;
pub mod two_phase;

pub use clock::{TimeVerdict, judge_time, median, propose_time};
pub use configuration::{EpochRecord, Member, UnsoundEpoch, ValidatorRecord};
pub use directory::Directory;
pub use error::LedgerError;
pub use execute::{Execution, StateView, Stopped};
pub use ledger::{
    Executed, Ledger, MAX_BLOCK_MESSAGES, MAX_ENVELOPES_BYTES, MAX_NAMED_BATCHES, PROOF_WINDOW, ProofWindow,
    StateTrees, Validity,
};
pub use memory_store::MemoryStore;
pub use mempool::{Limits, Mempool, Origin, Refusal};
pub use model::{clock, error, slots, value};
pub use portable::{
    EpochLink, MAX_LINKS, MAX_SLOT_BYTES, MAX_SLOT_ENTRIES, PortableEpoch, PortableOutcome, PortablePart,
    PortableReceipt, PortableSlotProof, PortableStateProof, SlotEntry,
};
pub use slots::{SLOTS, SlotMap, SlotSet, first_owner, first_slots, slot_of};
pub use store::{BlockCommit, ScanVisitor, Store};
pub use tables::{directory, locks};
pub use tree::{
    Job, MAX_PAGE_BYTES, PageId, PageStore, Paging, SavedTree, SlotMarker, SlotProof, SlotState, StateProof,
    Tree, TreeCheckpoint, Workers,
};
pub use value::{
    AbortReason, Entry, FailureReason, Participant, Parties, Read, Receipt, SentDecision, TransactionOutcome,
    Value, Version,
};
