//! Answers about transactions.

use super::state::{ValueFields, value_fields, write_item};
use super::{CallView, Encoded, FailedCall, ProofView, ValueView};
use crate::any_json::AnyJson;
use crate::encoding::{Blob, Encoding};
use crate::error::ErrorView;
use crate::text;
use crate::transaction_json::schema::UnsignedTransaction;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::schema::{Decimal, Hex};
use witan_types::{GroupId, Height, TxId};

/// The stage or outcome of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TransactionState {
    /// Never seen by this node, or already forgotten.
    Unknown,
    /// In a mempool. Not durable.
    Accepted,
    /// Committing across shards, without a result yet.
    Pending,
    /// Executed, with effect.
    Committed,
    /// Executed without effect, for example because a check failed or a balance was too low.
    Failed,
    /// Rolled back by a cross-shard commit.
    Aborted,
    /// Expired without being executed.
    Expired,
}

impl TransactionState {
    /// The name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            TransactionState::Unknown => "unknown",
            TransactionState::Accepted => "accepted",
            TransactionState::Pending => "pending",
            TransactionState::Committed => "committed",
            TransactionState::Failed => "failed",
            TransactionState::Aborted => "aborted",
            TransactionState::Expired => "expired",
        }
    }

    /// Whether a block decided it.
    pub fn is_executed(self) -> bool {
        match self {
            TransactionState::Committed | TransactionState::Failed | TransactionState::Aborted => true,
            TransactionState::Unknown
            | TransactionState::Accepted
            | TransactionState::Pending
            | TransactionState::Expired => false,
        }
    }

    /// Whether it can't change any more.
    pub fn is_final(self) -> bool {
        match self {
            TransactionState::Unknown | TransactionState::Accepted | TransactionState::Pending => false,
            TransactionState::Committed
            | TransactionState::Failed
            | TransactionState::Aborted
            | TransactionState::Expired => true,
        }
    }
}

/// A transaction's status: the result of `tx_get` and `tx_submit`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TxStatusView {
    /// Its id.
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub tx_id: TxId,
    /// The transaction's status.
    pub status: TransactionState,
    /// The result, once the transaction is executed or aborted.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub result: Option<TransactionResult>,
    /// The group whose block decided it.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub group: Option<GroupId>,
    /// That block's height.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub height: Option<Height>,
    /// Whether this node has that block's seal, which makes the outcome provable.
    pub sealed: bool,
    /// Whether it has finished in every group that it touches, as executed by this node, so that any effect is visible
    /// in all of them.
    pub applied: bool,
    /// For a cross-shard transaction, its phase in each group, the coordinator first.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub phases: Vec<PhaseView>,
    /// The proof of its outcome in every group that it touches, if requested.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub proof: Option<ProofView>,
    /// The outcome of a three-phase transaction, while it is known only from another group than its coordinator. There
    /// is then no `height`, and a commit with gets or contract ops stays `pending` until its results are known.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub witness: Option<WitnessView>,
}

/// A group that knows a three-phase transaction's outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WitnessView {
    /// `committed` or `aborted`.
    pub outcome: TransactionState,
    /// The root group, or a participant.
    pub group: GroupId,
    /// The block in which it decided or applied the outcome.
    pub height: Height,
}

impl TxStatusView {
    /// A transaction that is not in a block.
    pub fn outside_blocks(tx_id: TxId, status: TransactionState) -> TxStatusView {
        TxStatusView {
            tx_id,
            status,
            result: None,
            group: None,
            height: None,
            sealed: false,
            applied: false,
            phases: Vec::new(),
            proof: None,
            witness: None,
        }
    }
}

impl Encoded for TxStatusView {
    fn write_as(&mut self, encoding: Encoding) {
        self.proof.iter_mut().for_each(|proof| proof.write_as(encoding));
        self.result.iter_mut().for_each(|result| result.write_as(encoding));
    }
}

impl Encoded for TransactionResult {
    fn write_as(&mut self, encoding: Encoding) {
        for read in &mut self.reads {
            read.encoding = write_item(Some(&mut read.key), read.value.as_mut(), encoding);
        }
        self.calls.iter_mut().for_each(|call| call.write_as(encoding));
    }
}

