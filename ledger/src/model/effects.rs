//! The effects of contract ops. A contract runs once, at the prepare, and the commit applies what it did then.

use super::value::MAX_RECORD_BYTES;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::contract::{ABI_VERSION, CallResult, Descriptor, code_keys, descriptor_key};
use witan_types::transaction::MAX_VALUE_BYTES;
use witan_types::{Account, Hash, Key, Wire};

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

/// The writes that give a contract this module, whose hash is `code_hash`, and this admin.
pub(crate) fn module_writes(
    contract: &Account,
    code: &[u8],
    code_hash: Hash,
    admin: Option<Account>,
) -> Vec<(Key, Option<Vec<u8>>)> {
    let code_bytes = u32::try_from(code.len()).unwrap_or(u32::MAX);
    let descriptor = Descriptor { abi: ABI_VERSION, code_hash, code_bytes, admin };
    let mut chunks = code.chunks(MAX_VALUE_BYTES);
    let code = code_keys(contract).map(|key| (key, chunks.next().map(<[u8]>::to_vec)));
    [(descriptor_key(contract), Some(descriptor.encode()))].into_iter().chain(code).collect()
}
