//! Blocks: a payload, and a header that commits to the payload and to the parent block.

use crate::batch::{Batch, HeldBatch};
use crate::codec::{Wire, bounded, encode};
use crate::envelope::Envelope;
use crate::hash::{Hash, sha256};
use crate::identified::IdentifiedTransaction;
use crate::ids::{BlockId, ChainId, Epoch, GroupId, Height, ValidatorIndex};
use crate::merkle_list;
use borsh::{BorshDeserialize, BorshSerialize};

/// The maximum size of a payload, in bytes.
pub const MAX_PAYLOAD_BYTES: usize = 2 * 1024 * 1024;
/// The maximum number of batches one payload may hold.
pub const MAX_BATCHES: usize = 256;
/// The maximum number of envelopes one payload may hold.
pub const MAX_ENVELOPES: usize = 1024;

/// The part of a block that is hashed, chained and agreed on.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Header {
    /// The network.
    pub chain: ChainId,
    /// The group that the block belongs to.
    pub group: GroupId,
    /// The group's epoch.
    pub epoch: Epoch,
    /// The parent's height plus one.
    pub height: Height,
    /// The HotStuff round or Raft term in which the block was first proposed. It never changes afterwards. The other
    /// engines set it to 0.
    pub tag: u64,
    /// The id of the previous block.
    pub parent: BlockId,
    /// The member that built the block.
    pub proposer: ValidatorIndex,
    /// The block time in Unix milliseconds, strictly later than the parent's.
    pub time_ms: u64,
    /// The [`Payload::root`] of the block's payload.
    pub payload_root: Hash,
}

impl Header {
    /// The block's id: the hash of this header.
    pub fn id(&self) -> BlockId {
        BlockId(sha256(&[b"witan block", &encode(self)]))
    }
}

impl Wire for Header {
    const MAX_BYTES: usize = 256;
}

/// The body of a block: transactions, and messages from other groups.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Payload {
    /// Transactions, in order.
    #[borsh(deserialize_with = "bounded::<MAX_BATCHES, _, _>")]
    pub batches: Vec<Batch>,
    /// Messages from other groups, executed in order before the transactions.
    #[borsh(deserialize_with = "bounded::<MAX_ENVELOPES, _, _>")]
    pub envelopes: Vec<Envelope>,
}

impl Payload {
    /// The payload root that a header commits to: a hash of the Merkle roots of the batches and of the envelopes.
    pub fn root(&self) -> Hash {
        Payload::root_of(&self.batches, &self.envelopes_root())
    }

    /// Computes a payload root from the batches and the Merkle root of the envelopes.
    pub fn root_of(batches: &[Batch], envelopes_root: &Hash) -> Hash {
        let batches: Vec<Hash> = batches.iter().map(Batch::digest).collect();
        let batches_root = merkle_list::root(&batches);
        sha256(&[b"witan payload", batches_root.as_bytes(), envelopes_root.as_bytes()])
    }

    /// The Merkle root of the envelopes.
    pub fn envelopes_root(&self) -> Hash {
        let envelope = |envelope: &Envelope| sha256(&[b"witan envelope", &encode(envelope)]);
        merkle_list::root(&self.envelopes.iter().map(envelope).collect::<Vec<Hash>>())
    }

    /// The transactions of all inline batches, in execution order. Batches that the payload only refers to by name are
    /// skipped.
    pub fn transactions(&self) -> impl Iterator<Item = &IdentifiedTransaction> {
        self.batches.iter().flat_map(Batch::transactions)
    }

    /// The availability certificates of the batches that the payload refers to by name, in order.
    pub fn named(&self) -> impl Iterator<Item = &HeldBatch> {
        self.batches.iter().filter_map(Batch::named)
    }

    /// Whether all batches are inline.
    pub fn is_whole(&self) -> bool {
        self.named().next().is_none()
    }

    /// Whether the payload has no inline transactions, no references to batches and no messages from other groups.
    pub fn is_empty(&self) -> bool {
        let is_empty = |batch: &Batch| batch.named().is_none() && batch.transactions().is_empty();
        self.batches.iter().all(is_empty) && self.envelopes.is_empty()
    }
}

impl Wire for Payload {
    const MAX_BYTES: usize = MAX_PAYLOAD_BYTES;
}

/// A header with its payload. Decoding does not prove that they belong together: [`Block::is_consistent`] does.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Block {
    /// The header, which consensus agrees on.
    pub header: Header,
    /// The payload that the header commits to.
    pub payload: Payload,
}

impl Block {
    /// The block's id.
    pub fn id(&self) -> BlockId {
        self.header.id()
    }

    /// Whether the payload matches the header's payload root. The result is the same whether the payload holds its
    /// batches inline or refers to them by name.
    pub fn is_consistent(&self) -> bool {
        self.payload.root() == self.header.payload_root
    }

    /// Whether all batches are inline and the payload matches the header.
    pub fn is_whole(&self) -> bool {
        self.payload.is_whole() && self.is_consistent()
    }
}

impl Wire for Block {
    const MAX_BYTES: usize = MAX_PAYLOAD_BYTES + Header::MAX_BYTES;
}
