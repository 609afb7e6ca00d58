//! What subscriptions tell: the `result` of each notification.

use super::state::{Kind, ValueForms, value_fields, write_item};
use super::{
    BlockView, ConsensusStatusView, Encoded, Generation, ReadPoint, TransactionState, TxStatusView, ValueView,
};
use crate::any_json::AnyJson;
use crate::encoding::{Blob, Encoding};
use crate::error::ErrorView;
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::schema::Decimal;
use witan_types::{Account, BlockId, GroupId, Height, TxId};

/// One notification of a subscription.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Notification<T> {
    /// The sequence number within the subscription: 1, 2, 3, ...
    pub seq: u64,
    /// What it tells.
    #[serde(flatten)]
    pub told: Told<T>,
}

/// What a notification tells.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Told<T> {
    /// The final notification.
    Last(Last),
    /// An event.
    News(T),
}

/// The last notification of a subscription that the node ends.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase", rename_all_fields = "camelCase")]
pub enum Last {
    /// The subscription is complete: no further events are possible.
    End,
    /// The client did not read for too long.
    Lagged {
        /// Always true.
        lagged: bool,
        /// The value of `from` that resumes after the last event sent.
        resume_from: Vec<Position>,
    },
    /// The node can't continue the subscription.
    Error {
        /// The error that ended it.
        error: ErrorView,
        /// The value of `from` that resumes after the last event sent.
        resume_from: Vec<Position>,
    },
}

/// A position in a chain, from which a subscription can resume. Unlike a [`Bookmark`](super::Bookmark), it does not
/// detect a recovery.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Position {
    /// The group.
    pub group: GroupId,
    /// The first block whose events have not all been sent.
    pub height: Height,
    /// The number of that block's events already sent. Values from 2147483648 are markers that the node defines;
    /// 4294967295 is the end of a retired shard.
    #[serde(skip_serializing_if = "is_zero", default)]
    pub index: u32,
}

impl Position {
    /// The lowest index that is a marker instead of a count.
    pub(crate) const FIRST_MARKER: u32 = 1 << 31;

    /// Whether the group is a retired shard whose events have all been sent.
    pub fn is_end(&self) -> bool {
        self.index == u32::MAX
    }

    /// The end of this position's shard, once it has retired.
    #[must_use]
    pub fn ended(self) -> Position {
        Position { index: u32::MAX, ..self }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for a reference")]
pub(super) fn is_zero(index: &u32) -> bool {
    *index == 0
}

/// An event of `chain_subscribeBlocks`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum BlockNews {
    /// A block.
    Block(FollowedBlock),
}

/// A block and the position after it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FollowedBlock {
    /// The block.
    #[serde(flatten)]
    pub block: BlockView,
    /// The value of `from` that resumes after this event.
    pub next: Position,
    /// The generation of `next`. Sent only with the parameter `progress`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub generation: Option<Generation>,
}

impl Encoded for BlockNews {
    fn write_as(&mut self, encoding: Encoding) {
        let BlockNews::Block(followed) = self;
        followed.block.write_as(encoding);
    }
}

/// An event of `tx_subscribe`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum TransactionNews {
    /// The transaction's current status.
    Status(TxStatusView),
    /// A transaction of the account.
    Tx(AccountTransaction),
}

impl Encoded for TransactionNews {
    fn write_as(&mut self, encoding: Encoding) {
        match self {
            TransactionNews::Status(status) => status.write_as(encoding),
            TransactionNews::Tx(_) => {}
        }
    }
}

/// A decided transaction that an account signed or was paid by.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AccountTransaction {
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
    /// The group that decided it.
    pub group: GroupId,
    /// The height of the block that decided it.
    pub height: Height,
    /// That block.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub block_id: BlockId,
    /// The value of `from` that resumes after this event.
    pub next: Position,
    /// The generation of `next`. Sent only with the parameter `progress`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub generation: Option<Generation>,
}

/// An event of `state_subscribe`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum StateNews {
    /// A block changed a key.
    Change(StateChange),
}

