//! Envelopes: messages from one group to another, in channel order, authenticated by the sender's seal.

use crate::codec::{Wire, bounded, encode};
use crate::hash::{Hash, sha256};
use crate::ids::GroupId;
use crate::merkle_list::ListProof;
use crate::seal::Seal;
use borsh::{BorshDeserialize, BorshSerialize};
use std::io::{Read, Result as IoResult};

/// The maximum number of messages that one block may send to one group.
pub const MAX_ENVELOPE_MESSAGES: usize = 4096;
/// The maximum size of a message between groups, in bytes. Two-phase commit needs large messages: its prepare carries a
/// whole transaction, and its vote carries the values that the transaction read.
pub const MAX_MESSAGE_BYTES: usize = 320 * 1024;
/// The maximum size of the contents of an envelope, in bytes.
pub const MAX_CONTENTS_BYTES: usize = 640 * 1024;

/// All messages that one block sends to one other group.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Contents {
    /// The receiving group.
    pub destination: GroupId,
    /// The position of the first message in the channel. Positions count from 0, without gaps.
    pub first: u64,
    /// Cumulative acknowledgement for the reverse channel: the number of messages from `destination` that the sending
    /// group has consumed. `destination` may discard those messages.
    pub consumed: u64,
    /// The messages, in order. Empty if the envelope is only an acknowledgement.
    #[borsh(deserialize_with = "messages")]
    pub messages: Vec<Vec<u8>>,
}

/// A message whose length is limited during decoding.
struct Message(Vec<u8>);

impl BorshDeserialize for Message {
    fn deserialize_reader<R: Read>(reader: &mut R) -> IoResult<Message> {
        crate::codec::bounded_bytes::<MAX_MESSAGE_BYTES, R>(reader).map(Message)
    }
}

fn messages<R: Read>(reader: &mut R) -> IoResult<Vec<Vec<u8>>> {
    let messages = bounded::<MAX_ENVELOPE_MESSAGES, Message, R>(reader)?;
    Ok(messages.into_iter().map(|Message(bytes)| bytes).collect())
}

impl Contents {
    /// The leaf hash of these contents in the Merkle list of the block's outbox.
    pub fn leaf(&self) -> Hash {
        sha256(&[b"witan outbox", &encode(self)])
    }

    /// The channel position after the last message.
    pub fn next(&self) -> u64 {
        self.first.saturating_add(self.messages.len() as u64)
    }
}

impl Wire for Contents {
    const MAX_BYTES: usize = MAX_CONTENTS_BYTES;
}

/// A block's messages to another group, with the seal and Merkle proof that authenticate them.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Envelope {
    /// The seal of the sender's block.
    pub seal: Seal,
    /// The messages and the acknowledgement.
    pub contents: Contents,
    /// The inclusion proof of `contents` under the seal's outbox root.
    pub proof: ListProof,
}

impl Envelope {
    /// The sending group.
    pub fn source(&self) -> GroupId {
        self.seal.outcome.group
    }

    /// Whether the seal covers the contents. The caller must verify the seal's signatures separately.
    pub fn is_consistent(&self) -> bool {
        self.proof.root(&self.contents.leaf()) == Some(self.seal.outcome.outbox_root)
    }
}

impl Wire for Envelope {
    const MAX_BYTES: usize = Seal::MAX_BYTES + Contents::MAX_BYTES + ListProof::MAX_BYTES;
}
