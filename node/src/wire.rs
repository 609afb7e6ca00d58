//! The framing of peer messages: a little-endian 32-bit group id, followed by the message.
//!
//! Two reserved ids mark the messages of queries to remote groups and of state sync.

use witan_types::GroupId;

/// The reserved group id for remote queries and their responses.
pub(crate) const QUERIES: GroupId = GroupId(u32::MAX);
/// The request id bit that distinguishes remote queries from the replicas' requests.
pub(crate) const OWN_QUERIES: u64 = 1 << 63;
/// The reserved group id for state sync. It is sent only to peers that announce state sync.
pub(crate) const STATE_SYNC: GroupId = GroupId(u32::MAX - 1);
/// The request id bit of state sync requests.
pub(crate) const OWN_SYNC_REQUESTS: u64 = 1 << 62;

/// Prefixes a message with its group id.
pub(crate) fn frame(group: GroupId, message: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(4 + message.len());
    bytes.extend_from_slice(&group.0.to_le_bytes());
    bytes.extend_from_slice(message);
    bytes
}

/// Splits a frame into group id and message; `None` if it is shorter than the id.
pub(crate) fn split(bytes: &[u8]) -> Option<(GroupId, &[u8])> {
    let (group, message) = bytes.split_first_chunk::<4>()?;
    Some((GroupId(u32::from_le_bytes(*group)), message))
}
