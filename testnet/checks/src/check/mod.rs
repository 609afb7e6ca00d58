//! Invariant checks for a running network, behind `witan testnet check`.
//!
//! [`run`] checks invariants that the simulator also enforces, using only the public RPC API. Each
//! has its own file:
//!
//! - Liveness: a transaction for each shard commits through each node.
//! - Strict serializability: a short list-append workload shows no anomaly.
//! - Durability: acknowledged transactions are still committed in the same block.
//! - No orphan locks: no lock outlives its transaction.
//! - Conservation: balances sum to the genesis supply.
//! - Agreement: nodes have the same block and execution result at each height.
//! - Valid seals: each seal has a quorum of signatures and matches the chain.
//!
//! A check writes only to its own keys. Each [`Finding`] states its coverage, so an invariant for
//! which nothing was observed is reported as not checked, never as passed.
//!
//! No single node is trusted: seals are verified from genesis alone, and responses are compared
//! across nodes. The check sees only what nodes report, so it passes if all of them return the same
//! false data for an unsealed height.

pub mod acknowledged;
mod agreement;
mod conservation;
mod durability;
mod evidence;
mod liveness;
mod locks;
mod report;
mod seals;
mod serializability;
mod source;
#[cfg(test)]
mod tests;

pub use evidence::{Evidence, HeldBlock, first_sentence};
pub use report::{Asked, CheckReport, Finding, MAX_EVIDENCE, Outcome, Verdict, is_about_liveness};
pub use source::{Balances, Node, Source};

use crate::Promise;
use acknowledged::Journal;
use futures::future::join_all;
use std::path::PathBuf;
use std::time::Duration;
use witan_ledger::SlotMap;
use witan_light::{LightError, Verifier};
use witan_rpc::{GroupStatus, NodeStatus};
use witan_types::{ChainId, Genesis, GroupId, Height, ValidatorIndex};

/// The invariants in the order in which they are checked. Checks that write run first, so that
/// later checks cover their blocks.
pub const PROMISES: [Promise; 7] = [
    Promise::Liveness,
    Promise::Serializability,
    Promise::Durability,
    Promise::NoOrphans,
    Promise::Conservation,
    Promise::Agreement,
    Promise::ValidSeals,
];

/// An error that prevents a check from running.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CheckError {
    /// No node responds.
    #[error("no node responds: {why}; start the network, or specify running nodes with --rpc")]
    NobodyAnswers {
        /// The failure of each node.
        why: String,
    },
    /// A node belongs to a different chain.
    #[error(
        "{node} belongs to chain {found}, but the genesis is for chain {expected}; pass the matching --genesis"
    )]
    OtherChain {
        /// The node's name.
        node: String,
        /// The node's chain id.
        found: ChainId,
        /// The chain id of the genesis.
        expected: ChainId,
    },
    /// The genesis cannot serve as a root of trust.
    #[error("invalid genesis: {0}")]
    Genesis(#[from] LightError),
    /// A node's address or client settings are invalid.
    #[error("{name}: {why}")]
    Address {
        /// The node's name.
        name: String,
        /// The cause.
        why: String,
    },
    /// The journal of acknowledged transactions cannot be read or written.
    #[error("{}: {why}", path.display())]
    File {
        /// The journal's path.
        path: PathBuf,
        /// The cause.
        why: String,
    },
}

/// The network to check.
#[derive(Clone, Debug)]
pub struct Subject<S> {
    /// The genesis, which is the root of trust.
    pub genesis: Genesis,
    /// The nodes to query.
    pub nodes: Vec<S>,
    /// Known nodes that cannot be queried, as (name, reason).
    pub absent: Vec<(String, String)>,
}

/// The timeouts of a check. Users have no reason to change the defaults.
#[derive(Clone, Copy, Debug)]
pub struct Waits {
    /// The time allowed for a transaction to commit.
    pub commit: Duration,
    /// The time allowed for a lock to be released, on top of two prepare timeouts.
    pub lock: Duration,
    /// The time allowed for a finished transaction's decision to reach the group that holds its
    /// lock.
    pub decision: Duration,
    /// The polling interval.
    pub look: Duration,
}

impl Default for Waits {
    fn default() -> Waits {
        Waits {
            commit: Duration::from_secs(10),
            lock: Duration::from_secs(5),
            decision: Duration::from_secs(5),
            look: Duration::from_millis(500),
        }
    }
}

