//! Size limits of gossipsub RPCs. A receiver stops reading a stream at the first RPC above its limits, and the sender
//! does not notice, so what is sent must fit the strictest receiver: a node with libp2p's default control limits.

use crate::MAX_GOSSIP_BYTES;

/// Size of an encoded message id: a SHA-256 digest with its protobuf tag and length.
const ID_BYTES: usize = 34;
/// Upper bound on an RPC's size besides its ids or payload: the topic name, and protobuf tags and lengths.
const OVERHEAD_BYTES: usize = 256;
/// The decoder checks the size limit against its whole read buffer, which may hold this much of the next RPC.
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
/// The decoder's limit, which admits any payload of [`MAX_GOSSIP_BYTES`].
pub(crate) const MAX_BUFFERED_BYTES: usize = MAX_GOSSIP_BYTES + OVERHEAD_BYTES + READ_AHEAD_BYTES;
