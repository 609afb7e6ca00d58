//! Traffic and connection counters.

use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// Totals since startup. The counters are read one by one, so this is not an atomic snapshot.
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
        pub struct Counters {
            $($(#[$doc])* pub $name: u64,)*
        }

        /// The live atomic counters behind [`Counters`].
        #[derive(Default, Debug)]
        pub(crate) struct Tally {
            $(pub(crate) $name: Counter,)*
        }

        impl Tally {
            pub(crate) fn read(&self) -> Counters {
                Counters { $($name: self.$name.read(),)* }
            }
        }
    };
}

counters! {
    /// Frames written to validators.
    frames_out,
    /// Bytes of the frames written to validators.
    frame_bytes_out,
    /// Frames read from validators.
    frames_in,
    /// Bytes of the frames read from validators.
    frame_bytes_in,
    /// Outbound frames dropped because their queue was full, they were too large, or the link was down.
    frames_dropped,
    /// Gossip messages published by this node.
    gossip_out,
    /// Gossip messages delivered to the node.
    gossip_in,
    /// Inbound and outbound gossip messages that were dropped. This includes outbound gossipsub control messages. A
    /// message that is dropped from the send queues of several peers counts once for each peer.
    gossip_dropped,
    /// Requests sent.
    requests_out,
    /// Inbound requests delivered to the node.
    requests_in,
    /// Inbound requests for which this node dropped the request or the response, for example because of a size, rate or
    /// queue limit.
    requests_dropped,
    /// Outbound requests that failed.
    requests_failed,
    /// Connections established.
    connections_opened,
    /// Connections closed.
    connections_closed,
    /// Connection attempts that failed, including those refused by admission control.
    connections_refused,
    /// Reports of peer misbehaviour.
    misbehaviours,
    /// Bans imposed on peers.
    bans,
    /// Connection and response events lost because the node did not read its event queue in time.
    events_lost,
}

#[derive(Default, Debug)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn add(&self, count: usize) {
        self.0.fetch_add(u64::try_from(count).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    pub(crate) fn one(&self) {
        self.add(1);
    }

    fn read(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