/// The result of a transaction.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TransactionResult {
    /// The reason if it failed or was aborted: `CHECK_FAILED`, `INSUFFICIENT_BALANCE`, `CONFLICT`, ...
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub reason: Option<String>,
    /// The results of its gets, in order. Each contract op adds one of `@/result/{ADDRESS}`, which `calls` decodes.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub reads: Vec<ReadView>,
    /// With `CHECK_FAILED` and several checks: the index of one that failed, from 0. Needs protocol version 5.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failed_check: Option<u8>,
    /// The results of its deploys, upgrades and calls, in order.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub calls: Vec<CallView>,
    /// With `CALL_FAILED`: the contract op that failed, and why.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failed_call: Option<FailedCall>,
}

impl TransactionResult {
    /// Decodes `calls` from `reads`.
    #[must_use]
    pub fn with_calls(self) -> TransactionResult {
        TransactionResult { calls: self.reads.iter().filter_map(CallView::of).collect(), ..self }
    }
}

/// The result of a get.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReadView {
    /// The key.
    pub key: Blob,
    /// The value; none if the key was absent.
    #[serde(flatten, with = "value_fields")]
    #[schemars(with = "ValueFields")]
    pub value: Option<ValueView>,
    /// The version of the last write; 0 if the key was absent.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub version: u128,
    /// The encoding of the key and value, if they could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// The block time from which the key is absent, if it has a TTL.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub expires_at_ms: Option<u64>,
    /// True if `version` and `expiresAtMs` are unconfirmed, and must not be used in a check. A participant of a
    /// cross-shard transaction assigns them to the keys that it writes only when it applies the commit.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub provisional: Option<bool>,
}

/// The phase of a cross-shard transaction in one group.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PhaseView {
    /// The group.
    pub group: GroupId,
    /// The latest phase.
    pub phase: Phase,
    /// The height of the block that entered the phase; null if there is none yet, or if the group has forgotten it.
    pub height: Option<Height>,
}

/// A phase of a cross-shard commit in one group. The coordinator is the group that owns the transaction's first key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Coordinator: waiting for the participants' votes.
    Pending,
    /// Coordinator: committed.
    Committed,
    /// Coordinator: failed locally, without effect.
    Failed,
    /// Coordinator: aborted, without effect.
    Aborted,
    /// Participant: was sent the prepare and has not voted yet.
    Asked,
    /// Participant: voted yes, and holds its locks until the decision.
    Prepared,
    /// Participant: voted no, and holds no locks.
    Refused,
    /// Participant: applied its part.
    Applied,
    /// Participant: discarded its part and released its locks.
    Released,
    /// Three-phase commit: knows that all voted yes, and holds its locks until the decision.
    Precommitted,
    /// Three-phase commit: timed out, and holds its locks until the root group or the coordinator decides.
    Appealed,
}

impl Phase {
    /// The name on the wire.
    pub fn name(self) -> &'static str {
        match self {
            Phase::Pending => "pending",
            Phase::Committed => "committed",
            Phase::Failed => "failed",
            Phase::Aborted => "aborted",
            Phase::Asked => "asked",
            Phase::Prepared => "prepared",
            Phase::Refused => "refused",
            Phase::Applied => "applied",
            Phase::Released => "released",
            Phase::Precommitted => "precommitted",
            Phase::Appealed => "appealed",
        }
    }
}

/// The bytes to sign: the result of `tx_prepare`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PreparedView {
    /// The exact bytes to sign with ed25519.
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub signing_bytes: Vec<u8>,
    /// The id: the SHA-256 of those bytes.
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub tx_id: TxId,
    /// The completed transaction, with its `encoding` and the signer's address. Add `signature` to submit it. Nodes up to
    /// release 0.1.2 omit it.
    #[serde(default)]
    #[schemars(!default, with = "UnsignedTransaction")]
    pub transaction: AnyJson,
    /// The same transaction as bytes. Append the signature to submit it. Nodes up to release 0.1.2 omit it.
    #[serde(default, with = "text::hex_bytes")]
    #[schemars(!default, with = "Hex")]
    pub encoded: Vec<u8>,
}

/// The result of `tx_submitBatch`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BatchAnswer {
    /// One item per transaction, in request order.
    pub items: Vec<BatchItem>,
}

/// The result for one transaction of a batch.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum BatchItem {
    /// The transaction was accepted.
    #[serde(rename_all = "camelCase")]
    Taken {
        /// Its id.
        #[serde(with = "text")]
        #[schemars(with = "TxId")]
        tx_id: TxId,
        /// The transaction's status.
        status: TransactionState,
    },
    /// The transaction was rejected. This does not affect the others.
    Refused {
        /// The error that `tx_submit` would have returned.
        error: ErrorView,
    },
}
