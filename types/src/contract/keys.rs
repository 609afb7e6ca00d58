//! The state keys under which a contract is stored.
//!
//! All of them start with `@/`. Ordinary operations such as `Put` may not write keys with that prefix. The keys map to
//! the same hash slot as the contract's balance, so one shard holds the whole contract.

use crate::account::Account;
use crate::transaction::Key;

const DESCRIPTOR: &[u8] = b"@/contract/";
const CODE: &[u8] = b"@/code/";
const DATA: &[u8] = b"@/data/";
const EVENTS: &[u8] = b"@/events/";
const RESULT: &[u8] = b"@/result/";
/// A lock on a contract's descriptor key also covers the contract's keys with these prefixes.
const GUARDED: [&[u8]; 3] = [CODE, DATA, EVENTS];

fn key(kind: &[u8], contract: &Account, rest: &[&[u8]]) -> Key {
    Key([&[kind, b"{", contract.to_string().as_bytes(), b"}"], rest].concat().concat())
}

/// The key of a contract's [`Descriptor`](super::Descriptor).
pub fn descriptor_key(contract: &Account) -> Key {
    key(DESCRIPTOR, contract, &[])
}

/// The two keys that store a contract's module. The second holds the bytes that do not fit into the first value.
pub fn code_keys(contract: &Account) -> [Key; 2] {
    [b"/0", b"/1"].map(|part| key(CODE, contract, &[part]))
}

/// The state key for `name` in a contract's storage. An empty `name` gives the prefix of all its storage keys.
pub fn data_key(contract: &Account, name: &[u8]) -> Key {
    key(DATA, contract, &[b"/", name])
}

/// The key of a contract's event count, a little-endian `u64`.
pub fn event_count_key(contract: &Account) -> Key {
    key(EVENTS, contract, &[])
}

/// The key under which receipts return a contract's [`CallResult`](super::CallResult). It is never stored.
pub fn result_key(contract: &Account) -> Key {
    key(RESULT, contract, &[])
}

/// The inverse of [`result_key`].
pub fn result_owner(key: &[u8]) -> Option<Account> {
    str::from_utf8(key.strip_prefix(RESULT)?.strip_prefix(b"{")?.strip_suffix(b"}")?).ok()?.parse().ok()
}

/// Parses a key of the form `<kind>{<address>}<rest>` into the contract's account and `rest`. Returns `None` if the key
/// has another form or the address is not written canonically.
fn split<'a>(kind: &[u8], key: &'a Key) -> Option<(Account, &'a [u8])> {
    let tagged = key.0.strip_prefix(kind)?.strip_prefix(b"{")?;
    let (address, rest) = tagged.split_at_checked(tagged.iter().position(|byte| *byte == b'}')?)?;
    let contract: Account = str::from_utf8(address).ok()?.parse().ok()?;
    (contract.to_string().as_bytes() == address).then_some((contract, rest.get(1..)?))
}

/// The contract that owns this descriptor key or code key.
pub fn module_owner(key: &Key) -> Option<Account> {
    split(DESCRIPTOR, key).or_else(|| split(CODE, key)).map(|(contract, _)| contract)
}

/// The contract that owns this storage key or event count key.
pub(crate) fn state_owner(key: &Key) -> Option<Account> {
    let data = split(DATA, key).filter(|(_, rest)| rest.starts_with(b"/"));
    data.or_else(|| split(EVENTS, key).filter(|(_, rest)| rest.is_empty())).map(|(contract, _)| contract)
}

/// If `key` holds a contract's code, storage or event count, returns that contract's descriptor key. A lock on the
/// descriptor key also covers `key`.
pub fn descriptor_key_of(key: &Key) -> Option<Key> {
    let rest = GUARDED.iter().find_map(|kind| key.0.strip_prefix(*kind))?;
    let end = rest.iter().position(|byte| *byte == b'}')?;
    Some(Key([DESCRIPTOR, rest.get(..=end)?].concat()))
}

/// Returns the key prefixes of a contract's code, storage and event count. A lock on the contract's descriptor key also
/// covers the keys under these prefixes. Returns nothing if `descriptor` is not a descriptor key.
pub fn guarded_prefixes(descriptor: &Key) -> impl Iterator<Item = Key> {
    let tag = descriptor.0.strip_prefix(DESCRIPTOR);
    tag.into_iter().flat_map(|tag| GUARDED.map(|kind| Key([kind, tag].concat())))
}
