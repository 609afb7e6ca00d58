//! The layout of database keys. The group comes first, so that each group is one range. Numbers are big-endian, so
//! that they sort in numeric order.
//!
//! A history key is `group | escaped key | 00 00 | inverted height`. Escaping writes `00` as `00 FF`, so that the
//! terminator `00 00` sorts below every continuation: state keys keep their order, and the versions of one key lie
//! together, newest first.

use std::ops::Bound;
use witan_types::{Account, Epoch, GroupId, Height, Key, TxId};

const TERMINATOR: [u8; 2] = [0, 0];
/// Takes the place of `TERMINATOR` to form an upper bound in the history index. The bound sorts after every version of
/// a state key, and before the next state key.
const PAST_TERMINATOR: [u8; 2] = [0, 1];
const ESCAPED_ZERO: [u8; 2] = [0, 0xFF];
const HEIGHT_BYTES: usize = size_of::<Height>();
const GROUP_BYTES: usize = size_of::<u32>();

pub(crate) fn join(group: GroupId, parts: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(GROUP_BYTES + parts.iter().map(|part| part.len()).sum::<usize>());
    bytes.extend_from_slice(&group.0.to_be_bytes());
    for part in parts {
        bytes.extend_from_slice(part);
    }
    bytes
}

/// A reusable key buffer, which avoids an allocation for each entry of a block.
#[derive(Default)]
pub(crate) struct Buffer(Vec<u8>);

impl Buffer {
    fn start(&mut self, group: GroupId) -> &mut Vec<u8> {
        self.0.clear();
        self.0.extend_from_slice(&group.0.to_be_bytes());
        &mut self.0
    }

    /// Builds the same key as [`state`], but in this buffer.
    pub(crate) fn state(&mut self, group: GroupId, key: &Key) -> &[u8] {
        self.start(group).extend_from_slice(&key.0);
        &self.0
    }

    /// Builds the same key as [`history`], but in this buffer.
    pub(crate) fn history(&mut self, group: GroupId, key: &Key, height: Height) -> &[u8] {
        let bytes = self.start(group);
        escape_onto(key, bytes);
        bytes.extend_from_slice(&TERMINATOR);
        bytes.extend_from_slice(&(!height).to_be_bytes());
        bytes
    }

    /// Builds the same key as [`transaction`], but in this buffer.
    pub(crate) fn transaction(&mut self, group: GroupId, id: &TxId) -> &[u8] {
        self.start(group).extend_from_slice(id.0.as_bytes());
        &self.0
    }

    /// Builds the same key as [`account_index`], but in this buffer.
    pub(crate) fn account_index(&mut self, group: GroupId, account: &Account, height: Height) -> &[u8] {
        let bytes = self.start(group);
        bytes.extend_from_slice(&account.0.0);
        bytes.extend_from_slice(&(!height).to_be_bytes());
        bytes
    }
}

/// Builds a database key in a new buffer. `variable_bytes` sizes the buffer: it is the length of the state key, account
/// or transaction id that the database key will contain.
fn build_key(variable_bytes: usize, build: impl FnOnce(&mut Buffer) -> &[u8]) -> Vec<u8> {
    let mut buffer =
        Buffer(Vec::with_capacity(GROUP_BYTES + variable_bytes + TERMINATOR.len() + HEIGHT_BYTES));
    build(&mut buffer);
    buffer.0
}

/// The first key of a group's range.
pub(crate) fn group_start(group: GroupId) -> Vec<u8> {
    join(group, &[])
}

/// The group in whose range a key lies.
pub(crate) fn decode_group(bytes: &[u8]) -> Option<GroupId> {
    bytes.first_chunk().map(|group| GroupId(u32::from_be_bytes(*group)))
}

/// The first key past a group's range; `None` for the maximum group ID.
pub(crate) fn group_end(group: GroupId) -> Option<Vec<u8>> {
    group.0.checked_add(1).map(|next| group_start(GroupId(next)))
}

/// The first key of a group's range and the first one past it.
pub(crate) fn group_range(group: GroupId) -> (Vec<u8>, Vec<u8>) {
    (group_start(group), group_start(GroupId(group.0.saturating_add(1))))
}

/// The key of a block's undo record, which holds the previous values of the internal state entries that the block
/// changed. Undo records are stored in the `state` column family, under the otherwise unused group ID `u32::MAX`.
pub(crate) fn undo(group: GroupId, height: Height) -> Vec<u8> {
    join(GroupId(u32::MAX), &[&at_height(group, height)])
}

