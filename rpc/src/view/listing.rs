//! Answers about what was: transactions, versions of a key, evidence; and about what would be.

use super::state::{ValueFields, value_fields, write_item};
use super::{Encoded, ReadPoint, TransactionResult, TransactionState, ValueView};
use crate::encoding::{Blob, Encoding};
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::schema::{Decimal, Hex};
use witan_types::{Account, BlockId, Epoch, GroupId, Hash, Height, TxId, ValidatorIndex};

/// An account's role in a listed transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum AccountRole {
    /// The account signed the transaction, and may also be a recipient.
    Signer,
    /// The account is the recipient of a transfer, or a contract that the transaction uses.
    Recipient,
}

impl AccountRole {
    /// The name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            AccountRole::Signer => "signer",
            AccountRole::Recipient => "recipient",
        }
    }
}

/// A finished transaction in a list.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedTransaction {
    /// Its id.
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub tx_id: TxId,
    /// The outcome: committed, failed or aborted.
    pub status: TransactionState,
    /// The reason if it failed or was aborted.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub reason: Option<String>,
    /// The signing account.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub signer: Account,
    /// The group whose block decided it: the coordinator, for a cross-shard transaction.
    pub group: GroupId,
    /// That block's height.
    pub height: Height,
    /// The index of its receipt in the block, from 0.
    pub index: u32,
    /// That block's time.
    pub time_ms: u64,
    /// Whether this node has that block's seal.
    pub sealed: bool,
    /// The account's role, if the list is for one account.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub role: Option<AccountRole>,
}

/// Transactions, newest first: the result of `tx_list`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TransactionPage {
    /// The transactions, merged by block time if they come from several groups.
    pub items: Vec<ListedTransaction>,
    /// The cursor for the next page; null on the last page.
    pub next_cursor: Option<String>,
    /// The latest block of each group that the list covers; the same on every page.
    pub at: Vec<ReadPoint>,
}

/// A version of a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryItem {
    /// The value; none if the key was deleted.
    #[serde(flatten, with = "value_fields")]
    #[schemars(with = "ValueFields")]
    pub value: Option<ValueView>,
    /// The version; 0 if the key was deleted.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub version: u128,
    /// The height of the block that changed the key.
    pub height: Height,
    /// That block.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub block_id: BlockId,
    /// Its time.
    pub time_ms: u64,
    /// The value's encoding, if it could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// The block time from which the key is absent, if it has a TTL.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub expires_at_ms: Option<u64>,
}

/// The versions of a key, newest first: the result of `state_history`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryPage {
    /// The versions: the last write of each block that changed the key.
    pub items: Vec<HistoryItem>,
    /// The cursor for the next page; null on the last page.
    pub next_cursor: Option<String>,
    /// Where the read stands. It is the same on every page, until the history continues at a former owner of the key.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}

impl Encoded for HistoryPage {
    fn write_as(&mut self, encoding: Encoding) {
        for item in &mut self.items {
            item.encoding = write_item(None, item.value.as_mut(), encoding);
        }
    }
}

/// The predicted outcome of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum SimulatedState {
    /// It would commit.
    Committed,
    /// It would fail, without effect.
    Failed,
    /// It would be aborted, because a participant would vote no.
    Aborted,
    /// It would wait for a locked key or for capacity.
    Deferred,
    /// It has already executed, or is pending across shards, so submitting it would have no effect.
    Repeated,
}

impl SimulatedState {
    /// The name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            SimulatedState::Committed => "committed",
            SimulatedState::Failed => "failed",
            SimulatedState::Aborted => "aborted",
            SimulatedState::Deferred => "deferred",
            SimulatedState::Repeated => "repeated",
        }
    }
}

/// A key that a transaction would change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteView {
    /// The key.
    pub key: Blob,
    /// What it would hold; none if it would be gone.
    #[serde(flatten, with = "value_fields")]
    #[schemars(with = "ValueFields")]
    pub value: Option<ValueView>,
    /// The group that owns it.
    pub group: GroupId,
    /// The encoding of the key and value, if they could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// The block time from which the key is absent, if it has a TTL.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub expires_at_ms: Option<u64>,
}

/// A key that another transaction has locked or claimed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LockedKeyView {
    /// The key.
    pub key: Blob,
    /// The transaction that holds the lock, or that has claimed the key because it has waited longer.
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub tx_id: TxId,
    /// The group that owns the key.
    pub group: GroupId,
    /// The key's encoding, if it could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
}

/// A transaction's predicted outcome if nothing else executes first: the result of `tx_simulate`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SimulationView {
    /// Its id.
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub tx_id: TxId,
    /// The predicted outcome.
    pub status: SimulatedState,
    /// The predicted result. A deferred transaction reports `LOCKED` or `NO_ROOM`. The versions of its own writes are
    /// placeholders.
    pub result: TransactionResult,
    /// The predicted writes, by group and then in key order.
    pub writes: Vec<WriteView>,
    /// The keys that other transactions have locked or claimed.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub locked: Vec<LockedKeyView>,
    /// The block of each group on whose state the simulation ran. These blocks are not a consistent snapshot.
    pub at: Vec<ReadPoint>,
}

impl Encoded for SimulationView {
    fn write_as(&mut self, encoding: Encoding) {
        self.result.write_as(encoding);
        for write in &mut self.writes {
            write.encoding = write_item(Some(&mut write.key), write.value.as_mut(), encoding);
        }
        for locked in &mut self.locked {
            locked.encoding = write_item(Some(&mut locked.key), None, encoding);
        }
    }
}

/// A signed message, which anyone can verify with the signer's key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SignedMessageView {
    /// The exact signed bytes, including the domain separator.
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub message: Vec<u8>,
    /// The 64-byte ed25519 signature, valid under ZIP-215.
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub signature: Vec<u8>,
}

/// Evidence of equivocation: two conflicting messages signed by one validator.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EvidenceView {
    /// The group.
    pub group: GroupId,
    /// The epoch.
    pub epoch: Epoch,
    /// The signer's index in the group's committee.
    pub validator: ValidatorIndex,
    /// Its name in genesis.
    pub name: String,
    /// Its signing key.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub key: Hash,
    /// The kind of conflict, such as "two votes in a round".
    pub conflict: String,
    /// The first message.
    pub first: SignedMessageView,
    /// The second message.
    pub second: SignedMessageView,
    /// The local time at which this node received the second message.
    pub seen_ms: u64,
}

/// The equivocations that this node has detected: the result of `consensus_evidence`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EvidencePage {
    /// The evidence, ordered by group, epoch, validator and kind of conflict.
    pub items: Vec<EvidenceView>,
    /// The cursor for the next page; null on the last page.
    pub next_cursor: Option<String>,
}
