//! The I/O of state sync, whose logic is in [`witan_replica::host::state_sync`].
//!
//! One thread serves peers and one fetches. Exports and installs each get a thread for their duration. None of this runs
//! on the event loop, which only closes and reopens a replica around an install.

mod client;
mod install;
mod server;

pub(crate) use client::{Client, ClientInput};
pub(crate) use install::Installer;
pub(crate) use server::{PeerRequest, Server};

use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};

/// The maximum number of queued peer requests.
const MAX_REQUESTS: usize = 256;

/// The entry points for state sync messages from the network.
#[derive(Clone, Debug)]
pub(crate) struct Inboxes {
    pub(crate) requests: SyncSender<PeerRequest>,
    /// Bounded by this node's own requests.
    pub(crate) responses: Sender<ClientInput>,
}

impl Inboxes {
    /// Returns the entry points with their receiving ends.
    pub(crate) fn new() -> (Inboxes, Receiver<PeerRequest>, Receiver<ClientInput>) {
        let ((requests, for_server), (responses, for_client)) = (sync_channel(MAX_REQUESTS), channel());
        (Inboxes { requests, responses }, for_server, for_client)
    }
}
