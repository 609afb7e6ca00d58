//! Messages from an epoch that this replica has not reached. Members change epochs a few milliseconds apart, and
//! dropping the first messages of a new epoch would cost a view timeout.

use crate::message::Message;
use std::collections::BTreeMap;
use witan_types::codec::encoded_length;
use witan_types::{Epoch, GroupId, NodeId};

/// The limits for one sender's deferred messages, and for those of all senders. The oldest of a sender are dropped first.
const MAX_MESSAGES_PER_SENDER: usize = 256;
const MAX_BYTES_PER_SENDER: usize = 4 * 1024 * 1024;
const MAX_BYTES: usize = 64 * 1024 * 1024;

/// A validator's message that cannot be verified yet.
#[derive(Debug)]
pub(crate) struct Early {
    pub(crate) from: NodeId,
    /// The sender's epoch.
    pub(crate) epoch: Epoch,
    pub(crate) message: Message,
    /// The epoch that must be known first: one of this group, or that of an envelope's source.
    pub(crate) needs: (GroupId, Epoch),
}

#[derive(Debug, Default)]
pub(crate) struct Deferred {
    /// Each sender's messages in order, with their sizes.
    by_sender: BTreeMap<NodeId, Vec<(Early, usize)>>,
}

impl Deferred {
    pub(crate) fn push(&mut self, early: Early) {
        let size = |queue: &[(Early, usize)]| queue.iter().map(|(_, bytes)| bytes).sum::<usize>();
        let is_full = self.by_sender.values().map(|queue| size(queue)).sum::<usize>() > MAX_BYTES;
        let (bytes, queue) = (encoded_length(&early.message), self.by_sender.entry(early.from).or_default());
        queue.push((early, bytes));
        while queue.len() > MAX_MESSAGES_PER_SENDER
            || size(queue) > if is_full { 0 } else { MAX_BYTES_PER_SENDER }
        {
            queue.remove(0);
        }
    }

    /// Removes and returns the messages whose epoch is known by now.
    pub(crate) fn take_due(&mut self, is_known: impl Fn((GroupId, Epoch)) -> bool) -> Vec<Early> {
        let due = self.by_sender.values_mut().flat_map(|queue| {
            queue
                .extract_if(.., |(early, _)| is_known(early.needs))
                .map(|(early, _)| early)
                .collect::<Vec<_>>()
        });
        let due = due.collect();
        self.by_sender.retain(|_, queue| !queue.is_empty());
        due
    }
}
