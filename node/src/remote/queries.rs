//! Correlation of this node's remote queries with their responses.

use super::lock;
use crate::wire;
use std::collections::HashMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::oneshot;
use witan_p2p::{RequestError, ResponseToken};
use witan_types::NodeId;

/// A peer's query about a group that this node hosts.
#[derive(Debug)]
pub(crate) struct IncomingQuery {
    pub(crate) from: NodeId,
    pub(crate) token: ResponseToken,
    pub(crate) bytes: Vec<u8>,
}

/// This node's outstanding requests.
#[derive(Debug, Default)]
pub(crate) struct PendingQueries {
    next: AtomicU64,
    open: Mutex<HashMap<u64, oneshot::Sender<Option<Vec<u8>>>>>,
}

impl PendingQueries {
    /// Registers a request, and returns its id and the receiver for its response.
    pub(super) fn open(&self) -> (u64, oneshot::Receiver<Option<Vec<u8>>>) {
        let id = wire::OWN_QUERIES | self.next.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = oneshot::channel();
        lock(&self.open).insert(id, sender);
        (id, receiver)
    }

    pub(super) fn close(&self, id: u64) {
        lock(&self.open).remove(&id);
    }

    /// Delivers a request's response or failure.
    pub(crate) fn answered(&self, id: u64, result: Result<Vec<u8>, RequestError>) {
        if let Some(asker) = lock(&self.open).remove(&id) {
            // The requester may have timed out.
            drop(asker.send(result.ok()));
        }
    }
}
