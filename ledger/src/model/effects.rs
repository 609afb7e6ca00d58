//! The effects of contract ops. A contract runs once, at the prepare, and the commit applies what it did then.

use super::value::MAX_RECORD_BYTES;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::contract::CallResult;
use witan_types::{Key, Wire};

/// The writes and result of one deploy, upgrade or call, without its payments.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct Effect {
    /// The op's index in its transaction.
    pub(crate) op: u8,
    /// The contract's keys that it wrote; `None` deletes one.
    pub(crate) writes: Vec<(Key, Option<Vec<u8>>)>,
    pub(crate) result: CallResult,
}

/// The effects of a transaction in one shard, in the order of its ops. This is the value of a
/// [`Record::Effects`](super::records::Record::Effects).
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(crate) struct Effects(pub(crate) Vec<Effect>);

/// They take less than 400 KiB: a transaction's size bounds its code, and its fuel every other byte.
impl Wire for Effects {
    const MAX_BYTES: usize = MAX_RECORD_BYTES;
}

impl Effects {
    pub(crate) fn writes(&self) -> impl Iterator<Item = &(Key, Option<Vec<u8>>)> {
        self.0.iter().flat_map(|effect| &effect.writes)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.writes().map(|(key, _)| key)
    }
}
