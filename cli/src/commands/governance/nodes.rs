//! The nodes that a governance command asks: the running nodes of a local network, or those named with `--rpc`.

use crate::commands::remote::failed;
use crate::context::Context;
use crate::error::CliError;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use witan_rpc::{Client, ClientError, GroupMembership, HostedGroup, MembershipView, Standing, redact_url};
use witan_testnet::local::Network;
use witan_types::GroupId;

/// The time after which a node counts as not running.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The nodes of one network.
pub(in crate::commands) struct Nodes {
    pub(in crate::commands) local: Option<Network>,
    clients: Vec<(String, Client)>,
}

/// A node with its view of the membership.
pub(in crate::commands) struct Node {
    pub(in crate::commands) name: String,
    pub(in crate::commands) client: Client,
    pub(in crate::commands) view: MembershipView,
}

impl Node {
    pub(in crate::commands) fn group(&self, group: GroupId) -> Option<&GroupMembership> {
        self.view.groups.iter().find(|entry| entry.group == group)
    }

    pub(in crate::commands) fn hosted(&self, group: GroupId) -> Option<&HostedGroup> {
        self.group(group)?.hosted.as_ref()
    }

    /// The name under which the roster lists this node. With `--rpc`, `name` is a URL.
    pub(in crate::commands) fn validator_name(&self) -> &str {
        let entry = self.view.validators.iter().find(|entry| entry.validator.node == self.view.node_id);
        entry.map_or(&self.name, |entry| &entry.validator.name)
    }
}

/// Whether the replicas of one group, by node name, agree on its voters and its quorum.
///
/// A peer counts as a voter from its connection until its first heartbeat. A node without a vote repeats the quorum that its
/// peers last reported, so it keeps that error for another heartbeat.
fn replicas_agree(replicas: &[(&str, &HostedGroup)]) -> bool {
    let counts = |replica: &HostedGroup, name: &str| replica.voters.iter().any(|voter| voter == name);
    let voter_has_quorum = replicas.iter().any(|(name, replica)| counts(replica, name) && replica.has_quorum);
    replicas.iter().filter(|(name, replica)| !counts(replica, name)).all(|(name, non_voter)| {
        (voter_has_quorum || !non_voter.has_quorum) && replicas.iter().all(|(_, other)| !counts(other, name))
    })
}

fn nodes_agree(nodes: &[Node]) -> bool {
    nodes.iter().flat_map(|node| &node.view.groups).all(|entry| {
        let replicas =
            nodes.iter().filter_map(|node| Some((node.validator_name(), node.hosted(entry.group)?)));
        replicas_agree(&replicas.collect::<Vec<_>>())
    })
}

impl Nodes {
    /// Finds the nodes that the command line means.
    ///
    /// # Errors
    /// If it names none and there is no local network.
    pub(in crate::commands) fn find(context: &Context) -> Result<Nodes, CliError> {
        if let Some(network) = context.whole_network() {
            return Nodes::of_local(network, context);
        }
        if context.rpcs().next().is_none() {
            context.rpc_url()?;
        }
        let options = context.client_options()?;
        let client = |url| Ok((redact_url(url), Client::with_options(url, &options).map_err(failed)?));
        Ok(Nodes { local: None, clients: context.rpcs().map(client).collect::<Result<_, CliError>>()? })
    }

    /// Returns the running nodes of a local network.
    ///
    /// # Errors
    /// If none is running.
    pub(in crate::commands) fn of_local(network: Network, context: &Context) -> Result<Nodes, CliError> {
        let (options, mut clients) = (context.client_options()?, Vec::new());
        for node in network.description().nodes.iter().filter(|node| network.is_running(&node.name)) {
            clients.push((node.name.clone(), Client::with_options(&node.rpc, &options).map_err(failed)?));
        }
        if clients.is_empty() {
            Err(context.none_runs())
        } else {
            Ok(Nodes { local: Some(network), clients })
        }
    }

    pub(in crate::commands) fn into_clients(self) -> Vec<Client> {
        self.clients.into_iter().map(|(_, client)| client).collect()
    }

