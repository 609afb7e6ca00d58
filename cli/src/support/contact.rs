//! Whom a command asks: the node that the command line means and, for what that one does not host, nodes that do.

use crate::context::Context;
use crate::error::CliError;
use crate::support::remote::{connect, failed};
use std::iter::once;
use witan_rpc::{Client, ClientError, ClientOptions, RpcError};
use witan_testnet::local::{Network, command};

/// A node, and those that may answer in its place.
pub(crate) struct Contact {
    node: Client,
    /// The network of the others; none if the user wants this node's answer.
    network: Option<Network>,
    options: ClientOptions,
}

impl Contact {
    /// The node that the command line means.
    ///
    /// # Errors
    /// If there is none.
    pub(crate) fn find(context: &Context) -> Result<Contact, CliError> {
        let (node, options) = (connect(context)?, context.client_options()?);
        Ok(Contact { node, network: context.whole_network(), options })
    }

    /// The node itself, for what every node knows.
    pub(crate) fn node(&self) -> &Client {
        &self.node
    }

    /// Whether other nodes of the network may be asked.
    pub(crate) fn has_others(&self) -> bool {
        self.network.is_some()
    }

    /// The other running nodes that may be asked.
    pub(crate) fn others(&self) -> impl Iterator<Item = Client> {
        self.running()
            .into_iter()
            .filter(|(_, url)| url != self.node.url())
            .filter_map(|(_, url)| Client::with_options(&url, &self.options).ok())
    }

    /// The names and URLs of the running nodes. It reads the description again, because nodes restart during a watch.
    fn running(&self) -> Vec<(String, String)> {
        let Some(mut network) = self.network.clone() else { return Vec::new() };
        // The network may have been deleted.
        if network.refresh().is_err() {
            return Vec::new();
        }
        let running = network.description().nodes.iter().filter(|node| network.is_running(&node.name));
        running.map(|node| (node.name.clone(), node.rpc.clone())).collect()
    }

    /// Asks the node and, where it does not host what the question is about, one that does.
    ///
    /// # Errors
    /// The answer that is no result, with the next step.
    pub(crate) async fn ask<T>(
        &self,
        question: impl AsyncFn(&Client) -> Result<T, ClientError>,
    ) -> Result<T, CliError> {
        self.answer(question).await.map_err(|error| self.failed(error))
    }

    /// The same with the node's own error.
    ///
    /// # Errors
    /// The answer that is no result: [`RpcError::NotHosted`] if no node hosts all that the question is about.
    pub(crate) async fn answer<T>(
        &self,
        question: impl AsyncFn(&Client) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut answer = question(&self.node).await;
        let mut asked = vec![self.node.url().to_owned()];
        while let Err(ClientError::Rpc(RpcError::NotHosted { nodes, .. })) = &answer
            && let Some(url) = self.next_host(nodes, &asked)
        {
            let host = Client::with_options(&url, &self.options)?;
            asked.push(url);
            match question(&host).await {
                // One that only starts keeps nobody from asking the next.
                Err(ClientError::Transport { .. }) => {}
                other => answer = other,
            }
        }
        answer
    }

    /// Like [`Contact::answer`], but also passes over nodes that are down, behind or pruned. Use it only for questions
    /// without an effect.
    ///
    /// # Errors
    /// One that every node would give, or else the one that leaves the most hope.
    pub(crate) async fn answer_of_any<T>(
        &self,
        search: Search<'_>,
        question: impl AsyncFn(&Client) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut nodes: Vec<Client> = once(self.node.clone()).chain(self.others()).collect();
        nodes.sort_by_key(|node| Some(node.url()) == search.suspect);
        let mut best = question(nodes.first().unwrap_or(&self.node)).await;
        for node in nodes.iter().skip(1) {
            if search.usefulness(&best) == Usefulness::Final {
                break;
            }
            let answer = question(node).await;
            if search.usefulness(&answer) > search.usefulness(&best) {
                best = answer;
            }
        }
        best
    }

    /// A running node that was not asked yet: first those that are named, then the others, of which one without a vote hosts
    /// every group.
    fn next_host(&self, named: &[String], asked: &[String]) -> Option<String> {
        let left = self.running().into_iter().filter(|(_, url)| !asked.contains(url));
        left.min_by_key(|(name, _)| !named.contains(name)).map(|(_, url)| url)
    }

    /// An answer that is no result, with the next step.
    pub(crate) fn failed(&self, error: ClientError) -> CliError {
        let (ClientError::Rpc(RpcError::NotHosted { group, nodes }), Some(network)) = (&error, &self.network)
        else {
            return failed(error);
        };
        let running = self.running();
        let is_stopped = |name: &&str| running.iter().all(|(other, _)| other != name);
        let stopped: Vec<&str> = nodes.iter().map(String::as_str).filter(is_stopped).collect();
        let add = format!("add a follower of all groups with `{}`", command(network.folder(), "testnet add"));
        let remedy = if stopped.is_empty() {
            format!(
                "{add}. If group {group} is retired, only a member that has kept its ledger can serve it, because snapshots \
                 omit retired shards"
            )
        } else {
            format!("{add}, or start a member of group {group}: {}", stopped.join(", "))
        };
        CliError::failed(format!("no running node hosts every group that this request needs; {remedy}"))
    }
}

/// How [`Contact::answer_of_any`] chooses among the nodes.
#[derive(Clone, Copy, Default)]
pub(crate) struct Search<'a> {
    /// The URL of a node that has just failed. It is asked last, because a frozen node costs a whole timeout.
    pub(crate) suspect: Option<&'a str>,
    /// Whether the caller can ask each group separately. A node that hosts only some groups may then still serve them.
    pub(crate) may_split: bool,
}

/// The kinds of answers of one node, from the least to the most useful.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Usefulness {
    Down,
    NotHosted,
    Pruned,
    Retryable,
    PartlyHosted,
    Final,
}

impl Search<'_> {
    fn usefulness<T>(self, answer: &Result<T, ClientError>) -> Usefulness {
        match answer {
            Err(ClientError::Transport { .. }) => Usefulness::Down,
            Err(ClientError::Rpc(RpcError::NotHosted { .. })) if self.may_split => Usefulness::PartlyHosted,
            Err(ClientError::Rpc(RpcError::NotHosted { .. })) => Usefulness::NotHosted,
            Err(ClientError::Rpc(RpcError::Pruned { .. })) => Usefulness::Pruned,
            Err(ClientError::Rpc(error)) if error.retryable() => Usefulness::Retryable,
            _ => Usefulness::Final,
        }
    }
}

#[cfg(test)]
mod tests;
