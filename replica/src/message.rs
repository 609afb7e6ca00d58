//! Wire messages between the replicas of a group.

use crate::branch::Branch;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_consensus::marks::Mark;
use witan_ledger::configuration::{Certificate, SignedRecovery};
use witan_types::batch::MAX_BATCH_TRANSACTIONS;
use witan_types::codec::{bounded, bounded_bytes, encode};
use witan_types::genesis::MAX_GROUPS;
use witan_types::{
    BatchName, Envelope, Epoch, GroupId, Hash, Height, HeldBatch, IdentifiedTransaction, Seal, SealShare,
    SealedBlock, SealedHeader, Signature, ValidatorIndex, Wire, bounded_transactions,
};

/// Maximum size of an encoded message, in bytes.
pub const MAX_MESSAGE_BYTES: usize = 4 * 1024 * 1024 - 64;
/// Maximum number of transactions in a message.
pub const MAX_RELAYED: usize = 4096;
/// Maximum bytes of transactions in a message that this node sends, unless a single transaction is larger.
const CHUNK_BYTES: usize = 128 * 1024;
/// Maximum number of batches in a request.
pub const MAX_BATCHES_ASKED: usize = 64;
/// Maximum number of seal shares or seals in a message.
pub const MAX_SHARES: usize = 64;
/// Maximum number of blocks in a response.
pub const MAX_BLOCKS: usize = 128;
/// Size limit of a response with blocks or batches, in bytes.
pub const BLOCKS_BYTES: usize = 2 * 1024 * 1024;

/// A node's periodic status. Peers use it to detect that they are behind and to estimate the group's clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Heartbeat {
    /// The sender's wall clock, Unix milliseconds.
    pub wall_ms: u64,
    /// The sender's latest executed height.
    pub executed: Height,
    /// The sender's latest sealed height.
    pub sealed: Height,
    /// Whether the sender votes. A validator that lost its consensus records follows without voting.
    pub votes: bool,
    /// Whether the sender can reach a quorum of voting validators.
    pub reaches_quorum: bool,
}

