//! The choice among the nodes of a local network. No node is really asked.

use super::*;
use crate::context::tests::{context, network};
use futures::executor::block_on;
use std::path::Path;
use witan_testnet::local::Spec;
use witan_types::GroupId;

/// Two groups of two validators each.
fn split(dir: &Path, running: &[&str]) -> Network {
    let group_nodes = [(GroupId(1), vec![0, 1]), (GroupId(2), vec![2, 3])].into();
    network(dir, Spec { shards: 2, group_nodes, ..Spec::default() }, running)
}

/// What a node says that lacks this group.
fn refusal(group: u32) -> Result<String, ClientError> {
    let nodes: [&str; 2] = if group == 1 { ["n0", "n1"] } else { ["n2", "n3"] };
    let nodes = nodes.map(str::to_owned).to_vec();
    Err(ClientError::Rpc(RpcError::NotHosted { group: GroupId(group), nodes }))
}

/// The names of the nodes that a command may ask, in order.
fn names(network: &Network, nodes: Vec<Client>) -> Vec<String> {
    let all = &network.description().nodes;
    nodes.iter().map(|it| all.iter().find(|node| node.rpc == it.url()).unwrap().name.clone()).collect()
}

#[test]
fn a_command_fails_over_to_the_running_nodes_unless_the_user_names_one() {
    let folder = tempfile::tempdir().unwrap();
    let network = split(folder.path(), &["n0", "n1", "n3"]);
    let rpc = network.node("n1").unwrap().rpc.as_str();
    let asked = |named, typed| {
        names(&network, Contact::find(&context(folder.path(), named, typed)).unwrap().node().nodes())
    };
    assert_eq!(asked(None, false), ["n0", "n1", "n3"]);
    assert_eq!(asked(Some(rpc), false), ["n1", "n0", "n3"]);
    assert_eq!(asked(Some(rpc), true), ["n1"]);
}

#[test]
fn a_host_that_started_after_the_command_is_asked() {
    let folder = tempfile::tempdir().unwrap();
    let network = split(folder.path(), &["n0", "n3"]);
    let path = network.description_path();
    let started = std::fs::read_to_string(&path).unwrap();
    let mut stopped: serde_json::Value = serde_json::from_str(&started).unwrap();
    stopped["nodes"][3]["pid"].take();
    std::fs::write(&path, stopped.to_string()).unwrap();
    let contact = Contact::find(&context(folder.path(), None, false)).unwrap();
    assert_eq!(names(&network, contact.nodes()), ["n0"]);
    std::fs::write(&path, started).unwrap();
    assert_eq!(names(&network, contact.nodes()), ["n0", "n3"]);
}

#[test]
fn only_stopped_members_are_suggested_when_every_running_node_lacks_the_group() {
    let error_with = |running: &[&str]| {
        let folder = tempfile::tempdir().unwrap();
        split(folder.path(), running);
        let contact = Contact::find(&context(folder.path(), None, false)).unwrap();
        contact.failed(refusal(2).unwrap_err()).to_string()
    };
    let error = error_with(&["n0", "n2"]);
    assert!(error.contains("`witan testnet add --dir "), "{error}");
    assert!(error.ends_with("start a member of group 2: n3"), "{error}");
    let error = error_with(&["n0", "n2", "n3"]);
    assert!(error.contains("snapshots omit retired shards") && !error.contains("start"), "{error}");
}

#[test]
fn a_subscription_passes_over_nodes_that_are_behind_or_pruned() {
    let folder = tempfile::tempdir().unwrap();
    let network = split(folder.path(), &["n0", "n1", "n2", "n3"]);
    let contact = Contact::find(&context(folder.path(), None, false)).unwrap();
    let best_of = |search: Search<'_>, answers: [&str; 4]| {
        let answer = block_on(contact.answer_of_any(search, async |client: &Client| {
            let node = network.description().nodes.iter().position(|node| node.rpc == client.url());
            Err(ClientError::Rpc(match answers[node.unwrap()] {
                "FUTURE_HEIGHT" => RpcError::FutureHeight { height: 1 },
                "PRUNED" => RpcError::Pruned { oldest_height: 9 },
                "ABANDONED" => RpcError::Abandoned { group: GroupId(1) },
                "NOT_FOUND" => return refusal(1),
                result => return Ok(result.to_owned()),
            }))
        }));
        answer.unwrap_or_else(|error| error.rpc().unwrap().reason().to_owned())
    };
    let best = |answers| best_of(Search::default(), answers);
    assert_eq!(best(["PRUNED", "FUTURE_HEIGHT", "NOT_FOUND", "served"]), "served");
    assert_eq!(best(["NOT_FOUND", "PRUNED", "FUTURE_HEIGHT", "NOT_FOUND"]), "FUTURE_HEIGHT");
    assert_eq!(best(["NOT_FOUND", "NOT_FOUND", "PRUNED", "NOT_FOUND"]), "PRUNED");
    assert_eq!(best(["PRUNED", "ABANDONED", "served", "served"]), "ABANDONED");

    let splitting = Search { may_split: true, suspect: None };
    assert_eq!(best_of(splitting, ["NOT_FOUND", "PRUNED", "FUTURE_HEIGHT", "PRUNED"]), "NOT_FOUND");
    assert_eq!(best_of(splitting, ["NOT_FOUND", "PRUNED", "NOT_FOUND", "served"]), "served");
    let after_n0 = Search { may_split: false, suspect: Some(contact.node().url()) };
    assert_eq!(best_of(after_n0, ["n0", "PRUNED", "n2", "n3"]), "n2");
    assert_eq!(best_of(after_n0, ["n0", "PRUNED", "PRUNED", "PRUNED"]), "n0");
}
