//! The nodes that a governance command asks: the running nodes of a local network, or those named with `--rpc`.

use crate::context::Context;
use crate::error::CliError;
use crate::support::remote::failed;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::sync::Once;
use std::time::Duration;
use witan_rpc::{
    Client, ClientError, GroupMembership, HostedGroup, MembershipView, NotReady, RpcError, Standing,
    redact_url,
};
use witan_testnet::local::Network;
use witan_types::{Epoch, GroupId};

/// The time after which a node counts as not running.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The nodes of one network.
pub(crate) struct Nodes {
    pub(crate) local: Option<Network>,
    clients: Vec<(String, Client)>,
}

/// A node with its view of the membership.
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) client: Client,
    pub(crate) view: MembershipView,
}

impl Node {
    pub(crate) fn group(&self, group: GroupId) -> Option<&GroupMembership> {
        self.view.groups.iter().find(|entry| entry.group == group)
    }

    pub(crate) fn hosted(&self, group: GroupId) -> Option<&HostedGroup> {
        self.group(group)?.hosted.as_ref()
    }

    /// Whether another node still hears from the network, according to this node's configuration.
    pub(crate) fn admits(&self, other: &Node) -> bool {
        let id = other.view.node_id;
        let is_listed = self.view.validators.iter().any(|entry| entry.validator.node == id)
            || self.view.followers.iter().any(|follower| follower.0 == id);
        (is_listed || self.report().is_ok_and(|it| !it.roster.permissioned))
            && other.hosted(GroupId::ROOT).is_none_or(|root| !root.abandoned)
    }

    /// Orders nodes by how new their configuration is. A recovery may have discarded higher versions.
    pub(crate) fn progress(&self) -> (bool, Option<(u32, Option<Epoch>)>, usize, u64) {
        let is_kept = self.hosted(GroupId::ROOT).is_none_or(|root| !root.abandoned);
        let recoveries = self.view.root_recoveries.as_ref().map_or(0, Vec::len);
        (is_kept, self.group(GroupId::ROOT).map(latest_recovery), recoveries, self.view.version)
    }
}

/// Orders branches of a chain. Below protocol version 6, a restore starts no generation, but skips epoch numbers.
fn latest_recovery(group: &GroupMembership) -> (u32, Option<Epoch>) {
    (group.generation, group.epoch_gaps.iter().flatten().max().copied())
}

/// Keeps an operator from treating a healthy node as lost. If all nodes refuse, the command fails instead.
fn warn_of_refusals(answers: &[Result<Node, ClientError>], context: &Context) {
    static WARNING: Once = Once::new();
    let refusals =
        answers.iter().filter(|it| matches!(it, Err(ClientError::Rpc(RpcError::Unauthorized)))).count();
    let others: Vec<&str> = answers.iter().flatten().map(|node| node.name.as_str()).collect();
    if refusals > 0 && !others.is_empty() {
        WARNING.call_once(|| {
            context.output.warn(format!(
                "this command sees only {}: the token is missing or unknown on {refusals} of the running nodes. Pass \
                 --rpc-token with one that all nodes accept",
                others.join(", ")
            ));
        });
    }
}

impl Nodes {
    /// Finds the nodes that the command line means.
    ///
    /// # Errors
    /// If it names none and there is no local network.
    pub(crate) fn find(context: &Context) -> Result<Nodes, CliError> {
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
    pub(crate) fn of_local(network: Network, context: &Context) -> Result<Nodes, CliError> {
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

    pub(crate) fn into_clients(self) -> Vec<Client> {
        self.clients.into_iter().map(|(_, client)| client).collect()
    }

    pub(crate) fn is_local(&self) -> bool {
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
    pub(crate) async fn all(&self) -> Vec<Node> {
        self.ask().await.into_iter().flatten().collect()
    }

    /// Returns [`Nodes::all`], and whether a further node will respond once it has started or installed a snapshot.
    pub(crate) async fn all_so_far(&self) -> (Vec<Node>, bool) {
        let answers = self.ask().await;
        let is_incomplete = answers.iter().any(|answer| {
            matches!(answer, Err(ClientError::Rpc(RpcError::NotReady { reason: NotReady::Syncing, .. })))
        });
        (answers.into_iter().flatten().collect(), is_incomplete)
    }

    /// Returns the responding nodes that still hear from the network.
    pub(crate) async fn admitted(&self) -> Vec<Node> {
        let mut nodes = self.all().await;
        nodes.sort_by_key(|node| (node.progress(), node.view.at.height));
        let Some(newest) = nodes.pop() else { return nodes };
        nodes.retain(|node| newest.admits(node));
        nodes.push(newest);
        nodes
    }

    /// Returns the names of all nodes, whether or not they respond.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.clients.iter().map(|(name, _)| name)
    }

    /// Returns the node with the newest configuration, preferring a voter that reaches a quorum.
    ///
    /// # Errors
    /// If no node responds.
    pub(crate) async fn best(&self, context: &Context) -> Result<Node, CliError> {
        Ok(self.best_and_others(context).await?.0)
    }

    /// Returns [`Nodes::best`], and the other nodes that respond.
    ///
    /// # Errors
    /// If no node responds.
    pub(crate) async fn best_and_others(&self, context: &Context) -> Result<(Node, Vec<Node>), CliError> {
        let rank = |node: &Node| {
            let root = node.hosted(GroupId::ROOT);
            let standing =
                root.map(|root| (root.has_quorum, root.standing == Standing::Voting, root.voters.len()));
            (node.progress(), standing, node.view.at.height)
        };
        let mut answers = self.ask().await;
        warn_of_refusals(&answers, context);
        answers.sort_by_key(|answer| answer.as_ref().ok().map(rank));
        let silent = || format!("no node responds: run `{}`", context.command("explain"));
        let best = answers.pop().ok_or_else(|| CliError::failed(silent()))?.map_err(failed)?;
        Ok((best, answers.into_iter().flatten().collect()))
    }

    /// Returns the groups for which no running member of a local network reaches a quorum.
    pub(crate) async fn stalled_groups(&self) -> BTreeSet<GroupId> {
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
    use serde_json::json;

    #[test]
    fn a_restored_branch_outranks_the_lost_one_even_without_a_generation() {
        let rank = |generation: u32, epoch: u64, gaps: &[[u64; 2]]| {
            let root = json!({
                "group": 0, "epoch": epoch, "engine": "pbft", "protocol": 5, "members": [], "starting": false,
                "settled": true, "awaited": [], "generation": generation, "epochGaps": gaps,
            });
            latest_recovery(&serde_json::from_value(root).unwrap())
        };
        assert!(rank(0, 70, &[[2, 70]]) > rank(0, 90, &[]));
        assert!(rank(1, 66, &[[2, 66]]) > rank(0, 70, &[[2, 70]]));
        assert_eq!(rank(0, 71, &[[2, 70]]), rank(0, 70, &[[2, 70]]));
    }
}
