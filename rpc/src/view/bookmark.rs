//! Positions that stay unambiguous when a recovery reuses heights.

use super::{Incarnation, Position};
use crate::text;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use witan_types::{GroupId, Height, Recovery, codec, sha256};

/// Identifies the blocks of a group between two recoveries. The default is the generation of genesis.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, borsh::BorshSerialize, borsh::BorshDeserialize)]
pub struct Generation {
    /// The number that the recovery carries, or 0 before protocol version 6.
    pub(crate) number: u32,
    /// Distinguishes recoveries without a number, whose log IDs differ even if they start from one snapshot.
    pub(crate) digest: u64,
    /// Set only by the nodes of a local network. A cursor has one for all its generations.
    #[borsh(skip)]
    pub(crate) incarnation: Option<Incarnation>,
}

impl Generation {
    /// The generation that a recovery starts. `number` is 0 before protocol version 6.
    pub fn of(recovery: &Recovery, number: u32) -> Generation {
        let hash = sha256(&[&codec::encode(recovery)]);
        let digest = hash.0.first_chunk().copied().map_or(0, u64::from_be_bytes);
        Generation { number, digest, incarnation: None }
    }

    /// The same generation in any incarnation, for records that a revert restores along with the ledgers.
    #[must_use]
    pub fn without_incarnation(self) -> Generation {
        Generation { incarnation: None, ..self }
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suffix = Incarnation::suffix(self.incarnation);
        match self.digest {
            0 => write!(f, "{}{suffix}", self.number),
            digest => write!(f, "{}-{digest:016x}{suffix}", self.number),
        }
    }
}

impl FromStr for Generation {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Generation, Self::Err> {
        let (text, incarnation) = Incarnation::split(text);
        let (number, digest) = text.split_once('-').unwrap_or((text, "0"));
        Ok(Generation { number: number.parse()?, digest: u64::from_str_radix(digest, 16)?, incarnation })
    }
}

impl Serialize for Generation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        text::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Generation {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Generation, D::Error> {
        text::deserialize(deserializer)
    }
}

impl JsonSchema for Generation {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Generation".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "string"})
    }
}

/// A position in a chain, from which a subscription can resume.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename = "Position")]
pub struct Bookmark {
    /// The group.
    pub group: GroupId,
    /// The first block whose events have not all been sent.
    pub height: Height,
    /// The number of that block's events already sent. Values from 2147483648 are markers that the node defines;
    /// 4294967295 is the end of a retired shard.
    #[serde(skip_serializing_if = "super::news::is_zero", default)]
    pub index: u32,
    /// The generation of the last block that was read, as opaque text. Without it, a node cannot tell whether a recovery
    /// has abandoned the position.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub generation: Option<Generation>,
}

impl Bookmark {
    /// Adds a generation to a position.
    pub fn new(Position { group, height, index }: Position, generation: Option<Generation>) -> Bookmark {
        Bookmark { group, height, index, generation }
    }

    /// The position without its generation.
    pub fn position(&self) -> Position {
        Position { group: self.group, height: self.height, index: self.index }
    }
}

impl From<Position> for Bookmark {
    fn from(position: Position) -> Bookmark {
        Bookmark::new(position, None)
    }
}

/// In JSON the two are one type. The released struct cannot gain the field.
impl JsonSchema for Position {
    fn schema_name() -> Cow<'static, str> {
        Bookmark::schema_name()
    }

    fn schema_id() -> Cow<'static, str> {
        Bookmark::schema_id()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Bookmark::json_schema(generator)
    }
}

/// The result of `chain_checkPositions`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CheckedPositions {
    /// The positions of the request, each with its generation.
    pub positions: Vec<Bookmark>,
}
