//! The agreement check: all hosts of a group have the same block and execution result at each
//! height, and each node's blocks form a hash chain.

use super::evidence::{Evidence, HeldBlock};
use super::report::{Finding, MAX_EVIDENCE};
use super::{LiveNode, Network, Source};
use crate::Promise;
use futures::future::join_all;
use std::collections::BTreeMap;
use witan_rpc::methods::MAX_PAGE;
use witan_rpc::{BlockView, ClientError, RpcError};
use witan_types::{BlockId, GroupId, Hash, Height};

/// The maximum number of recent heights compared per group. Parent hashes imply agreement on older
/// blocks.
pub(super) const MAX_HEIGHTS: u64 = 100_000;

/// The block id at each height of each group. If nodes disagree, the first node's block is
/// recorded.
pub(super) type Chains = BTreeMap<GroupId, BTreeMap<Height, BlockId>>;

/// The state of one group's comparison, carried across pages.
#[derive(Default)]
struct Comparison {
    /// The last block seen from each node, which its next block must name as parent.
    below: BTreeMap<String, (Height, BlockId)>,
    chain: BTreeMap<Height, BlockId>,
    /// The number of heights that at least two nodes returned.
    compared: usize,
    forks: Vec<(Height, Vec<Variant>)>,
}

/// A block and the nodes that have it.
#[derive(Clone)]
struct Variant {
    block: BlockView,
    nodes: Vec<String>,
}

impl Variant {
    /// Whether `block` has the same id and execution roots. A root that either side lacks is not
    /// compared.
    fn is(&self, block: &BlockView) -> bool {
        let same =
            |ours: Option<Hash>, theirs: Option<Hash>| ours == theirs || ours.is_none() || theirs.is_none();
        self.block.block_id == block.block_id
            && same(self.block.state_root, block.state_root)
            && same(self.block.receipts_root, block.receipts_root)
    }
}

impl Comparison {
    /// Compares one page of blocks across nodes.
    fn page(&mut self, group: GroupId, pages: Vec<(String, Vec<BlockView>)>, finding: &mut Finding) {
        let mut held: BTreeMap<Height, Vec<Variant>> = BTreeMap::new();
        for (node, blocks) in pages {
            for block in blocks {
                self.check_parent(group, &node, &block, finding);
                let at = held.entry(block.height).or_default();
                match at.iter_mut().find(|held| held.is(&block)) {
                    Some(held) => held.nodes.push(node.clone()),
                    None => at.push(Variant { block, nodes: vec![node.clone()] }),
                }
            }
        }
        for (height, held) in held {
            if let Some(first) = held.first() {
                self.chain.insert(height, first.block.block_id);
            }
            let nodes: usize = held.iter().map(|held| held.nodes.len()).sum();
            self.compared = self.compared.saturating_add(usize::from(nodes > 1));
            if held.len() > 1 {
                self.forks.push((height, held));
            }
        }
    }

    /// Records a violation if a node's block does not name that node's previous block as its
    /// parent.
    fn check_parent(&mut self, group: GroupId, node: &str, block: &BlockView, finding: &mut Finding) {
        let before = self.below.insert(node.to_owned(), (block.height, block.block_id));
        let Some((height, below)) = before else { return };
        if height.checked_add(1) == Some(block.height) && below != block.parent {
            finding.add_violation(Evidence::Torn {
                node: node.to_owned(),
                group,
                height: block.height,
                parent: block.parent.to_string(),
                below: below.to_string(),
            });
        }
    }
}

