//! Answers about state.

use super::{Bookmark, Encoded};
use crate::encoding::{Blob, Encoding, write_alike};
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use witan_types::schema::{Decimal, Hex};
use witan_types::{Account, BlockId, GroupId, Height};

/// A value of state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ValueView {
    /// What put wrote; text in the encoding asked for.
    Bytes(Blob),
    /// What append built, oldest first; an array of such texts.
    List(Vec<Blob>),
    /// What add counted; a decimal string.
    Counter(i128),
    /// An account's balance; a decimal string.
    Balance(u128),
}

impl ValueView {
    fn kind(&self) -> Kind {
        match self {
            ValueView::Bytes(_) => Kind::Bytes,
            ValueView::List(_) => Kind::List,
            ValueView::Counter(_) => Kind::Counter,
            ValueView::Balance(_) => Kind::Balance,
        }
    }

    /// All bytes in it.
    fn blobs(&mut self) -> &mut [Blob] {
        match self {
            ValueView::Bytes(bytes) => std::slice::from_mut(bytes),
            ValueView::List(items) => items,
            ValueView::Counter(_) | ValueView::Balance(_) => &mut [],
        }
    }
}

/// Has a key and what it holds written alike; what the `encoding` of the object that holds them has to say.
pub(super) fn write_item(
    key: Option<&mut Blob>,
    value: Option<&mut ValueView>,
    asked: Encoding,
) -> Option<Encoding> {
    write_alike(key.into_iter().chain(value.into_iter().flat_map(ValueView::blobs)), asked)
}

impl Serialize for ValueView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            ValueView::Bytes(bytes) => bytes.serialize(serializer),
            ValueView::List(items) => items.serialize(serializer),
            ValueView::Counter(count) => serializer.collect_str(count),
            ValueView::Balance(balance) => serializer.collect_str(balance),
        }
    }
}

#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "ValueType")]
pub(crate) enum Kind {
    Bytes,
    List,
    Counter,
    Balance,
}

/// How [`value_fields`] writes a value, for documents.
#[derive(JsonSchema)]
pub(crate) struct ValueFields {
    /// The value: bytes, a list of bytes, or a decimal string; null if the key is absent.
    #[serde(rename = "value")]
    _value: Option<ValueForms>,
    /// The value's type; null if the key is absent.
    #[serde(rename = "type")]
    _kind: Option<Kind>,
}

/// The JSON form of a value.
#[derive(JsonSchema)]
#[serde(untagged)]
pub(crate) enum ValueForms {
    /// Bytes written by `put`, in the requested encoding, or a counter or balance as a decimal string.
    #[expect(dead_code, reason = "it describes, and is never made")]
    Text(String),
    /// Items written by `append`, oldest first, each in the requested encoding.
    #[expect(dead_code, reason = "it describes, and is never made")]
    List(Vec<Blob>),
}

/// `value` and `type` as two fields of the object that holds them; both null where there is no value.
pub(crate) mod value_fields {
    use super::{Blob, Deserialize, Deserializer, Kind, Serialize, Serializer, ValueView};
    use serde::de::Error as _;

    #[derive(Serialize)]
    struct Write<'a> {
        value: Option<&'a ValueView>,
        #[serde(rename = "type")]
        kind: Option<Kind>,
    }

    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Shape {
        Items(Vec<Blob>),
        Text(String),
    }

    #[derive(Deserialize)]
    struct Read {
        value: Option<Shape>,
        #[serde(rename = "type")]
        kind: Option<Kind>,
    }

    pub(crate) fn serialize<S: Serializer>(
        value: &Option<ValueView>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let value = value.as_ref();
        Write { value, kind: value.map(ValueView::kind) }.serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<ValueView>, D::Error> {
        let Read { value, kind } = Read::deserialize(deserializer)?;
        let value = match (value, kind) {
            (None, None) => return Ok(None),
            (Some(Shape::Items(items)), Some(Kind::List)) => ValueView::List(items),
            (Some(Shape::Text(text)), Some(Kind::Bytes)) => {
                ValueView::Bytes(crate::encoding::read_hex(&text).map_err(D::Error::custom)?.into())
            }
            (Some(Shape::Text(text)), Some(Kind::Counter)) => {
                ValueView::Counter(text.parse().map_err(D::Error::custom)?)
            }
            (Some(Shape::Text(text)), Some(Kind::Balance)) => {
                ValueView::Balance(text.parse().map_err(D::Error::custom)?)
            }
            _ => return Err(D::Error::custom("the value does not match its type")),
        };
        Ok(Some(value))
    }
}

/// The group and block at which a read was made.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReadPoint {
    /// The group.
    pub group: GroupId,
    /// The block's height.
    pub height: Height,
    /// The block.
    #[serde(with = "text")]
    #[schemars(with = "BlockId")]
    pub block_id: BlockId,
}

/// The format of proofs that [`ProofView::new`] makes.
pub const PROOF_FORMAT: &str = "witan-state-proof-1";

