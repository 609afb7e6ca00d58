//! Size limits of gossipsub RPCs. If an RPC exceeds a receiver's limits, the receiver stops reading the stream, and the
//! sender does not notice. Every RPC that this node sends must therefore fit the limits of the strictest receiver,
//! which is a node with libp2p's default limits on control messages.

use crate::MAX_GOSSIP_BYTES;

/// Size of an encoded message id: a SHA-256 digest with its protobuf tag and length.
const ID_BYTES: usize = 34;
/// An upper bound on the bytes that a gossipsub RPC spends on the topic name and on protobuf tags and lengths. Message
/// ids and the payload are not included.
const OVERHEAD_BYTES: usize = 256;
/// How many bytes of the next RPC may already be in the decoder's read buffer. The decoder applies its size limit to
/// the whole buffer, so these bytes count against the current RPC.
const READ_AHEAD_BYTES: usize = 8 << 10;
/// libp2p's default limit on a received control message.
const DEFAULT_CONTROL_BYTES: usize = 16 << 10;
/// libp2p's default limit on the ids in a sent control message.
const DEFAULT_IDS: usize = 5_000;

/// Maximum number of ids in an IHAVE or IWANT message that this node sends.
pub(crate) const MAX_IDS_SENT: usize = (DEFAULT_CONTROL_BYTES - OVERHEAD_BYTES) / ID_BYTES;
/// The largest control message that this node accepts.
pub(crate) const MAX_CONTROL_BYTES_ACCEPTED: usize = DEFAULT_IDS * ID_BYTES + OVERHEAD_BYTES;
/// The largest payload that this node publishes or forwards.
pub(crate) const MAX_PAYLOAD_BYTES_SENT: usize = MAX_GOSSIP_BYTES - OVERHEAD_BYTES - READ_AHEAD_BYTES;
/// The size limit of the gossipsub decoder. It is large enough for any payload of up to [`MAX_GOSSIP_BYTES`].
pub(crate) const MAX_BUFFERED_BYTES: usize = MAX_GOSSIP_BYTES + OVERHEAD_BYTES + READ_AHEAD_BYTES;