pub(super) async fn check<S: Source>(network: &Network<'_, S>, from: Option<Height>) -> (Finding, Chains) {
    let mut finding = Finding::of(Promise::Agreement);
    let (mut chains, mut covered, mut total) = (Chains::new(), Vec::new(), 0_usize);
    for group in network.groups() {
        let hosts = network.hosts(group);
        let tip = hosts.iter().filter_map(|host| host.group(group)).map(|status| status.height).max();
        let Some(tip) = tip else {
            finding.add_gap(format!("group {group}: no responsive node hosts it"));
            continue;
        };
        let newest = tip.saturating_sub(MAX_HEIGHTS).saturating_add(1);
        let first = from.unwrap_or(1).max(newest);
        if first > 1 {
            finding.add_gap(format!("heights below {first} of group {group}: implied by parent hashes"));
        }
        let comparison = compare(group, &hosts, (first, tip), &mut finding).await;
        covered.push(format!("group {group}: {}", comparison.compared));
        for (height, held) in &comparison.forks {
            let wanted = finding.evidence.len() < MAX_EVIDENCE;
            let blocks = if wanted { fork_evidence(network, group, *height, held).await } else { Vec::new() };
            finding.add_violation(Evidence::Fork { group, height: *height, blocks });
        }
        total = total.saturating_add(comparison.compared);
        chains.insert(group, comparison.chain);
    }
    finding.covered = format!("heights compared: {}; nodes {}", covered.join(", "), network.names());
    if total == 0 && finding.violations == 0 {
        let left = std::mem::take(&mut finding.left);
        let why = format!("no height is available on two nodes; responsive nodes: {}", network.names());
        finding = Finding { left, ..Finding::skipped(Promise::Agreement, why) };
    }
    (finding, chains)
}

async fn compare<S: Source>(
    group: GroupId,
    hosts: &[&LiveNode<'_, S>],
    (first, tip): (Height, Height),
    finding: &mut Finding,
) -> Comparison {
    let mut comparison = Comparison::default();
    let mut next = first;
    for host in hosts {
        if let Some(oldest) =
            host.group(group).map(|status| status.oldest_height).filter(|oldest| *oldest > first)
        {
            finding.add_gap(format!("heights below {oldest} of group {group} on {}: pruned", host.name()));
        }
    }
    while next <= tip {
        let last = tip.min(next.saturating_add(u64::from(MAX_PAGE) - 1));
        let answers =
            join_all(hosts.iter().map(|host| retained_blocks(host.source, group, next, last))).await;
        let mut pages = Vec::new();
        for (host, answer) in hosts.iter().zip(answers) {
            match answer {
                Ok(mut blocks) => {
                    blocks.retain(|block| block.group == group && (next..=last).contains(&block.height));
                    pages.push((host.name().to_owned(), blocks));
                }
                Err(error) => {
                    let name = host.name();
                    finding.add_gap(format!("group {group} on {name} from height {next}: {error}"));
                }
            }
        }
        comparison.page(group, pages, finding);
        next = last.saturating_add(1);
    }
    comparison
}

/// Reads the blocks from `first` to `last` that a node has not pruned.
async fn retained_blocks<S: Source>(
    source: &S,
    group: GroupId,
    mut first: Height,
    last: Height,
) -> Result<Vec<BlockView>, ClientError> {
    while first <= last {
        match source.blocks(group, first, MAX_PAGE).await {
            Err(ClientError::Rpc(RpcError::Pruned { oldest_height })) if oldest_height > first => {
                first = oldest_height
            }
            answer => return answer,
        }
    }
    Ok(Vec::new())
}

/// Builds the evidence for a fork: each conflicting block, with its seal if available.
async fn fork_evidence<S: Source>(
    network: &Network<'_, S>,
    group: GroupId,
    height: Height,
    held: &[Variant],
) -> Vec<HeldBlock> {
    let mut shown = Vec::new();
    for Variant { block, nodes } in held {
        let holder = network.live_nodes.iter().find(|live| nodes.iter().any(|node| node == live.name()));
        let seal = match holder {
            Some(holder) => holder.source.seal(group, height).await.ok(),
            None => None,
        };
        let seal = seal.filter(|seal| seal.block_id == block.block_id);
        shown.push(HeldBlock {
            block_id: block.block_id.to_string(),
            state_root: block.state_root.map(|root| root.to_string()),
            proposer: match block.epoch {
                witan_types::Epoch(1) if network.genesis.engine(group).is_some() => {
                    network.member(group, block.proposer)
                }
                epoch => format!("member {} of epoch {epoch}", block.proposer),
            },
            time_ms: block.time_ms,
            nodes: nodes.clone(),
            seal: seal.map(|seal| witan_rpc::encoding::write_hex(&seal.encoded)),
        });
    }
    shown
}
