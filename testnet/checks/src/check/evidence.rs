//! Evidence of invariant violations, detailed enough to be verified independently.

use serde::Serialize;
use std::fmt;
use witan_types::{GroupId, Height};

/// One of several conflicting blocks at the same height.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HeldBlock {
    /// The block id.
    pub block_id: String,
    /// The state root after the block, if known.
    pub state_root: Option<String>,
    /// The name of the proposer recorded in the block.
    pub proposer: String,
    /// The block time in Unix milliseconds.
    pub time_ms: u64,
    /// The nodes that have this block.
    pub nodes: Vec<String>,
    /// One node's seal for the block, in the wire format that `witan verify` accepts.
    pub seal: Option<String>,
}

/// A single invariant violation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Evidence {
    /// Nodes have different blocks, or different execution results, at the same height.
    Fork {
        /// The forked group.
        group: GroupId,
        /// The height of the conflict.
        height: Height,
        /// The conflicting blocks.
        blocks: Vec<HeldBlock>,
    },
    /// A node's blocks do not form a hash chain.
    Torn {
        /// The node's name.
        node: String,
        /// The affected group.
        group: GroupId,
        /// The height of the block with the mismatched parent.
        height: Height,
        /// The parent id in that block.
        parent: String,
        /// The id of the node's block at the previous height.
        below: String,
    },
    /// A seal is missing or invalid, or certifies a block that is not in the chain.
    Seal {
        /// The node that was asked for the seal.
        node: String,
        /// The seal's group.
        group: GroupId,
        /// The seal's height.
        height: Height,
        /// The reason for rejecting the seal.
        why: String,
    },
    /// A node contradicts the acknowledgement of a transaction.
    Acknowledged {
        /// The transaction id.
        tx_id: String,
        /// The acknowledged status.
        acknowledged: String,
        /// The node that contradicts it.
        node: String,
        /// The status that the node reports.
        says: String,
    },
    /// The balances do not sum to the genesis supply.
    Balance {
        /// The node that reported the balances.
        node: String,
        /// The sum of the balances.
        total: String,
        /// The supply issued at genesis.
        issued: String,
        /// The number of accounts read.
        accounts: usize,
        /// The method used to read the balances.
        how: String,
    },
    /// The recorded history is not strictly serializable.
    History {
        /// A description of the anomaly.
        violation: String,
    },
    /// A lock outlived its transaction.
    Lock {
        /// The node that reports the lock.
        node: String,
        /// The group that owns the key.
        group: GroupId,
        /// The locked key, in hex.
        key: String,
        /// The transaction that holds the lock.
        tx_id: String,
        /// The height since which the transaction has been in flight.
        since_height: Height,
        /// The reason why the lock should have been released.
        why: String,
    },
    /// A test transaction did not commit, or the root group makes no progress.
    Stalled {
        /// The stalled group.
        group: GroupId,
        /// The node through which the stall was observed.
        node: String,
        /// The observed failure.
        why: String,
        /// The node's own diagnosis, from `node_explain`.
        explanation: String,
    },
    /// A local node has exited because a seal contradicts its chain.
    Exit {
        /// The node.
        node: String,
        /// Its report of both results.
        message: String,
    },
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Evidence::Fork { group, height, blocks } => {
                write!(f, "group {group}, height {height}: {} conflicting blocks or results", blocks.len())?;
                blocks.iter().try_for_each(|block| write!(f, "\n  {block}"))
            }
            Evidence::Torn { node, group, height, parent, below } => write!(
                f,
                "group {group}, height {height}: the block on {node} has parent {parent}, but the previous block is {below}"
            ),
            Evidence::Seal { node, group, height, why } => {
                write!(f, "group {group}, height {height}: invalid seal on {node}: {why}")
            }
            Evidence::Acknowledged { tx_id, acknowledged, node, says } => {
                write!(f, "{tx_id} was acknowledged as {acknowledged}, but {node} reports {says}")
            }
            Evidence::Balance { node, total, issued, accounts, how } => write!(
                f,
                "{node} reports {total} in {accounts} accounts ({how}), but genesis issued {issued}"
            ),
            Evidence::Exit { node, message } => write!(f, "{node} has exited: {message}"),
            Evidence::History { violation } => f.write_str(violation),
            Evidence::Lock { node, group, key, tx_id, since_height, why } => write!(
                f,
                "group {group} on {node}: {tx_id} has locked {key} since block {since_height}: {why}"
            ),
            Evidence::Stalled { group, node, why, explanation } => {
                write!(f, "group {group} through {node}: {why}\n  {}", first_sentence(explanation))
            }
        }
    }
}

impl fmt::Display for HeldBlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let HeldBlock { block_id, state_root, proposer, nodes, seal, .. } = self;
        write!(f, "{block_id} by {proposer}, state {}", state_root.as_deref().unwrap_or("unknown"))?;
        let sealed = if seal.is_some() { "sealed" } else { "not sealed" };
        write!(f, ", {sealed}, held by {}", nodes.join(" "))
    }
}

/// Returns the first sentence of `text`. Only a period followed by a space ends a sentence, so
/// decimals stay intact.
pub fn first_sentence(text: &str) -> &str {
    text.find(". ").and_then(|end| text.get(..=end)).unwrap_or(text)
}
