//! Answers about blocks and seals.

use super::Encoded;
use crate::any_json;
use crate::encoding::Encoding;
use crate::text;
use crate::transaction_json::schema::BlockTransaction;
use crate::transaction_json::{signed_from_json, signed_to_json};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use witan_types::genesis::GenesisGroup;
use witan_types::schema::Hex;
use witan_types::{
    BlockId, ChainId, EngineKind, Epoch, FaultModel, Genesis, GroupId, Hash, Height, SignedTransaction, TxId,
    ValidatorIndex,
};

/// The network's genesis: the result of `chain_getGenesis`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GenesisView {
    /// The hash of `genesis`.
    #[serde(with = "text")]
    #[schemars(with = "ChainId")]
    pub chain: ChainId,
    /// The contents of the genesis file.
    pub genesis: Genesis,
    /// Each group's engine and fault model in its first epoch.
    pub groups: Vec<GroupEngine>,
}

/// A group's engine and fault model.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GroupEngine {
    /// The group.
    pub group: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// The fault model.
    pub faults: FaultModel,
}

impl From<Genesis> for GenesisView {
    fn from(genesis: Genesis) -> GenesisView {
        let engine = |group: &GenesisGroup| GroupEngine {
            group: group.id,
            engine: group.engine,
            faults: group.engine.faults(),
        };
        GenesisView { chain: genesis.chain(), groups: genesis.groups.iter().map(engine).collect(), genesis }
    }
}

/// A block: the result of `chain_getBlock`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BlockView {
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
    /// The state root after the block; null if its result is not stored.
    #[serde(with = "text::option")]
    #[schemars(with = "Option<Hash>")]
    pub state_root: Option<Hash>,
    /// The receipts root; null if the block's result is not stored.
    #[serde(with = "text::option")]
    #[schemars(with = "Option<Hash>")]
    pub receipts_root: Option<Hash>,
    /// Number of transactions.
    pub tx_count: usize,
    /// The number of transactions in each batch of the payload, in order.
    pub batches: Vec<usize>,
    /// The root of the messages from other groups. Together with the batches, it determines the payload root.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub envelopes_root: Hash,
    /// Whether this node has the block's seal.
    pub sealed: bool,
    /// The transactions, at the level of detail requested by `txs`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub txs: Option<BlockTransactions>,
}

/// A block's transactions, in order of execution.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum BlockTransactions {
    /// Their ids.
    Ids(Vec<TextId>),
    /// Full transactions.
    Full(Vec<FullTransaction>),
}

/// A transaction id in a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct TextId(
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub TxId,
);

impl BlockTransactions {
    /// The list of ids.
    pub fn ids(ids: impl IntoIterator<Item = TxId>) -> BlockTransactions {
        BlockTransactions::Ids(ids.into_iter().map(TextId).collect())
    }

    /// The list of transactions.
    pub fn full(transactions: impl IntoIterator<Item = SignedTransaction>) -> BlockTransactions {
        let full = |transaction| FullTransaction { transaction, encoding: Encoding::Hex };
        BlockTransactions::Full(transactions.into_iter().map(full).collect())
    }
}

/// A transaction in its JSON form, with `txId` beside it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FullTransaction {
    /// The transaction.
    pub transaction: SignedTransaction,
    encoding: Encoding,
}

impl JsonSchema for FullTransaction {
    fn schema_name() -> Cow<'static, str> {
        BlockTransaction::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        BlockTransaction::json_schema(generator)
    }
}

impl Serialize for FullTransaction {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut json = signed_to_json(&self.transaction, self.encoding);
        json.insert("txId".into(), self.transaction.id().to_string().into());
        json.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for FullTransaction {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = any_json::object(deserializer)?;
        let transaction = signed_from_json(&json, "txs", Encoding::Hex).map_err(serde::de::Error::custom)?;
        Ok(FullTransaction { transaction, encoding: Encoding::Hex })
    }
}

impl Encoded for BlockView {
    fn write_as(&mut self, encoding: Encoding) {
        if let Some(BlockTransactions::Full(transactions)) = &mut self.txs {
            transactions.iter_mut().for_each(|full| full.encoding = encoding);
        }
    }
}

/// Blocks of one group: the result of `chain_listBlocks`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BlockPage {
    /// The blocks in the requested order, without their transactions.
    pub items: Vec<BlockView>,
    /// The cursor for the next page; null on the last page.
    pub next_cursor: Option<String>,
}

/// A quorum's signatures on a block's result: the result of `chain_getSeal`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SealView {
    /// The group.
    pub group: GroupId,
    /// The epoch.
    pub epoch: Epoch,
    /// The block's height.
    pub height: Height,
    /// The block.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub block_id: BlockId,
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
    /// Their signatures, in the same order, `0x` hex.
    pub signatures: Vec<String>,
    /// The seal in its wire format, for offline verification.
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub encoded: Vec<u8>,
}

impl From<&witan_types::Seal> for SealView {
    fn from(seal: &witan_types::Seal) -> SealView {
        let outcome = &seal.outcome;
        SealView {
            group: outcome.group,
            epoch: outcome.epoch,
            height: outcome.height,
            block_id: outcome.block_id,
            state_root: outcome.state_root,
            receipts_root: outcome.receipts_root,
            outbox_root: outcome.outbox_root,
            next_epoch: outcome.next_epoch,
            signers: seal.signatures.signers.iter().collect(),
            signatures: seal
                .signatures
                .signatures
                .iter()
                .map(|signature| crate::encoding::write_hex(&signature.0))
                .collect(),
            encoded: witan_types::Wire::encode(seal),
        }
    }
}