/// A proof that can be verified offline with only the genesis file.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProofView {
    /// The format of the bytes.
    pub format: String,
    /// The proof.
    #[serde(with = "text::hex_bytes")]
    #[schemars(with = "Hex")]
    pub bytes: Vec<u8>,
    /// The encoding of the keys and values that accompany the proof.
    #[serde(default)]
    pub encoding: Encoding,
    /// For an outcome, the indexes of the provisional reads. They are shown as sealed, so their `version` and
    /// `expiresAtMs` must not be used in a check. This list is not proved.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub provisional_reads: Vec<u32>,
}

impl ProofView {
    /// A proof in [`PROOF_FORMAT`].
    pub fn new(bytes: Vec<u8>) -> ProofView {
        ProofView::of(PROOF_FORMAT, bytes)
    }

    /// A proof in another format.
    pub fn of(format: &str, bytes: Vec<u8>) -> ProofView {
        ProofView {
            format: format.into(),
            bytes,
            encoding: Encoding::default(),
            provisional_reads: Vec::new(),
        }
    }
}

impl Encoded for ProofView {
    fn write_as(&mut self, encoding: Encoding) {
        self.encoding = encoding;
    }
}

/// The value at a key: the result of `state_get`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StateValue {
    /// The requested key.
    pub key: Blob,
    /// The value; none if the key is absent.
    #[serde(flatten, with = "value_fields")]
    #[schemars(with = "ValueFields")]
    pub value: Option<ValueView>,
    /// The version of the last write; 0 if the key is absent.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub version: u128,
    /// The encoding of the key and value, if they could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// Where the read stands.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// The proof, if requested.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub proof: Option<ProofView>,
    /// The block time from which the key is absent, if it has a TTL.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub expires_at_ms: Option<u64>,
    /// Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}

impl Encoded for StateValue {
    fn write_as(&mut self, encoding: Encoding) {
        self.encoding = write_item(Some(&mut self.key), self.value.as_mut(), encoding);
        // It says how this key and this value are written.
        self.proof.iter_mut().for_each(|proof| proof.write_as(self.encoding.unwrap_or(encoding)));
    }
}

/// One key with its value, in a list.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScanItem {
    /// The key.
    pub key: Blob,
    /// The value; none if the key is absent.
    #[serde(flatten, with = "value_fields")]
    #[schemars(with = "ValueFields")]
    pub value: Option<ValueView>,
    /// The version of the last write; 0 if the key is absent.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub version: u128,
    /// The encoding of the key and value, if they could not be represented in the requested one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub encoding: Option<Encoding>,
    /// The block time from which the key is absent, if it has a TTL.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub expires_at_ms: Option<u64>,
    /// Set in a consistent scan on a counter or balance whose value was never stored, because concurrent adds were applied
    /// in another order. The value is exact, but the version passes no check.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub provisional: bool,
}

impl Encoded for ScanItem {
    fn write_as(&mut self, encoding: Encoding) {
        self.encoding = write_item(Some(&mut self.key), self.value.as_mut(), encoding);
    }
}

/// Values at several keys: the result of `state_getMany`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManyValues {
    /// The values, in the order of the requested keys.
    pub items: Vec<ScanItem>,
    /// The block read in each group. A strict read has only that of the first key's shard.
    pub at: Vec<ReadPoint>,
    /// For a strict read, the block read in each shard. The values also include the cross-shard transactions that were
    /// committed by then, and that a later block applies. Absent if the read fell back to a transaction.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub heights: Vec<ReadPoint>,
    /// Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}

impl Encoded for ManyValues {
    fn write_as(&mut self, encoding: Encoding) {
        self.items.iter_mut().for_each(|item| item.write_as(encoding));
    }
}

/// An ordered range of keys: the result of `state_scan`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScanPage {
    /// Keys and their values, in the requested order.
    pub items: Vec<ScanItem>,
    /// The cursor for the next page; null on the last page.
    pub next_cursor: Option<String>,
    /// Where the read stands; the same on every page of a group. A consistent scan names its first shard's block.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// For a consistent scan, the position after its view in each shard, the same on every page. A subscription from
    /// there misses no change.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub positions: Vec<Bookmark>,
    /// Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}

impl Encoded for ScanPage {
    fn write_as(&mut self, encoding: Encoding) {
        self.items.iter_mut().for_each(|item| item.write_as(encoding));
    }
}

/// An account: the result of `state_account`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AccountView {
    /// The account.
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub account: Account,
    /// The balance; 0 for an unknown account.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub balance: u128,
    /// The version of the balance's last write; 0 if it was never written.
    #[serde(with = "text")]
    #[schemars(with = "Decimal")]
    pub version: u128,
    /// Where the read stands.
    #[serde(flatten)]
    pub at: ReadPoint,
    /// Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub out_of_touch: bool,
}
