//! What groups say to each other: those of a transaction, and the root group to all others.

use super::Route;
use crate::configuration::{ParametersRecord, Terms};
use crate::moves::MoveMessage;
use crate::shards::ShardMessage;
use crate::value::{FailureReason, Read};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::action::{FIRST_PROTOCOL, GENERATIONS_PROTOCOL, LEASES_PROTOCOL, MOVES_PROTOCOL};
use witan_types::codec::bounded;
use witan_types::envelope::MAX_MESSAGE_BYTES;
use witan_types::transaction::MAX_OPS;
use witan_types::{Action, BlockId, Height, SignedTransaction, TxId, Wire};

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
    /// From the root group: go by these parameters from the next block on.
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
}

impl Message {
    /// The protocol version below which a group ignores it, as older releases do. Changes of permissions need none: they
    /// may arrive in the last block of an epoch, and must not be lost.
    pub(crate) fn protocol(&self) -> u32 {
        let expires = |read: &Read| read.entry.as_ref().is_some_and(|entry| entry.expires_at_ms().is_some());
        match self {
            Message::Prepare { transaction, .. } | Message::RoutedPrepare { transaction, .. }
                if transaction.transaction.protocol() >= LEASES_PROTOCOL =>
            {
                transaction.transaction.protocol()
            }
            Message::Access(action) if action.protocol() >= GENERATIONS_PROTOCOL => action.protocol(),
            Message::Vote { answer: Answer::Yes { reads }, .. } if reads.iter().any(expires) => {
                LEASES_PROTOCOL
            }
            Message::Vote {
                answer:
                    Answer::No {
                        refusal:
                            Refusal::CheckFailed(_)
                            | Refusal::Failed(FailureReason::OutOfBounds | FailureReason::KeyAbsent),
                    },
                ..
            } => LEASES_PROTOCOL,
            Message::RoutedPrepare { .. } | Message::Move(_) | Message::Shard(_) => MOVES_PROTOCOL,
            _ => FIRST_PROTOCOL,
        }
    }
}

impl Wire for Message {
    const MAX_BYTES: usize = MAX_MESSAGE_BYTES;
}

/// What a participant answers.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Answer {
    /// Checked and locked until the decision.
    Yes {
        /// What the gets of its part return, in order.
        #[borsh(deserialize_with = "bounded::<MAX_OPS, _, _>")]
        reads: Vec<Read>,
    },
    /// Nothing is held here.
    No {
        /// Why.
        refusal: Refusal,
    },
}

/// Why a participant votes no.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Refusal {
    /// A lock or a claim stands in the way: a later attempt may go through.
    Conflict,
    /// Its part would fail.
    Failed(FailureReason),
    /// There is no room for it now, or it is asked at a wrong time: a later attempt may go through.
    Full,
    /// The check with this index fails, and the transaction has several.
    CheckFailed(u8),
}

/// How the coordinator ends an attempt.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Decision {
    /// All voted yes: apply, and release.
    Commit,
    /// Release; another attempt may follow.
    Abort,
    /// Release; no attempt follows, so the transaction claims nothing any more.
    GiveUp,
    /// Another transaction stood in the way of this one in some group. Release, and claim what was locked: the next attempt
    /// follows soon, and is not to meet younger ones here.
    StepBack,
}

impl Decision {
    /// Whether the coordinator may ask for another attempt.
    pub(crate) fn may_be_followed(self) -> bool {
        matches!(self, Decision::Abort | Decision::StepBack)
    }
}
