//! The replica: one consensus group on one node, as a deterministic state machine without I/O.
//!
//! A [`Replica`] combines a consensus engine with the group's ledger and mempool.
//! It adds everything that the engines have in common: transaction dissemination, block proposal and
//! validation, execution certificates, cross-group messaging and catch-up. A node without a vote runs the
//! same replica without an engine and follows the group by fetching sealed blocks.
//!
//! # Steps and effects
//!
//! The *host* is the node's event loop or the simulator. It opens a replica from persisted state with
//! [`open_member`], passes each [`Event`] to [`Group::step`] with the current time,
//! and applies the returned [`Effects`]: disk writes, messages, timers and client notifications. Completed
//! writes and fired timers come back as further events. Peer messages first pass through a
//! [`MessageVerifier`], which borrows no replica state and can run on other threads. The [`host`] module has the
//! logic that both hosts share.
//!
//! # Order, execute, seal
//!
//! 1. **Order.** Transactions enter the mempool and are forwarded to validators. A BFT group under load
//!    distributes them in batches, which a block references once a quorum has certified them as durable.
//!    The leader proposes a block, the members validate it, and the engine decides it.
//! 2. **Execute.** Decided blocks execute in height order, after any missing batches are fetched. Each result
//!    is written to the ledger and reported as [`Notice::Committed`].
//! 3. **Seal.** Each validator signs the execution result. A quorum of matching signatures is a *seal*, the
//!    execution certificate behind client proofs, cross-group messages and catch-up. Once a seal is durable,
//!    the consensus records and batches up to its block can be deleted.
//!
//! # Epochs
//!
//! An epoch ends with the block whose result names the next one. Once that block's seal is durable, the replica swaps
//! its engine and keeps its ledger and mempool. Only a replica from [`open_member`] votes after the first epoch, because
//! its host stores the [`LogHead`].
//!
//! # Remote signers
//!
//! A [remote](witan_types::SecretKey::remote) key leaves every statement blank. The host collects them with
//! [`Group::unsigned`], and returns the signer's answers as [`Event::Signed`].
//!
//! # Host obligations
//!
//! - Apply the fields of [`Effects`] in declaration order, and ledger writes in sequence order.
//! - Report [`Event::Durable`], [`Event::BatchesDurable`] and [`Event::LedgerDurable`] only after fsync. The
//!   replica withholds votes and batch acknowledgements until their data is durable, so an early report can
//!   cause equivocation or data loss after a power failure.
//! - On restart, supply all persisted records and batches and the last [`Truncation::stable`] in [`Open`].
//!   Pass the last [`Effects::head`] in [`Credentials`], and set `screens` if a key without records may have signed before.
//! - Authenticate the sender of each peer message, and verify client transactions before submitting them.
//! - Fire timers, keep [`Now::tick`] monotonic, and report peer connections and failed requests.
//!
//! The network may drop, delay, duplicate or reorder messages; the replica and its engine retransmit.
//!
//! # Purity
//!
//! The crate reads no clock, starts no thread and opens no file or socket. Time and the random seed are
//! inputs, and the ledger is read through the store that the host supplies. The same inputs therefore
//! produce the same effects, which lets the simulator run the production code and reproduce a run from its
//! seed. The crate's `clippy.toml` bans the usual clock, thread, file and socket calls, and the standard
//! hash maps and sets, whose iteration order varies between runs.
//!
//! The [`attack`] module and [`PlantedFault`] provide Byzantine behaviours and mutants for testing.

pub mod attack;
mod batches;
mod branch;
mod commit;
mod context;
mod deferred;
mod eligibility;
mod engine;
pub mod event;
mod faults;
pub mod host;
mod inspection;
mod log_head;
mod membership;
pub mod message;
mod peers;
mod pipeline;
mod pool;
mod propose;
mod relay;
mod replica;
mod retry;
mod screening;
mod signer;
mod signing;
mod stretch;
mod sync;
mod triage;
pub mod verify;
pub mod window;

pub use batches::MIN_BATCH_BYTES;
pub use batches::decode_stored_batch;
pub use branch::{Branch, Discounted};
pub use eligibility::{Abstention, Eligibility, Facts, Withheld};
pub use event::{
    Admission, Class, Effects, Event, FailureReport, LedgerWrite, Notice, Now, Outgoing, Recipient, Relay,
    Source, Ticket, Timer, Truncation, WriteSeq,
};
pub use faults::PlantedFault;
pub use inspection::Inspection;
pub use log_head::{LogHead, Standing};
pub use membership::Identity;
pub use message::Message;
#[expect(deprecated, reason = "released paths")]
pub use replica::{Group, GroupStatus, Open, Opened, Replica, open_group, open_group_screened, open_member};
pub use signer::SignerView;
pub use signing::{Credentials, founding_of};
pub use stretch::Stretch;
pub use triage::Triaged;
pub use verify::{
    MessageVerifier, NoCache, OtherGroup, ReadMessage, Rejection, Sent, SharedSignatures, SignatureCache,
    VerifiedMessage, learn_together, verify_together, wrong_signatures,
};
pub use witan_ledger::Origin;
