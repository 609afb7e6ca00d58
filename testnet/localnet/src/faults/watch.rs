//! A chain monitor that tracks each node's height and detects forks while faults are active.

use crate::local::Network;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;
use witan_rpc::{Client, Order};
use witan_types::{BlockId, GroupId, Height};

/// The page size, and the maximum number of pages read per chain in one poll.
const PAGE: u32 = 100;
const PAGES: usize = 20;
/// The timeout for reading one page.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of recent heights retained per chain. Older ones were compared before eviction.
const RETAINED_HEIGHTS: usize = 20_000;
/// The maximum number of conflicts recorded.
const MAX_CONFLICTS: usize = 16;

/// A fork: two nodes with different blocks at the same height.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Conflict {
    /// The forked group.
    pub group: GroupId,
    /// The height of the conflict.
    pub height: Height,
    /// The first node's name and block id.
    pub one: (String, String),
    /// The second node's name and block id.
    pub other: (String, String),
}

/// The blocks and conflicts observed so far.
#[derive(Debug, Default)]
pub struct Watch {
    chains: BTreeMap<GroupId, BTreeMap<Height, (BlockId, String)>>,
    /// The last height read for each node and group.
    read: BTreeMap<(String, GroupId), Height>,
    conflicts: Vec<Conflict>,
}

/// A snapshot of each node's height in each group.
pub type Heights = BTreeMap<GroupId, BTreeMap<String, Height>>;

impl Watch {
    /// Starts monitoring at the current heights. `witan testnet check` covers older blocks.
    pub async fn begin(network: &Network) -> Watch {
        let mut watch = Watch::default();
        for (group, nodes) in heights(network).await {
            // Start every node at the lowest height, so that the ranges read overlap.
            let lowest = nodes.values().min().copied().unwrap_or_default();
            let from = lowest.saturating_sub(1);
            watch.read.extend(nodes.into_keys().map(|node| ((node, group), from)));
        }
        watch
    }

    /// Reads new blocks from every responsive node and twin, and returns their heights.
    pub async fn look(&mut self, network: &Network) -> Heights {
        let heights = heights(network).await;
        for (group, nodes) in &heights {
            let first = self.chains.get(group).and_then(|chain| chain.keys().next().copied()).unwrap_or(1);
            for (node, height) in nodes {
                let read = self.read.entry((node.clone(), *group)).or_insert(first.saturating_sub(1));
                let from = *read;
                // A short timeout keeps a paused node from blocking the monitor.
                if let Ok(Ok(client)) =
                    network.node_or_twin(node).map(|node| network.client_at(&node.rpc, READ_TIMEOUT))
                {
                    self.read_chain(&client, node, *group, from, *height).await;
                }
            }
        }
        heights
    }

    async fn read_chain(&mut self, client: &Client, node: &str, group: GroupId, above: Height, tip: Height) {
        let mut above = above;
        for _ in 0..PAGES {
            if above >= tip {
                break;
            }
            let Ok(page) = client.blocks(group, Some(above.saturating_add(1)), Order::Asc, PAGE, None).await
            else {
                break;
            };
            let Some(last) = page.items.last().map(|block| block.height) else { break };
            for block in &page.items {
                self.record(group, block.height, block.block_id, node);
            }
            above = last;
        }
        self.read.insert((node.to_owned(), group), above);
    }

    fn record(&mut self, group: GroupId, height: Height, id: BlockId, node: &str) {
        let chain = self.chains.entry(group).or_default();
        let (first, holder) = chain.entry(height).or_insert_with(|| (id, node.to_owned()));
        let is_new = !self.conflicts.iter().any(|known| (known.group, known.height) == (group, height));
        if *first != id && is_new && self.conflicts.len() < MAX_CONFLICTS {
            let one = (holder.clone(), first.to_string());
            self.conflicts.push(Conflict { group, height, one, other: (node.to_owned(), id.to_string()) });
        }
        while chain.len() > RETAINED_HEIGHTS {
            chain.pop_first();
        }
    }

    /// Returns the conflicts seen so far.
    pub fn conflicts(&self) -> &[Conflict] {
        &self.conflicts
    }

    /// Returns the highest height seen in each group.
    pub fn highest(&self) -> BTreeMap<GroupId, Height> {
        let newest =
            |(group, chain): (&GroupId, &BTreeMap<Height, _>)| Some((*group, *chain.last_key_value()?.0));
        self.chains.iter().filter_map(newest).collect()
    }

    /// Returns the number of heights compared.
    pub fn compared(&self) -> usize {
        self.chains.values().map(BTreeMap::len).sum()
    }
}

/// Returns the heights of all responsive nodes and twins.
pub async fn heights(network: &Network) -> Heights {
    let (nodes, twins) = futures::future::join(network.status(), network.twins()).await;
    let mut heights = Heights::new();
    for report in nodes.iter().chain(&twins) {
        for group in report.status.iter().flat_map(|status| &status.groups) {
            heights.entry(group.group).or_default().insert(report.name.clone(), group.height);
        }
    }
    heights
}

/// Returns the highest height that any node reported for `group`.
pub fn highest(heights: &Heights, group: GroupId) -> Height {
    heights.get(&group).and_then(|nodes| nodes.values().max().copied()).unwrap_or_default()
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Conflict { group, height, one, other } = self;
        write!(
            f,
            "group {group}, height {height}: {} has block {}, {} has block {}",
            one.0, one.1, other.0, other.1
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    #[test]
    fn a_conflict_is_reported_once_per_height() {
        let (group, [one, other]) = (GroupId(1), [1, 2].map(|byte| BlockId(Hash([byte; 32]))));
        let mut watch = Watch::default();
        watch.record(group, 7, one, "n0");
        watch.record(group, 8, other, "n0");
        watch.record(GroupId(2), 7, other, "n0");
        watch.record(group, 7, one, "n1");
        assert_eq!(watch.conflicts(), []);
        watch.record(group, 7, other, "n2");
        watch.record(group, 7, other, "n3");
        assert_eq!(watch.conflicts().len(), 1);
        let told = watch.conflicts()[0].to_string();
        assert!(told.starts_with("group 1, height 7: n0 has block 0x0101"), "{told}");
        assert_eq!(watch.compared(), 3);
    }
}