/// The key of an entry in the current state.
pub(crate) fn state(group: GroupId, key: &Key) -> Vec<u8> {
    build_key(key.0.len(), |buffer| buffer.state(group, key))
}

/// Extracts the state key from a database key built by [`state`].
pub(crate) fn decode_state(bytes: &[u8]) -> Option<Key> {
    bytes.get(GROUP_BYTES..).map(|key| Key(key.to_vec()))
}

/// The key of a per-block value, such as a header or seal.
pub(crate) fn at_height(group: GroupId, height: Height) -> Vec<u8> {
    join(group, &[&height.to_be_bytes()])
}

/// Extracts the height from a key built by [`at_height`].
pub(crate) fn decode_height(bytes: &[u8]) -> Option<Height> {
    Some(Height::from_be_bytes(bytes.get(GROUP_BYTES..)?.try_into().ok()?))
}

/// The key of a record that holds consecutive receipts or state changes of one block. `first` is the position, within
/// the block, of the record's first receipt or change.
pub(crate) fn item(group: GroupId, height: Height, first: u32) -> Vec<u8> {
    join(group, &[&height.to_be_bytes(), &first.to_be_bytes()])
}

/// Extracts the height and the first item's index from a key built by [`item`].
pub(crate) fn decode_item(bytes: &[u8]) -> Option<(Height, u32)> {
    let (height, first) = bytes.get(GROUP_BYTES..)?.split_first_chunk()?;
    Some((Height::from_be_bytes(*height), u32::from_be_bytes(first.try_into().ok()?)))
}

/// The account index's key for an account and a block. An account's newest block sorts first.
pub(crate) fn account_index(group: GroupId, account: &Account, height: Height) -> Vec<u8> {
    build_key(size_of::<Account>(), |buffer| buffer.account_index(group, account, height))
}

/// The exclusive upper bound of an account's index entries. `None` if no such key exists, because every byte of the
/// group ID and the account is `0xFF`.
pub(crate) fn account_index_end(group: GroupId, account: &Account) -> Option<Vec<u8>> {
    let mut end = join(group, &[&account.0.0]);
    while let Some(last) = end.pop() {
        if let Some(next) = last.checked_add(1) {
            end.push(next);
            return Some(end);
        }
    }
    None
}

/// Extracts the height from a key built by [`account_index`].
pub(crate) fn decode_account_index(bytes: &[u8]) -> Option<Height> {
    bytes.last_chunk().map(|inverted| !Height::from_be_bytes(*inverted))
}

/// The key of a transaction in the transaction index.
pub(crate) fn transaction(group: GroupId, id: &TxId) -> Vec<u8> {
    build_key(size_of::<TxId>(), |buffer| buffer.transaction(group, id))
}

/// The key of a record or transaction batch in the consensus log.
pub(crate) fn record(group: GroupId, epoch: Epoch, seq: u64) -> Vec<u8> {
    join(group, &[&epoch.0.to_be_bytes(), &seq.to_be_bytes()])
}

/// The key under which the consensus log stores an epoch's stable height. The ledger must durably hold all blocks up to
/// that height, because the log may have deleted its own records of them.
pub(crate) fn stable(group: GroupId, epoch: Epoch) -> Vec<u8> {
    [b"stable".as_slice(), &join(group, &[&epoch.0.to_be_bytes()])].concat()
}

/// The key under which the ledger stores how far an epoch's consensus log has been written, as a sequence number.
pub(crate) fn recorded(group: GroupId, epoch: Epoch) -> Vec<u8> {
    [b"recorded".as_slice(), &join(group, &[&epoch.0.to_be_bytes()])].concat()
}

/// The first key past all records of an epoch.
pub(crate) fn records_end(group: GroupId, epoch: Epoch) -> Vec<u8> {
    join(group, &[&epoch.0.to_be_bytes(), &u64::MAX.to_be_bytes(), &[0]])
}

/// Extracts the sequence number from a key built by [`record`].
pub(crate) fn decode_seq(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(bytes.get(GROUP_BYTES + size_of::<u64>()..)?.try_into().ok()?))
}

fn escape(key: &Key) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(key.0.len() + 8);
    escape_onto(key, &mut bytes);
    bytes
}

fn escape_onto(key: &Key, bytes: &mut Vec<u8>) {
    for (index, run) in key.0.split(|byte| *byte == 0).enumerate() {
        if index > 0 {
            bytes.extend_from_slice(&ESCAPED_ZERO);
        }
        bytes.extend_from_slice(run);
    }
}

