//! Answers and events about contracts.

use super::{Encoded, Generation, Position, ReadPoint, ReadView, ValueView};
use crate::encoding::{Blob, Encoding, write_alike};
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::contract::{CallCause, CallFailure, CallResult, result_owner};
use witan_types::schema::Decimal;
use witan_types::{Account, Hash, TxId, Wire as _};

/// The result of a deploy, an upgrade or a call.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CallView {
    /// The contract.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub contract: Account,
    /// The fuel that the op used.
    pub fuel_used: u64,
    /// Its output.
    pub output: Blob,
    /// Its events, in order.
    pub events: Vec<Blob>,
    /// The sequence number of its first event among all of the contract's; 0 without events.
    pub first_event: u64,
    /// The encoding of the output and the events, if they could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
}

impl CallView {
    /// Decodes a read that is the result of a contract op.
    pub(super) fn of(read: &ReadView) -> Option<CallView> {
        let (contract, Some(ValueView::Bytes(bytes))) = (result_owner(&read.key)?, &read.value) else {
            return None;
        };
        let CallResult { fuel_used, output, first_event, events } = CallResult::decode(bytes).ok()?;
        let (output, events) = (output.into(), events.into_iter().map(Blob::from).collect());
        Some(CallView { contract, fuel_used, output, events, first_event, encoding: None })
    }
}

impl Encoded for CallView {
    fn write_as(&mut self, encoding: Encoding) {
        self.encoding = write_alike(self.events.iter_mut().chain([&mut self.output]), encoding);
    }
}

/// The failure of a deploy, an upgrade, a call or a query.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedCall {
    /// The op's index in the transaction, from 0.
    pub op: u8,
    /// The cause: `REJECTED` if the contract returned an error code, or `OUT_OF_FUEL`, `UNREACHABLE`, `NO_METHOD`, ...
    pub cause: String,
    /// The contract's error code, with `REJECTED`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub code: Option<u32>,
    /// A description for users. Its wording may change.
    pub message: String,
}

impl From<CallFailure> for FailedCall {
    fn from(failure: CallFailure) -> FailedCall {
        let CallFailure { op, cause, code } = failure;
        let code = (cause == CallCause::Rejected).then_some(code);
        FailedCall { op, cause: cause.name().into(), code, message: failure.to_string() }
    }
}

/// A contract: the result of `contract_get`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ContractView {
    /// Its address.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub contract: Account,
    /// The version of the interface between its code and the ledger.
    pub abi: u32,
    /// The SHA-256 of its module.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub code_hash: Hash,
    /// The size of its module.
    pub code_bytes: u32,
    /// The account that may upgrade it; null if its code is final.
    #[serde(with = "text::option")]
    #[schemars(with = "Option<Account>")]
    pub admin: Option<Account>,
    /// The version of its descriptor, `@/contract/{ADDRESS}`. A check of that version pins the code.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub version: u128,
    /// Its balance.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub balance: u128,
    /// The number of events that it has emitted.
    pub events: u64,
    /// The block that was read.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// Set if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}

/// The result of `contract_query`. It has either `output` and `fuelUsed`, or `failedCall`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueryView {
    /// The method's output.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub output: Option<Blob>,
    /// The fuel that it used.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub fuel_used: Option<u64>,
    /// Its failure.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failed_call: Option<FailedCall>,
    /// The encoding of the output, if it could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// The block that was read.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// Set if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}

impl Encoded for QueryView {
    fn write_as(&mut self, encoding: Encoding) {
        self.encoding = write_alike(&mut self.output, encoding);
    }
}

/// The result of `contract_estimate`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EstimateView {
    /// One item for each deploy, upgrade and call, in order.
    pub items: Vec<EstimateItem>,
}

/// The values to declare in one contract op.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EstimateItem {
    /// The op's index in the transaction, from 0.
    pub op: u8,
    /// The fuel to declare: what it used with a margin, or else a share of what the other ops leave.
    pub fuel: u64,
    /// The fuel that it used. Absent if the node does not host the contract, or if this op or an earlier one failed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub fuel_used: Option<u64>,
    /// The amount that it paid to the signer, and so the withdrawal to declare. Present with `fuelUsed`.
    #[serde(with = "text::option", skip_serializing_if = "Option::is_none", default)]
    #[schemars(with = "Option<Decimal>")]
    pub withdraw: Option<u128>,
    /// Its failure on this node's state.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub failed_call: Option<FailedCall>,
}

/// An event of `contract_subscribeEvents`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum EventNews {
    /// A committed transaction made the contract emit an event.
    Event(ContractEvent),
}

/// An event that a contract has emitted.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ContractEvent {
    /// The contract.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub contract: Account,
    /// Its number among all of the contract's events, from 0. It orders those that different shards decided.
    pub sequence: u64,
    /// Its contents.
    pub data: Blob,
    /// The encoding of the contents, if they could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// The transaction.
    #[serde(with = "text")]
    #[schemars(with = "TxId")]
    pub tx_id: TxId,
    /// Its signer.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub signer: Account,
    /// The block that decided it.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// The value of `from` that resumes after this event.
    pub next: Position,
    /// The generation of `next`. Sent only with the parameter `progress`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub generation: Option<Generation>,
}

impl Encoded for EventNews {
    fn write_as(&mut self, encoding: Encoding) {
        let EventNews::Event(event) = self;
        event.encoding = write_alike([&mut event.data], encoding);
    }
}