/// A message between replicas of one group.
#[expect(
    clippy::large_enum_variant,
    reason = "messages are made and consumed one by one, never stored in numbers"
)]
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// An encoded engine message.
    Engine(#[borsh(deserialize_with = "bounded_bytes::<MAX_MESSAGE_BYTES, _>")] Vec<u8>),
    /// Transactions for the mempool.
    Transactions(
        #[borsh(deserialize_with = "bounded_transactions::<MAX_RELAYED, _>")] Vec<IdentifiedTransaction>,
    ),
    /// Acknowledges a request that needs no other response. It does not imply that forwarded transactions
    /// were admitted: the node that received them from the client retransmits them until they are final or
    /// expired.
    Accepted,
    /// Seal shares.
    Shares {
        /// Whether this is a retransmission. If so, a receiver that has the seals responds with them.
        again: bool,
        /// The shares.
        #[borsh(deserialize_with = "bounded::<MAX_SHARES, _, _>")]
        shares: Vec<SealShare>,
    },
    /// Seals for a peer that is still collecting shares for them.
    Seals(#[borsh(deserialize_with = "bounded::<MAX_SHARES, _, _>")] Vec<Seal>),
    /// The sender's status. Sent as a request, it asks for the receiver's status.
    Heartbeat(Heartbeat),
    /// Requests sealed blocks.
    BlocksRequest {
        /// The first height wanted.
        from: Height,
    },
    /// Consecutive sealed blocks in ascending order. Empty if the sender has none to serve.
    Blocks(#[borsh(deserialize_with = "bounded::<MAX_BLOCKS, _, _>")] Vec<SealedBlock>),
    /// A sealed header, gossiped to nodes outside the group.
    SealedHeader(SealedHeader),
    /// A cross-group envelope, from a member of the source group to a member of this group that does not run
    /// the source.
    Envelope(Arc<Envelope>),
    /// A batch created by the sender, for the receiver to persist and acknowledge.
    Batch(#[borsh(deserialize_with = "bounded_transactions::<MAX_RELAYED, _>")] Vec<IdentifiedTransaction>),
    /// Acknowledges to a batch's author that the sender has persisted the batch.
    BatchHeld {
        /// The batch.
        name: BatchName,
        /// The acknowledging validator.
        by: ValidatorIndex,
        /// The validator's signature over the batch name.
        signature: Signature,
    },
    /// An availability certificate: a quorum has persisted the batch, so blocks may reference it.
    BatchReady(HeldBatch),
    /// Requests batches by digest.
    BatchesRequest(#[borsh(deserialize_with = "bounded::<MAX_BATCHES_ASKED, _, _>")] Vec<Hash>),
    /// The requested batches that the sender has.
    Batches(#[borsh(deserialize_with = "bounded::<MAX_BATCHES_ASKED, _, _>")] Vec<BatchContents>),
    /// A recovery of the root group, for a peer whose chain ends at its last kept block.
    Recovery(Box<Certificate>),
    /// A recovery of the root group for a peer that supports protocol version 6.
    Recovered {
        /// The recovery.
        recovery: Box<SignedRecovery>,
        /// A seal of its epoch. Without one, only a peer whose chain ends at the last kept block accepts it.
        seal: Option<Box<Seal>>,
    },
    /// The sender's branch, for a peer that supports protocol version 6. As a request, it asks for the receiver's.
    Branch(Branch),
    /// Asks a peer that supports protocol version 6 for its marks. The host answers for all its replicas.
    Poll {
        /// A number that the sender never uses again.
        nonce: u64,
        /// The shards.
        #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
        groups: Vec<GroupId>,
    },
    /// The answer to a poll. It is unsigned, and counts only for the authenticated sender.
    Marks {
        /// The poll's nonce.
        nonce: u64,
        /// The marks in those shards in which the sender has one.
        #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
        marks: Vec<GroupMark>,
    },
}

/// A member's [mark](witan_consensus::marks) in one shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct GroupMark {
    /// The shard.
    pub group: GroupId,
    /// A hash of the epoch's number, base block and log IDs. The number alone can repeat after a recovery.
    pub epoch: Hash,
    /// The mark.
    pub mark: Mark,
}

/// The transactions of one batch, bounded like a batch inside a block.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct BatchContents(
    #[borsh(deserialize_with = "bounded_transactions::<MAX_BATCH_TRANSACTIONS, _>")]
    pub  Vec<IdentifiedTransaction>,
);

/// The Borsh variant tags of [`Message::Transactions`] and [`Message::Batch`].
const TRANSACTIONS: [u8; 2] = [1, 10];
/// The tag of [`Message::Engine`].
const ENGINE: u8 = 0;
/// The tags of [`Message::Shares`] and [`Message::Seals`].
const ABOUT_SEALS: [u8; 2] = [3, 4];
/// The tags of the messages that only count in one epoch: engine messages, shares, seals, and batches with their
/// acknowledgements and certificates.
const EPOCH_BOUND: [u8; 6] = [0, 3, 4, 10, 11, 12];
/// The first byte of a message that is prefixed with its epoch. No [`Message`] has this tag.
const IN_EPOCH: u8 = 0xf0;

/// Prefixes an encoded message with the sender's epoch, if that is not the first and the message counts only in it.
pub fn tag_epoch(epoch: Epoch, bytes: Arc<[u8]>) -> Arc<[u8]> {
    match epoch > Epoch(1) && bytes.first().is_some_and(|tag| EPOCH_BOUND.contains(tag)) {
        true => [&[IN_EPOCH][..], &epoch.0.to_le_bytes(), &bytes].concat().into(),
        false => bytes,
    }
}

/// Splits off the prefix of [`tag_epoch`]. Without one, the epoch is the first.
pub fn split_epoch(bytes: &[u8]) -> (Epoch, &[u8]) {
    let tagged = bytes.strip_prefix(&[IN_EPOCH]).and_then(<[u8]>::split_first_chunk);
    tagged.map_or((Epoch(1), bytes), |(epoch, message)| (Epoch(u64::from_le_bytes(*epoch)), message))
}

impl Message {
    /// Whether the message counts only in the epoch in which it was sent.
    pub(crate) fn is_epoch_bound(&self) -> bool {
        use Message::{Batch, BatchHeld, BatchReady, Engine, Seals, Shares};
        matches!(self, Engine(_) | Shares { .. } | Seals(_) | Batch(_) | BatchHeld { .. } | BatchReady(_))
    }

    /// Whether `bytes` look like a message with client transactions, going by the tag alone. Such messages
    /// are expensive to verify and none is urgent, so the host may queue many. Messages larger than members
    /// send are excluded, to keep them out of that queue.
    pub fn brings_transactions(bytes: &[u8]) -> bool {
        let (_, bytes) = split_epoch(bytes);
        bytes.len() <= 2 * CHUNK_BYTES && bytes.first().is_some_and(|first| TRANSACTIONS.contains(first))
    }

    /// The engine's message inside an encoded [`Message::Engine`]. Its length prefix is not checked.
    pub(crate) fn engine_bytes(bytes: &[u8]) -> Option<&[u8]> {
        bytes.strip_prefix(&[ENGINE])?.get(size_of::<u32>()..)
    }

    /// Whether `bytes` look like seal shares or seals, going by the tag alone.
    pub(crate) fn is_about_seals(bytes: &[u8]) -> bool {
        bytes.first().is_some_and(|tag| ABOUT_SEALS.contains(tag))
    }

    /// Encodes the message into a buffer that all recipients share.
    pub fn bytes(&self) -> Arc<[u8]> {
        encode(self).into()
    }
}

impl Wire for Message {
    const MAX_BYTES: usize = MAX_MESSAGE_BYTES;
}

/// Splits transactions into chunks that each fit in a message.
pub(crate) fn chunks(list: Vec<IdentifiedTransaction>) -> Vec<Vec<IdentifiedTransaction>> {
    let (mut chunks, mut chunk, mut bytes) = (Vec::new(), Vec::new(), 0);
    for tx in list {
        if !chunk.is_empty() && (bytes + tx.size() > CHUNK_BYTES || chunk.len() == MAX_RELAYED) {
            chunks.push(std::mem::take(&mut chunk));
            bytes = 0;
        }
        bytes += tx.size();
        chunk.push(tx);
    }
    chunks.extend((!chunk.is_empty()).then_some(chunk));
    chunks
}
