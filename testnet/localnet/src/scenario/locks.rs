//! The time for which real processes keep the locks of each commit protocol.

use crate::local::Network;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use witan_checks::millis;
use witan_rpc::{Client, LockView};
use witan_sim::LockTimes;
use witan_types::{GroupId, TxId};

/// The time after which a node counts as down.
const TIMEOUT: Duration = Duration::from_millis(500);
/// The locks that one look reads in each shard.
const MAX_LOCKS: u32 = 100;

#[derive(Debug, Default)]
pub(super) struct LockWatch {
    /// The time at which each transaction was first seen with a lock in a shard.
    since: BTreeMap<(GroupId, TxId), Instant>,
    pub(super) longest: LockTimes,
}

impl LockWatch {
    /// Reads the locks of every shard. Those of a shard that is down start anew when it returns.
    pub(super) async fn look(&mut self, network: &Network) {
        let (mut held, now) = (BTreeMap::new(), Instant::now());
        for group in network.description().groups.iter().map(|group| GroupId(group.id)) {
            for lock in locks(network, group).await {
                let since = self.since.get(&(group, lock.tx_id)).copied().unwrap_or(now);
                self.longest.note(lock.phase.is_some(), millis(now - since));
                held.insert((group, lock.tx_id), since);
            }
        }
        self.since = held;
    }
}

async fn locks(network: &Network, group: GroupId) -> Vec<LockView> {
    for client in network.description().nodes.iter().filter_map(|node| Client::new(&node.rpc).ok()) {
        if let Ok(Ok(page)) = timeout(TIMEOUT, client.locks(group, MAX_LOCKS, None)).await {
            return page.items;
        }
    }
    Vec::new()
}