/// The options of a check.
#[derive(Clone, Debug)]
pub struct Options {
    /// The lowest height to compare in each group. By default, the check goes back as far as its
    /// limit allows.
    pub from: Option<Height>,
    /// The duration of the list-append workload.
    pub window: Duration,
    /// Whether the check may submit transactions.
    pub write: bool,
    /// The path of the journal of acknowledged transactions.
    pub acknowledged: Option<PathBuf>,
    /// The timeouts.
    pub waits: Waits,
}

impl Default for Options {
    fn default() -> Options {
        let (window, waits) = (Duration::from_secs(5), Waits::default());
        Options { from: None, window, write: true, acknowledged: None, waits }
    }
}

/// A responsive node and its latest status.
struct LiveNode<'a, S> {
    source: &'a S,
    status: NodeStatus,
}

impl<S: Source> LiveNode<'_, S> {
    fn name(&self) -> &str {
        self.source.name()
    }

    /// Returns the group's status on this node, if the node hosts it.
    fn group(&self, group: GroupId) -> Option<&GroupStatus> {
        self.status.groups.iter().find(|status| status.group == group)
    }
}

/// The responsive nodes and the context that all checks share.
struct Network<'a, S> {
    genesis: &'a Genesis,
    chain: ChainId,
    waits: Waits,
    live_nodes: Vec<LiveNode<'a, S>>,
    shards: Vec<GroupId>,
    slots: SlotMap,
}

impl<'a, S: Source> Network<'a, S> {
    /// Queries every node's status and keeps the nodes that respond.
    async fn connect(
        subject: &'a Subject<S>,
        waits: Waits,
    ) -> Result<(Network<'a, S>, Vec<Asked>), CheckError> {
        let chain = subject.genesis.chain();
        let scale = |wait| subject.genesis.parameters.scale(wait);
        let commit =
            scale(waits.commit).min(Duration::from_millis(witan_rpc::methods::MAX_WAIT_MS)).max(waits.commit);
        let waits = Waits { commit, lock: scale(waits.lock), decision: scale(waits.decision), ..waits };
        let answers = join_all(subject.nodes.iter().map(Source::status)).await;
        let (mut live_nodes, mut asked) = (Vec::new(), Vec::new());
        for (source, answer) in subject.nodes.iter().zip(answers) {
            let name = source.name().to_owned();
            match answer {
                Ok(status) if status.chain != chain => {
                    let found = status.chain;
                    return Err(CheckError::OtherChain { node: name, found, expected: chain });
                }
                Ok(status) => {
                    // An earlier check may have left one.
                    source.take_refusal();
                    asked.push(Asked { name, not_asked: None });
                    live_nodes.push(LiveNode { source, status });
                }
                Err(error) => {
                    asked.push(Asked { name, not_asked: Some(format!("no response ({error})")) });
                }
            }
        }
        let absent = subject.absent.iter();
        asked.extend(absent.map(|(name, why)| Asked { name: name.clone(), not_asked: Some(why.clone()) }));
        if live_nodes.is_empty() {
            let whys = asked
                .iter()
                .map(|node| format!("{}: {}", node.name, node.not_asked.as_deref().unwrap_or("")));
            return Err(CheckError::NobodyAnswers { why: whys.collect::<Vec<_>>().join("; ") });
        }
        let newest = live_nodes.iter().max_by_key(|live| live.group(GroupId::ROOT).map(|root| root.height));
        let listed = join_all(newest.map(|live| live.source.shards())).await.into_iter().flatten().next();
        let (shards, slots) = match listed.filter(|listed| !listed.is_empty()) {
            Some(listed) => (listed.iter().map(|shard| shard.group).collect(), crate::slot_map(&listed)),
            None => (subject.genesis.user_groups().collect(), SlotMap::first(&subject.genesis)),
        };
        Ok((Network { genesis: &subject.genesis, chain, waits, live_nodes, shards, slots }, asked))
    }

    /// Refreshes each node's status and returns the names of unresponsive nodes, which keep their
    /// previous status.
    async fn refresh(&mut self) -> Vec<String> {
        let answers = join_all(self.live_nodes.iter().map(|live| live.source.status())).await;
        let mut silent = Vec::new();
        for (live, answer) in self.live_nodes.iter_mut().zip(answers) {
            match answer {
                Ok(status) => live.status = status,
                Err(_) => silent.push(live.name().to_owned()),
            }
        }
        silent
    }

