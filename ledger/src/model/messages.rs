//! The messages that groups send each other through channels. The order of an enum's variants is part of the format.

pub(crate) mod moves;
pub(crate) mod repair;
pub(crate) mod shards;
pub(crate) mod three_phase;
pub(crate) mod two_phase;

use super::configuration::{ParametersRecord, Terms};
use super::rules::Rule;
use super::value::{FailureReason, Read};
use borsh::{BorshDeserialize, BorshSerialize};
use moves::MoveMessage;
use repair::RepairMessage;
use shards::ShardMessage;
use std::fmt::Debug;
use three_phase::ThreePhaseMessage;
use two_phase::{Answer, Decision, Refusal, Route};
use witan_types::envelope::MAX_MESSAGE_BYTES;
use witan_types::{Action, BlockId, FIRST_PROTOCOL, Height, SignedTransaction, TxId, Wire};

/// One message in a channel. Those of a transaction name the attempt they are about.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// From the coordinator: check, lock, and vote.
    Prepare {
        /// Which attempt, from 1.
        attempt: u64,
        /// Block time of the transaction's first execution at the coordinator; Unix milliseconds.
        since_ms: u64,
        /// The transaction, with its signer's signature.
        transaction: SignedTransaction,
    },
    /// From a participant: whether its part can be applied.
    Vote {
        /// Which transaction.
        id: TxId,
        /// Which attempt.
        attempt: u64,
        /// Its answer.
        answer: Answer,
    },
    /// From the coordinator: how the attempt ended.
    Decision {
        /// Which transaction.
        id: TxId,
        /// Which attempt.
        attempt: u64,
        /// How it ended.
        decision: Decision,
    },
    /// From the root group: use these parameters from the next block on.
    Configure(ParametersRecord),
    /// From the root group: the block that consumes this ends the epoch, and these terms follow.
    Close(Box<Terms>),
    /// From the first block of an epoch, to every other group. The envelope's seal names the epoch.
    Opened {
        /// The height and ID of the previous block.
        base: (Height, BlockId),
    },
    /// From the root group: a change to the allowed signers, their quotas or the write permissions.
    Access(Action),
    /// Like [`Message::Prepare`], for an attempt that does not follow the slot map of genesis.
    RoutedPrepare {
        /// Which attempt, from 1.
        attempt: u64,
        /// Block time of the transaction's first execution at the coordinator; Unix milliseconds.
        since_ms: u64,
        /// The transaction, with its signer's signature.
        transaction: SignedTransaction,
        /// The group that handles each of its slots.
        route: Route,
    },
    /// A step of a slot move.
    Move(MoveMessage),
    /// A step of adding or retiring a shard.
    Shard(ShardMessage),
    /// A step of three-phase commit.
    ThreePhase(ThreePhaseMessage),
    /// A step of repairing the channels between two shards.
    Repair(RepairMessage),
}

impl Message {
    pub(crate) fn is_prepare(&self) -> bool {
        matches!(self, Message::Prepare { .. } | Message::RoutedPrepare { .. })
    }

    /// The protocol version below which a group ignores it, as older releases do. Changes of permissions need none: they
    /// may arrive in the last block of an epoch, and must not be lost.
    pub(crate) fn protocol(&self) -> u32 {
        let expires = |read: &Read| read.entry.as_ref().is_some_and(|entry| entry.expires_at_ms().is_some());
        match self {
            Message::Prepare { transaction, .. } | Message::RoutedPrepare { transaction, .. }
                if Rule::Leases.applies_in(transaction.transaction.protocol()) =>
            {
                transaction.transaction.protocol()
            }
            Message::Access(action) if Rule::OpenBudget.applies_in(action.protocol()) => action.protocol(),
            Message::Vote { answer: Answer::Yes { reads }, .. } if reads.iter().any(expires) => {
                Rule::Leases.since()
            }
            Message::Vote { answer: Answer::No { refusal }, .. } => match refusal {
                Refusal::CheckFailed(_) => Rule::NamedChecks.since(),
                Refusal::CallFailed(_) | Refusal::Failed(FailureReason::CallFailed) => {
                    Rule::Contracts.since()
                }
                Refusal::Failed(FailureReason::OutOfBounds | FailureReason::KeyAbsent) => {
                    Rule::Leases.since()
                }
                Refusal::Failed(_) | Refusal::Conflict | Refusal::Full => FIRST_PROTOCOL,
            },
            Message::RoutedPrepare { .. } | Message::Move(_) | Message::Shard(_) => Rule::Moves.since(),
            Message::ThreePhase(_) => Rule::ThreePhase.since(),
            Message::Repair(_) => Rule::Repairs.since(),
            _ => FIRST_PROTOCOL,
        }
    }
}

impl Wire for Message {
    const MAX_BYTES: usize = MAX_MESSAGE_BYTES;
}