    pub(in crate::commands) fn is_local(&self) -> bool {
        self.local.is_some()
    }

    /// Returns the responses that arrive in time.
    async fn ask(&self) -> Vec<Result<Node, ClientError>> {
        let ask = async |(name, client): &(String, Client)| {
            let view = tokio::time::timeout(RESPONSE_TIMEOUT, client.membership()).await.ok()?;
            Some(view.map(|view| Node { name: name.clone(), client: client.clone(), view }))
        };
        join_all(self.clients.iter().map(ask)).await.into_iter().flatten().collect()
    }

    /// Returns the nodes that respond.
    pub(in crate::commands) async fn all(&self) -> Vec<Node> {
        self.ask().await.into_iter().flatten().collect()
    }

    /// Like [`Nodes::all`], but first waits a limited time until the nodes agree on each group's voters and quorum.
    pub(in crate::commands) async fn all_agreeing(&self) -> Vec<Node> {
        let started = Instant::now();
        loop {
            let all = self.all().await;
            if nodes_agree(&all) || started.elapsed() >= RESPONSE_TIMEOUT {
                return all;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Returns the names of the nodes that are not among `responding`.
    pub(in crate::commands) fn silent(&self, responding: &[Node]) -> Vec<&str> {
        let names = self.clients.iter().map(|(name, _)| name.as_str());
        names.filter(|name| responding.iter().all(|node| node.name != *name)).collect()
    }

    /// Returns the node with the newest configuration, preferring a voter that reaches a quorum.
    ///
    /// # Errors
    /// If no node responds.
    pub(in crate::commands) async fn best(&self, context: &Context) -> Result<Node, CliError> {
        let rank = |node: &Node| {
            let root = node.hosted(GroupId::ROOT);
            let standing =
                root.map(|root| (root.has_quorum, root.standing == Standing::Voting, root.voters.len()));
            (node.view.version, standing, node.view.at.height)
        };
        let best = self.ask().await.into_iter().max_by_key(|answer| answer.as_ref().ok().map(rank));
        let silent = || format!("no node responds: run `{}`", context.command("explain"));
        best.ok_or_else(|| CliError::failed(silent()))?.map_err(failed)
    }

    /// Returns the groups for which no running member of a local network reaches a quorum.
    pub(super) async fn stalled_groups(&self) -> BTreeSet<GroupId> {
        let nodes = if self.is_local() { self.all().await } else { Vec::new() };
        let groups = nodes.iter().flat_map(|node| &node.view.groups).map(|entry| entry.group);
        groups
            .filter(|group| !nodes.iter().filter_map(|node| node.hosted(*group)).any(|it| it.has_quorum))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::{BlockId, Epoch};

    fn replica(voters: &[&str], has_quorum: bool) -> HostedGroup {
        HostedGroup {
            epoch: Epoch(1),
            standing: Standing::default(),
            log: None,
            voters: voters.iter().map(ToString::to_string).collect(),
            has_quorum,
            is_current: true,
            height: 1,
            sealed_height: 1,
            sealed_block_id: BlockId::default(),
            unsealed_transactions: 0,
            channels: Vec::new(),
        }
    }

    #[test]
    fn a_quorum_that_only_non_voters_report_is_a_disagreement() {
        let hearsay = ("n1", &replica(&["n0"], true));
        assert!(!replicas_agree(&[("n0", &replica(&["n0"], false)), hearsay]));
        assert!(replicas_agree(&[("n0", &replica(&["n0", "n2", "n3"], true)), hearsay]));
        assert!(!replicas_agree(&[("n0", &replica(&[], true)), ("n1", &replica(&[], true))]));
    }

    #[test]
    fn counting_a_node_that_does_not_vote_is_a_disagreement() {
        let lost = ("n1", &replica(&["n0"], false));
        assert!(!replicas_agree(&[("n0", &replica(&["n0", "n1"], false)), lost]));
        assert!(replicas_agree(&[("n0", &replica(&["n0"], false)), lost]));
    }
}