    /// Returns all groups, starting with the root group.
    fn groups(&self) -> impl Iterator<Item = GroupId> {
        std::iter::once(GroupId::ROOT).chain(self.user_groups())
    }

    /// Returns the shards: all groups except the root.
    fn user_groups(&self) -> impl Iterator<Item = GroupId> {
        self.shards.iter().copied()
    }

    /// Returns the nodes that host `group`.
    fn hosts(&self, group: GroupId) -> Vec<&LiveNode<'a, S>> {
        self.live_nodes.iter().filter(|live| live.group(group).is_some()).collect()
    }

    /// Returns the name of the validator at a committee index of the first epoch of `group`.
    fn member(&self, group: GroupId, index: ValidatorIndex) -> String {
        let members = self.genesis.groups.iter().find(|entry| entry.id == group);
        let index = match members.and_then(|entry| entry.members.as_ref()) {
            None => Some(usize::from(index.0)),
            Some(members) => members.get(usize::from(index.0)).copied().map(usize::from),
        };
        let validator = index.and_then(|index| self.genesis.validators.get(index));
        validator.map_or_else(|| "unknown".to_owned(), |validator| validator.name.clone())
    }

    fn names(&self) -> String {
        self.live_nodes.iter().map(LiveNode::name).collect::<Vec<_>>().join(" ")
    }
}

/// Checks every invariant, passing each finding to `notify` as soon as it is ready.
///
/// # Errors
/// Fails if the genesis is unusable, no node responds, a node belongs to another chain, a node refuses
/// the token midway and before any violation, or the journal of acknowledged transactions cannot be read.
pub async fn run<S: Source + Sync>(
    subject: &Subject<S>,
    options: &Options,
    notify: &mut dyn FnMut(&Finding),
) -> Result<CheckReport, CheckError> {
    let verifier = Verifier::new(&subject.genesis)?;
    let (journal, generations) = match &options.acknowledged {
        Some(path) => acknowledged::read_with_generations(path, subject.genesis.chain())?,
        None => (Journal::default(), Vec::new()),
    };
    let (mut network, asked) = Network::connect(subject, options.waits).await?;
    let mut findings = Vec::new();
    let sources: Vec<&S> = network.live_nodes.iter().map(|live| live.source).collect();
    let mut found = |mut finding: Finding, findings: &mut Vec<Finding>| {
        // The checks cannot tell a refused call from a fault of the network.
        if let Some(error) = sources.iter().find_map(|source| refusal(*source)) {
            if findings.iter().all(|earlier| earlier.verdict != Verdict::Broken) {
                return Err(error);
            }
            finding = Finding::skipped(finding.promise, error.to_string());
        }
        notify(&finding);
        findings.push(finding);
        Ok(())
    };
    let live = liveness::check(&network, options.write).await;
    let (verdict, works) = (live.verdict, live.verdict != Verdict::Broken);
    found(live, &mut findings)?;
    let skipped = |why: &str| Finding::skipped(Promise::Serializability, why);
    let history = match verdict {
        _ if !options.write => skipped(NO_WRITE),
        Verdict::Kept => serializability::check(&network, options.window).await,
        Verdict::Broken => skipped("skipped because the liveness check failed"),
        Verdict::NotJudged => skipped("skipped because the network refuses the check's signer"),
    };
    found(history, &mut findings)?;
    let silent = network.refresh().await;
    found(durability::check(&mut network, &journal, &generations).await, &mut findings)?;
    found(locks::check(&mut network).await, &mut findings)?;
    found(conservation::check(&mut network, options.write && works).await, &mut findings)?;
    network.refresh().await;
    let (mut agreement, chains) = agreement::check(&network, options.from).await;
    silent.iter().for_each(|name| agreement.add_gap(format!("{name}: stopped responding")));
    found(agreement, &mut findings)?;
    found(seals::check(&network, verifier, options.from, &chains).await, &mut findings)?;
    Ok(CheckReport::new(subject.genesis.chain().to_string(), asked, findings))
}

fn refusal(source: &impl Source) -> Option<CheckError> {
    let why = format!("the token was refused during the check ({})", source.take_refusal()?);
    Some(CheckError::Address { name: source.name().into(), why })
}

/// The reason reported for checks that `--no-write` skips.
const NO_WRITE: &str = "skipped because of --no-write";
