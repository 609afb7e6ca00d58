//! Cursors: opaque to users, hostile to us.

use super::Blocks;
use crate::encoding::{read_hex, write_hex};
use crate::error::RpcError;
use crate::parameter::{At, Order};
use crate::server::ScanRange;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{GroupId, Height};

/// Where the next page of a scan begins.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct ScanCursor {
    pub(crate) group: GroupId,
    /// What the first page asked for.
    pub(crate) at: At,
    /// The height of the group's first page, and the next key; none if the group was not read yet.
    pub(crate) inside: Option<(Height, Vec<u8>)>,
}

impl ScanCursor {
    /// The blocks that earlier pages came from, and the root group's if the slot map is not that of genesis.
    pub(crate) fn blocks(&self, groups: impl Iterator<Item = GroupId>, has_map: bool) -> Blocks {
        let finished = groups.filter(|group| *group < self.group && (has_map || *group != GroupId::ROOT));
        let current = self.inside.as_ref().map(|(height, _)| (self.group, *height));
        finished.map(|group| (group, Height::MAX)).chain(current).collect()
    }

    /// Whether a scan of `range` can have given it, which began where this request says, if it says that again.
    pub(crate) fn fits(&self, range: &ScanRange, at: Option<At>) -> bool {
        at.is_none_or(|at| at == self.at)
            && self.inside.as_ref().is_none_or(|(_, next)| is_within(range, next))
    }
}

/// Whether a scan of `range` can continue at this key.
pub(crate) fn is_within(range: &ScanRange, next: &[u8]) -> bool {
    let below_end = range.end.as_deref().is_none_or(|end| next < end);
    next >= range.start.as_slice() && below_end && next.len() <= MAX_KEY_BYTES
}

/// Where the next page of a chain begins.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct BlockCursor {
    pub(crate) group: GroupId,
    /// What the first page asked for.
    pub(crate) from: Option<Height>,
    pub(crate) ascending: bool,
    pub(crate) next: Height,
}

impl BlockCursor {
    /// The block that joins this page to the previous one.
    pub(crate) fn blocks(&self) -> Blocks {
        vec![(self.group, self.next.saturating_sub(Height::from(self.ascending)))]
    }

    /// Whether a list of this group in this order can have given it, which began where this request says, if it says that again.
    pub(crate) fn fits(&self, group: GroupId, order: Order, from: Option<Height>) -> bool {
        let began_there = from.is_none() || from == self.from;
        self.group == group && self.ascending == (order == Order::Asc) && began_there
    }
}

/// Where the next page of locks begins.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct LockCursor {
    pub(crate) group: GroupId,
    pub(crate) record: Vec<u8>,
    pub(crate) key: Vec<u8>,
}

impl LockCursor {
    /// Whether a list of this group can have given it.
    pub(crate) fn fits(&self, group: GroupId) -> bool {
        self.group == group && self.record.len() <= MAX_KEY_BYTES && self.key.len() <= MAX_KEY_BYTES
    }
}

/// A cursor as text.
pub(crate) fn write<T: BorshSerialize>(cursor: &T) -> String {
    write_hex(&witan_types::codec::encode(cursor))
}

/// The cursor in a text. The body limit bounds the text, and with it what is read.
pub(crate) fn read<T: BorshDeserialize>(text: &str) -> Result<T, RpcError> {
    let bytes = read_hex(text).map_err(|_| RpcError::CursorInvalid)?;
    T::try_from_slice(&bytes).map_err(|_| RpcError::CursorInvalid)
}

/// A cursor as text, followed by a field that only slot moves make necessary.
pub(crate) fn write_extended<T: BorshSerialize, U: BorshSerialize>(
    cursor: &T,
    extension: Option<U>,
) -> String {
    extension.map_or_else(|| write(cursor), |extension| write(&(cursor, extension)))
}

/// The inverse of [`write_extended`].
pub(crate) fn read_extended<T: BorshDeserialize, U: BorshDeserialize>(
    text: &str,
) -> Result<(T, Option<U>), RpcError> {
    let extended = |_| read(text).map(|(cursor, extension)| (cursor, Some(extension)));
    read(text).map(|cursor| (cursor, None)).or_else(extended)
}