/// A key's state after a block. Several writes in one block are reported as one change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StateChange {
    /// The key.
    pub key: Blob,
    /// Its value; none if the block deleted it.
    #[serde(flatten, with = "changed_value")]
    #[schemars(with = "changed_value::Described")]
    pub value: Option<ValueView>,
    /// The new version; 0 if the block deleted the key.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub version: u128,
    /// The encoding of the key and value, if they could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// After which block.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// The value of `from` that resumes after this event.
    pub next: Position,
    /// The block time from which the key is absent, if it has a TTL.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub expires_at_ms: Option<u64>,
    /// True if the key is gone because its TTL ended.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub expired: Option<bool>,
    /// What the key stored before the block, even if that had expired; only if requested.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub previous: Option<Box<super::ScanItem>>,
    /// The generation of `next`. Sent only with the parameter `progress`.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub generation: Option<Generation>,
}

impl Encoded for StateNews {
    fn write_as(&mut self, encoding: Encoding) {
        let StateNews::Change(change) = self;
        change.encoding = write_item(Some(&mut change.key), change.value.as_mut(), encoding);
        change.previous.iter_mut().for_each(|previous| previous.write_as(encoding));
    }
}

/// `value` and `valueType`: `type` is the notification's.
mod changed_value {
    use super::{AnyJson, Deserialize, JsonSchema, Kind, Serialize, ValueForms, ValueView, value_fields};
    use serde::de::Error as _;
    use serde::ser::Error as _;
    use serde::{Deserializer, Serializer};
    use serde_json::Value;

    /// The same for documents.
    #[derive(JsonSchema)]
    #[serde(rename_all = "camelCase")]
    pub(super) struct Described {
        /// The new value; null if the block deleted the key.
        #[serde(rename = "value")]
        _value: Option<ValueForms>,
        /// The value's type; null if the block deleted the key.
        #[serde(rename = "valueType")]
        _value_type: Option<Kind>,
    }

    #[derive(Serialize, Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Fields {
        value: AnyJson,
        value_type: AnyJson,
    }

    #[derive(Serialize, Deserialize)]
    struct Inner(#[serde(with = "value_fields")] Option<ValueView>);

    pub(super) fn serialize<S: Serializer>(value: &Option<ValueView>, to: S) -> Result<S::Ok, S::Error> {
        let mut fields = serde_json::to_value(Inner(value.clone())).map_err(S::Error::custom)?;
        let mut take = |name: &str| fields.get_mut(name).map(Value::take).map(AnyJson).unwrap_or_default();
        Fields { value: take("value"), value_type: take("type") }.serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<ValueView>, D::Error> {
        let Fields { value, value_type } = Fields::deserialize(from)?;
        let fields = serde_json::json!({"value": value, "type": value_type});
        serde_json::from_value(fields).map(|Inner(value)| value).map_err(D::Error::custom)
    }
}

/// An event of `consensus_subscribe`: the kind of change since the previous sample, with the current consensus status.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum ConsensusNews {
    /// The view changed, or this is the first sample.
    View(ConsensusStatusView),
    /// The leader changed within the same view.
    Leader(ConsensusStatusView),
    /// More blocks were decided.
    Decided(ConsensusStatusView),
    /// More blocks were sealed.
    Sealed(ConsensusStatusView),
    /// Views timed out, or validators timed out in the current view.
    Timeout(ConsensusStatusView),
}

impl ConsensusNews {
    /// What is new in `now` since `before`; without that, how it stands.
    pub fn since(before: Option<&ConsensusStatusView>, now: &ConsensusStatusView) -> Vec<ConsensusNews> {
        let Some(before) = before else { return vec![ConsensusNews::View(now.clone())] };
        let is_other_view = (before.epoch, before.view) != (now.epoch, now.view);
        let gave_up = now.consecutive_timeouts > before.consecutive_timeouts
            || now.timed_out.iter().any(|validator| !before.timed_out.contains(validator));
        let has_other_leader = !is_other_view && before.leader != now.leader;
        let (decided, sealed) =
            (before.decided_height != now.decided_height, before.sealed_height != now.sealed_height);
        let news = [
            gave_up.then(|| ConsensusNews::Timeout(now.clone())),
            is_other_view.then(|| ConsensusNews::View(now.clone())),
            has_other_leader.then(|| ConsensusNews::Leader(now.clone())),
            decided.then(|| ConsensusNews::Decided(now.clone())),
            sealed.then(|| ConsensusNews::Sealed(now.clone())),
        ];
        news.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests;
