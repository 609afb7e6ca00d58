//! Consensus engines: pure state machines that agree on one sequence of blocks.
//!
//! An engine knows nothing of transactions, disks, sockets or clocks. Its host, the `witan-replica` crate, supplies
//! time, messages and payloads, and carries out the outputs. The same code therefore runs in a node and in the
//! deterministic simulator.
//!
//! | Engine | Fault model | Leader |
//! |---|---|---|
//! | [`hotstuff`] | Byzantine, fewer than a third of the members | rotates every round |
//! | [`pbft`] | Byzantine, fewer than a third of the members | rotates every 32 heights, and on a view change |
//! | [`raft`] | crashes, fewer than half of the members | elected for a term |
//! | [`paxos`] | crashes, fewer than half of the members | the owner of the highest ballot |
//! | [`primary_backup`] | crashes, all members but one | named by the root group |
//!
//! # The engine interface
//!
//! All implement [`engine::Engine`]:
//!
//! 1. [`engine::Engine::open`] starts an instance, or restores it from the records of its write-ahead log (WAL).
//! 2. [`engine::Engine::verify`] checks a message's sender, signatures and certificates. It is stateless, so it can run
//!    on any thread, and it is the only source of the [`engine::Verified`] messages that an engine accepts.
//! 3. [`engine::Engine::step`] takes one [`engine::Input`] and returns [`engine::Outputs`]: records to persist,
//!    messages to send, timers to set, requests for a payload or for validation, and decided blocks.
//!
//! # Guarantees and limits
//!
//! - Decided blocks are final, and are output in order and without gaps. After a restart, output resumes above the
//!   ledger's durable height.
//! - Safety requires the host to persist before it sends: a message may leave only when the records of its step and of
//!   all earlier steps are durable. Only [`engine::Outputs::at_once`] is exempt.
//! - The WAL is truncated only when the host reports a *stable* block: one that is sealed (a quorum has signed its
//!   execution result) and durable in the local ledger.
//! - Timers that change the leader run only while there is work, so an idle group is quiet.
//! - An instance serves one group for one epoch with a fixed committee. Engines have no reconfiguration protocol,
//!   though primary-backup obeys views that remove members.
//!
//! # Where to start
//!
//! Read [`engine`], then an engine's overview and its `rules.rs`, which holds only the safety predicates. The engines
//! share [`fetch`] and `tree.rs` (missing blocks and the block tree of the BFT engines), `chain.rs` (the log of the
//! crash-fault engines), [`replication`] (the normal case of Paxos and primary-backup), `pacing.rs` (backoff and rate
//! limits), [`fanout`] (vote collection in large groups), [`statement`] (what a host needs to skip surplus votes),
//! [`marks`] (the rule for linearizable reads that order no block), `verify.rs` (common message checks) and
//! `planted.rs` (the hook for mutants, which only tests can enable).
//!
//! With a remote signer, the BFT engines persist their statements unsigned (`blanks.rs`), and the signer's [`guard`]
//! decides whether to sign them.
//!
//! [`with_engine!`] registers the engines. [`kit`] tests any engine, and `examples/sequencer.rs` is a small one.

mod blanks;
mod chain;
pub mod engine;
pub mod equivocation;
pub mod fanout;
pub mod fetch;
pub mod guard;
pub mod hotstuff;
pub mod kit;
pub mod marks;
mod pacing;
pub mod paxos;
pub mod pbft;
mod planted;
pub mod primary_backup;
pub mod raft;
#[doc(hidden)]
pub mod registry;
pub mod replication;
pub mod statement;
mod tree;
mod verify;