/// The history key of the version written at `height`. Seeking to it finds the newest version at or below that height.
pub(crate) fn history(group: GroupId, key: &Key, height: Height) -> Vec<u8> {
    build_key(key.0.len(), |buffer| buffer.history(group, key, height))
}

/// A bound that sorts before every version of a key.
fn history_start(group: GroupId, key: &Key) -> Vec<u8> {
    join(group, &[&escape(key), &TERMINATOR])
}

/// A bound that sorts after every version of a key.
pub(crate) fn history_end(group: GroupId, key: &Key) -> Vec<u8> {
    join(group, &[&escape(key), &PAST_TERMINATOR])
}

/// Extracts the state key and the height from a database key built by [`history`].
pub(crate) fn decode_history(bytes: &[u8]) -> Option<(Key, Height)> {
    let body = bytes.get(GROUP_BYTES..)?;
    let (escaped, inverted) = body.split_at_checked(body.len().checked_sub(HEIGHT_BYTES)?)?;
    let escaped = escaped.strip_suffix(&TERMINATOR)?;
    let mut key = Vec::with_capacity(escaped.len());
    let mut rest = escaped.iter();
    while let Some(byte) = rest.next() {
        key.push(*byte);
        if *byte == 0 && rest.next() != Some(&0xFF) {
            return None;
        }
    }
    Some((Key(key), !Height::from_be_bytes(inverted.try_into().ok()?)))
}

/// The lower bound of a history scan.
pub(crate) fn scan_start(group: GroupId, start: Bound<&Key>) -> Vec<u8> {
    match start {
        Bound::Included(key) => history_start(group, key),
        Bound::Excluded(key) => history_end(group, key),
        Bound::Unbounded => group_start(group),
    }
}

/// The exclusive upper bound of a history scan.
pub(crate) fn scan_end(group: GroupId, end: Bound<&Key>) -> Option<Vec<u8>> {
    match end {
        Bound::Included(key) => Some(history_end(group, key)),
        Bound::Excluded(key) => Some(history_start(group, key)),
        Bound::Unbounded => group_end(group),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn key() -> impl Strategy<Value = Key> {
        vec(prop_oneof![Just(0), Just(1), Just(0xFF), any::<u8>()], 0..6).prop_map(Key)
    }

    fn account() -> impl Strategy<Value = Account> {
        prop_oneof![Just([0; 32]), Just([0xFF; 32]), any::<[u8; 32]>()]
            .prop_map(|bytes| Account(witan_types::PublicKey(bytes)))
    }

    proptest! {
        #[test]
        fn lists_sort_by_account_and_then_newest_first(
            a: (u32, u64), b: (u32, u64), x in account(), y in account(),
        ) {
            let key = |(group, height): (u32, u64), account| account_index(GroupId(group), account, height);
            prop_assert_eq!(key(a, &x).cmp(&key(b, &y)), (a.0, x.0.0, !a.1).cmp(&(b.0, y.0.0, !b.1)));
            prop_assert_eq!(decode_account_index(&key(a, &x)), Some(a.1));
            let (start, end) = (key((b.0, u64::MAX), &y), account_index_end(GroupId(b.0), &y));
            let inside = key(a, &x) >= start && end.is_none_or(|end| key(a, &x) < end);
            prop_assert_eq!(inside, (a.0, x) == (b.0, y));
        }

        #[test]
        fn history_keys_sort_by_key_and_then_newest_first(a: (u32, u64), b: (u32, u64), x in key(), y in key()) {
            let (left, right) = (history(GroupId(a.0), &x, a.1), history(GroupId(b.0), &y, b.1));
            let expected = (a.0, &x, !a.1).cmp(&(b.0, &y, !b.1));
            prop_assert_eq!(left.cmp(&right), expected);
        }

        #[test]
        fn a_history_key_round_trips(group: u32, height: u64, key in key()) {
            prop_assert_eq!(decode_history(&history(GroupId(group), &key, height)), Some((key, height)));
        }

        #[test]
        fn the_versions_of_a_key_lie_between_its_bounds(height: u64, x in key(), y in key()) {
            let group = GroupId(7);
            let version = history(group, &x, height);
            let inside = history_start(group, &y) <= version && version < history_end(group, &y);
            prop_assert_eq!(inside, x == y);
        }
    }
}
