//! Identifiers. Each has its own type, so that a block id can't be passed as a transaction id.

use crate::hash::{Hash, ParseHashError};
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt;
use std::str::FromStr;

/// A block's position in its group's chain. The base block of a group (genesis) has height 0.
pub type Height = u64;

macro_rules! hash_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, BorshSerialize, BorshDeserialize)]
        pub struct $name(pub Hash);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, f)
            }
        }

        impl FromStr for $name {
            type Err = ParseHashError;

            fn from_str(text: &str) -> Result<Self, ParseHashError> {
                text.parse().map($name)
            }
        }
    };
}

hash_id!(
    /// Identifies a network by the hash of its genesis. Every signed message includes it.
    ChainId
);
hash_id!(
    /// The hash of a block's header.
    BlockId
);
hash_id!(
    /// The hash of a transaction's signing bytes, which exclude the signature.
    TxId
);
hash_id!(
    /// A node on the network: the ed25519 public key of its network identity (not its validator key).
    NodeId
);

macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident($number:ty)) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug, BorshSerialize, BorshDeserialize,
            serde::Serialize, serde::Deserialize,
        )]
        #[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
        #[serde(transparent)]
        pub struct $name(pub $number);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number_id!(
    /// A consensus group, with its own engine, chain and state. Group 0 is the root group, and shards are numbered from
    /// 1.
    GroupId(u32)
);
impl GroupId {
    /// The group that all validators run, and whose state is the configuration.
    pub const ROOT: GroupId = GroupId(0);
}

number_id!(
    /// An epoch of a group: a range of blocks with a fixed committee and engine. The first is 1.
    Epoch(u64)
);
number_id!(
    /// A validator's index in its group's committee.
    ValidatorIndex(u16)
);

impl ValidatorIndex {
    /// The index as a `usize`.
    pub fn at(self) -> usize {
        usize::from(self.0)
    }
}
