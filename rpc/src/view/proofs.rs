//! Answers that carry proofs of more than one key: whole slots, light blocks, epochs.

use super::{Encoded, ProofView, ReadPoint, ScanItem};
use crate::encoding::Encoding;
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::schema::Hex;
use witan_types::{
    BlockId, ChainId, EngineKind, Epoch, FaultModel, GroupId, Hash, Height, NodeId, SealedHeader,
    ValidatorIndex, Wire,
};

/// The format of proofs of whole slots.
pub const SLOT_PROOF_FORMAT: &str = "witan-slot-proof-1";
/// The format of proofs of how transactions ended.
pub const OUTCOME_PROOF_FORMAT: &str = "witan-outcome-proof-1";
/// The format of proofs of who runs a group in an epoch.
pub const EPOCH_PROOF_FORMAT: &str = "witan-epoch-proof-1";

/// The contents of a slot: the result of `state_getSlot`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SlotView {
    /// The slot.
    pub slot: u16,
    /// Every key in the slot with its value, in ascending order.
    pub items: Vec<ScanItem>,
    /// Where the read stands.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// The proof, if requested.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub proof: Option<ProofView>,
    /// Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}

impl Encoded for SlotView {
    fn write_as(&mut self, encoding: Encoding) {
        self.proof.iter_mut().for_each(|proof| proof.write_as(encoding));
        self.items.iter_mut().for_each(|item| item.write_as(encoding));
    }
}

/// Bytes in a list, always as `0x` hex.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct HexBytes(
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub Vec<u8>,
);

/// A block header with the data needed to verify it: the result of `chain_getLightBlock`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LightBlockView {
    /// The chain id.
    #[serde(with = "text")]
    #[schemars(with = "ChainId")]
    pub chain: ChainId,
    /// The group that the block belongs to.
    pub group: GroupId,
    /// Its height.
    pub height: Height,
    /// Its id.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub block_id: BlockId,
    /// The parent block's id.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub parent: BlockId,
    /// Fixed at first proposal: HotStuff's round, Raft's term, otherwise 0.
    pub tag: u64,
    /// The group's epoch.
    pub epoch: Epoch,
    /// The proposer's index in the committee.
    pub proposer: ValidatorIndex,
    /// Its block time, Unix milliseconds.
    pub time_ms: u64,
    /// The Merkle root of the payload.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub payload_root: Hash,
    /// The state root after the block.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub state_root: Hash,
    /// The receipts root.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub receipts_root: Hash,
    /// The root of the block's messages to other groups.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub outbox_root: Hash,
    /// The next epoch's record, if the block ends its epoch.
    #[serde(with = "text::option")]
    #[schemars(with = "Option<Hash>")]
    pub next_epoch: Option<Hash>,
    /// The signers' committee indexes, in ascending order.
    pub signers: Vec<ValidatorIndex>,
    /// The header and seal in their wire format, for offline verification.
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub encoded: Vec<u8>,
    /// The root group's epoch changes in their wire format, oldest first. Each has the last block of one epoch and the
    /// record of the next. Empty during the first epoch.
    pub epochs: Vec<HexBytes>,
}

impl LightBlockView {
    /// What is shown of a sealed header; `epochs` are the encoded steps to the newest epoch of the root group.
    pub fn new(sealed: &SealedHeader, epochs: Vec<Vec<u8>>) -> LightBlockView {
        let (header, outcome) = (&sealed.header, &sealed.seal.outcome);
        LightBlockView {
            chain: header.chain,
            group: header.group,
            height: header.height,
            block_id: header.id(),
            parent: header.parent,
            tag: header.tag,
            epoch: header.epoch,
            proposer: header.proposer,
            time_ms: header.time_ms,
            payload_root: header.payload_root,
            state_root: outcome.state_root,
            receipts_root: outcome.receipts_root,
            outbox_root: outcome.outbox_root,
            next_epoch: outcome.next_epoch,
            signers: sealed.seal.signatures.signers.iter().collect(),
            encoded: sealed.encode(),
            epochs: epochs.into_iter().map(HexBytes).collect(),
        }
    }
}

/// A member of a group's committee in an epoch.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EpochMemberView {
    /// Its index in the group's committee, as used for signers and proposers.
    pub index: ValidatorIndex,
    /// Its index among all validators.
    pub place: ValidatorIndex,
    /// Its name.
    pub name: String,
    /// Its key for signing votes and seals.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub key: Hash,
    /// Its network identity.
    #[serde(with = "text")]
    #[schemars(with = "NodeId")]
    pub node_id: NodeId,
}

/// The epochs of a shard that ended before a checkpoint.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RetiredEpochs {
    /// The shard.
    pub group: GroupId,
    /// The last of these epochs.
    pub through: Epoch,
}

/// A group's committee and engine in an epoch: the result of `chain_getEpoch`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EpochView {
    /// The chain id.
    #[serde(with = "text")]
    #[schemars(with = "ChainId")]
    pub chain: ChainId,
    /// The group.
    pub group: GroupId,
    /// The epoch, starting at 1.
    pub epoch: Epoch,
    /// Its engine.
    pub engine: EngineKind,
    /// The fault model.
    pub faults: FaultModel,
    /// The maximum number of faulty members tolerated.
    pub max_faulty: usize,
    /// The quorum size.
    pub quorum: usize,
    /// The members, in committee order.
    pub members: Vec<EpochMemberView>,
    /// Whether a later epoch has replaced it. A retired shard's last epoch has no successor: see `drained`.
    pub closed: bool,
    /// The height of its last block; null while the epoch is active.
    pub last_height: Option<Height>,
    /// The id of its last block; null while the epoch is active.
    #[serde(with = "text::option")]
    #[schemars(with = "Option<BlockId>")]
    pub last_block_id: Option<BlockId>,
    /// The hash of the record at the start of the epoch. The previous epoch's last seal and checkpoints refer to this
    /// hash.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub hash: Hash,
    /// The record in its wire format, for offline verification.
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub record: Vec<u8>,
    /// The block of the root group at which the record was read.
    pub at: ReadPoint,
    /// The proof, if requested.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub proof: Option<ProofView>,
    /// For the root group, without `prove`: the shards' epochs that had ended at `at` or, if this epoch is closed, at its
    /// start. A verifier that takes this result as its checkpoint rejects their seals.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub retired_epochs: Option<Vec<RetiredEpochs>>,
    /// Without `prove`: true if the shard was drained and is retired, so that all its epochs have ended. Otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub drained: bool,
    /// True if `lastHeight` and `lastBlockId` only repeat the record, and name the base of a recovery that another may have
    /// replaced. Ask a node that hosts the shard, without `prove`. Otherwise absent.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub end_unconfirmed: bool,
}
