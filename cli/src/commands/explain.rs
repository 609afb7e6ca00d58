//! `witan explain`: one paragraph on what a network or a node does, or why it doesn't.

mod merge;

use crate::context::Context;
use crate::error::CliError;
use crate::output::lines;
use crate::support::remote::failed;
use futures::future::join_all;
use merge::{Answer, GroupFacts};
use std::time::Duration;
use tokio::task::JoinSet;
use witan_rpc::{Client, ClientError, ClientOptions, Explanation, NodeStatus, RpcError, redact_url};
use witan_testnet::local::{GroupEntry, Network};
use witan_types::{Committee, GroupId, PublicKey};

const EXAMPLE: &str = "\
Example:
  witan explain                                 Query every node of the local network
  witan explain --rpc http://127.0.0.1:27001    Query one node
  witan explain --rpc URL --rpc URL             Combine the findings of several nodes
  witan explain --json                          Include every finding of every node";

/// How long a node may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Diagnose a network: report its health, or why it has stalled.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {}

/// Asks and prints.
///
/// # Errors
/// If there is no such network, one of its nodes refuses the token, or none of the nodes named answers.
pub(crate) async fn run(_: Args, context: &Context) -> Result<(), CliError> {
    let named = context.wanted_rpcs();
    let (summary, answers) = match named.is_empty() {
        true => whole_network(context).await?,
        false => named_nodes(&named, &context.client_options()?.timeout(ANSWER_TIMEOUT)).await?,
    };
    let document = serde_json::json!({ "summary": summary, "nodes": answers });
    context.output.result(&document, || lines([summary]));
    Ok(())
}

/// What the nodes at these addresses say, in this order: one in its own words, several put together.
async fn named_nodes(urls: &[&str], options: &ClientOptions) -> Result<(String, Vec<Answer>), CliError> {
    let asked = join_all(urls.iter().map(|url| ask_by_address(url, options))).await;
    if asked.iter().all(Result::is_err) {
        let errors = asked.into_iter().filter_map(Result::err).map(|error| failed(error).to_string());
        return Err(CliError::failed(errors.collect::<Vec<String>>().join("; ")));
    }
    let answer = |(url, said): (&&str, Result<(NodeStatus, Explanation), ClientError>)| match said {
        Ok((status, explanation)) => {
            let name = status.name.unwrap_or_else(|| redact_url(url));
            Answer::new(name, true, Some(explanation), None).of_chain(status.chain)
        }
        Err(limit @ ClientError::Rpc(RpcError::RateLimited { .. })) => {
            Answer::refused(redact_url(url), reason(&limit))
        }
        Err(error) => Answer::new(redact_url(url), false, None, Some(reason(&error))),
    };
    let answers: Vec<Answer> = urls.iter().zip(asked).map(answer).collect();
    Ok((merge::of_named(&answers), answers))
}

async fn ask_by_address(
    url: &str,
    options: &ClientOptions,
) -> Result<(NodeStatus, Explanation), ClientError> {
    let client = Client::with_options(url, options)?;
    let explanation = client.explain().await?;
    Ok((client.status().await?, explanation))
}

/// Why a node tells nothing, without its address, and the next step.
fn reason(error: &ClientError) -> String {
    let said = match error {
        ClientError::Transport { why, .. } => why.clone(),
        other => other.to_string(),
    };
    format!("{said}; {}", error.hint())
}

/// What all nodes of the local network say, put together.
async fn whole_network(context: &Context) -> Result<(String, Vec<Answer>), CliError> {
    context.refresh_members().await;
    let network = context.network()?;
    let options = context.client_options()?.timeout(ANSWER_TIMEOUT);
    let mut asking = JoinSet::new();
    for (place, node) in network.description().nodes.iter().enumerate() {
        let (url, runs) = (node.rpc.clone(), network.is_running(&node.name));
        let (name, options, error) = (node.name.clone(), options.clone(), network.error_of(&node.name));
        asking.spawn(async move {
            let said = if runs { ask(&url, &options).await } else { Ok(None) };
            let answer = match said {
                Ok(said) => Ok(Answer::new(name, runs, said, error)),
                Err(limit @ ClientError::Rpc(RpcError::RateLimited { .. })) => {
                    Ok(Answer::refused(name, reason(&limit)))
                }
                Err(refusal) => Err(format!("{name}: {}", reason(&refusal))),
            };
            (place, answer)
        });
    }
    let mut answers = asking.join_all().await;
    answers.sort_by_key(|(place, _)| *place);
    let answers: Result<Vec<Answer>, String> = answers.into_iter().map(|(_, answer)| answer).collect();
    let answers = answers.map_err(CliError::failed)?;
    let (nodes, options) = (&network.description().nodes, &options);
    let members =
        |index: usize, group| async move { ask_members(&nodes.get(index)?.rpc, options, group).await.ok() };
    let running = |recorded| merge::running_members(recorded, &answers, members);
    let groups = join_all(groups_of(&network).into_iter().map(running)).await;
    Ok((merge::summary(network.folder(), &groups, &answers), answers))
}

/// `None` if the node does not respond. A refused call is an error, since it says nothing about the node's health.
async fn ask(url: &str, options: &ClientOptions) -> Result<Option<Explanation>, ClientError> {
    match Client::with_options(url, options)?.explain().await {
        Err(
            error @ ClientError::Rpc(
                RpcError::Unauthorized | RpcError::Forbidden { .. } | RpcError::RateLimited { .. },
            ),
        ) => Err(error),
        answer => Ok(answer.ok()),
    }
}

/// The members of the epoch that a node runs. A halted epoch may have no block, so the latest block cannot tell.
async fn ask_members(url: &str, options: &ClientOptions, group: GroupId) -> Result<GroupFacts, ClientError> {
    let client = Client::with_options(url, options)?;
    let running = client.consensus(group).await?.epoch;
    let epoch = client.epoch(group, Some(running), false).await?;
    Ok(GroupFacts {
        group,
        members: epoch.members.into_iter().map(|it| it.name).collect(),
        quorum: epoch.quorum,
    })
}

/// Who votes in each group, and how many of them a block needs.
fn groups_of(network: &Network) -> Vec<GroupFacts> {
    let facts = |entry: &GroupEntry| {
        let quorum = Committee::new(vec![PublicKey([0; 32]); entry.validators.len()], entry.faults).quorum();
        GroupFacts { group: GroupId(entry.id), members: entry.validators.clone(), quorum }
    };
    network.description().groups.iter().filter(|entry| !entry.engine.has_views()).map(facts).collect()
}
