//! Block responses, and the rate limit that keeps such reads from delaying votes.

use crate::message::MAX_BLOCKS;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Store;
use witan_types::{Height, NodeId, SealedBlock};

/// Rate limit for serving blocks and batches. Members share one such budget equally, and non-members another.
pub(crate) const BLOCK_BYTES_PER_SECOND: usize = 16 * 1024 * 1024;
/// Minimum charge for serving a block, to account for the lookup.
const MIN_BLOCK_COST: usize = 4 * 1024;

#[derive(Debug)]
pub(crate) struct ServeQuota {
    bytes_per_second: usize,
    members: Window,
    non_members: Window,
}

/// The bytes served to one class of peers in the current second.
#[derive(Debug, Default)]
struct Window {
    since: Tick,
    bytes: BTreeMap<NodeId, usize>,
    /// The number of peers served in the previous second.
    previous_peers: usize,
}

impl ServeQuota {
    pub(crate) fn new(bytes_per_second: usize) -> ServeQuota {
        ServeQuota { bytes_per_second, members: Window::default(), non_members: Window::default() }
    }

    /// Charges `bytes` to `node` and returns whether it is still within its share for this second.
    pub(crate) fn charge(&mut self, now: Tick, is_member: bool, node: NodeId, bytes: usize) -> bool {
        let window = if is_member { &mut self.members } else { &mut self.non_members };
        if now.0.saturating_sub(window.since.0) >= Duration::from_secs(1) {
            *window = Window { since: now, bytes: BTreeMap::new(), previous_peers: window.bytes.len() };
        }
        let served = window.bytes.entry(node).or_default();
        *served = served.saturating_add(bytes);
        let (served, total) = (*served, window.bytes.values().sum::<usize>());
        // Reserve a share for one more peer, which may arrive late in the second.
        let shares = window.bytes.len().max(window.previous_peers).saturating_add(1);
        total <= self.bytes_per_second && served.saturating_mul(shares) <= self.bytes_per_second
    }
}

/// Reads the first sealed blocks of a range, within `max_bytes`. Also returns their cost against the quota.
pub(crate) fn read_blocks(
    store: &impl Store,
    heights: RangeInclusive<Height>,
    max_bytes: usize,
) -> (Vec<SealedBlock>, usize) {
    let (mut blocks, mut bytes, mut cost) = (Vec::new(), 0, 0);
    for height in heights.take(MAX_BLOCKS) {
        let (Some(block), Some(seal)) = (store.block(height), store.seal(height)) else { break };
        let size = witan_types::codec::encoded_length(&*block);
        // The requester can verify the next epoch only after it has executed this one.
        let is_next_epoch = |first: &SealedBlock| first.block.header.epoch != block.header.epoch;
        if blocks.first().is_some_and(|first| bytes + size > max_bytes || is_next_epoch(first)) {
            break;
        }
        bytes += size;
        cost += size.max(MIN_BLOCK_COST);
        blocks.push(SealedBlock { block: Arc::unwrap_or_clone(block), seal });
    }
    (blocks, cost)
}
