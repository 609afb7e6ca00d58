//! A question goes on to the nodes that host what it is about, and to nobody twice. No node is really asked.

use super::*;
use crate::context::tests::{context, network};
use futures::executor::block_on;
use std::cell::RefCell;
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

/// Asks about something, and says who was asked.
fn ask(
    network: &Network,
    contact: &Contact,
    answer: impl Fn(&str) -> Result<String, ClientError>,
) -> (Result<String, CliError>, Vec<String>) {
    let asked = RefCell::new(Vec::new());
    let answered = block_on(contact.ask(async |client: &Client| {
        let nodes = &network.description().nodes;
        let name = &nodes.iter().find(|node| node.rpc == client.url()).unwrap().name;
        asked.borrow_mut().push(name.clone());
        answer(name)
    }));
    (answered, asked.into_inner())
}

#[test]
fn a_question_about_another_group_goes_to_a_running_host_of_it() {
    let folder = tempfile::tempdir().unwrap();
    let network = split(folder.path(), &["n0", "n1", "n3"]);
    let contact = Contact::find(&context(folder.path(), None, false)).unwrap();
    let of_group_2 = |name: &str| if name == "n3" { Ok("a block".to_owned()) } else { refusal(2) };
    let (answered, asked) = ask(&network, &contact, of_group_2);
    assert_eq!((answered.unwrap().as_str(), asked), ("a block", vec!["n0".to_owned(), "n3".to_owned()]));

    let rpc = &network.node("n0").unwrap().rpc;
    let in_environment = Contact::find(&context(folder.path(), Some(rpc), false)).unwrap();
    assert!(ask(&network, &in_environment, of_group_2).0.is_ok(), "nobody chose n0");
    let named = Contact::find(&context(folder.path(), Some(rpc), true)).unwrap();
    let (answered, asked) = ask(&network, &named, of_group_2);
    let error = answered.unwrap_err().to_string();
    assert!(error.contains("this node does not host group 2; try n2, n3"), "{error}");
    assert_eq!(asked, ["n0"], "who names a node wants its answer");
}

#[test]
fn what_no_node_hosts_alone_is_asked_of_each_once_and_told_with_the_next_step() {
    let folder = tempfile::tempdir().unwrap();
    let network = split(folder.path(), &["n0", "n1", "n2", "n3"]);
    let contact = Contact::find(&context(folder.path(), None, false)).unwrap();
    let of_both = |name: &str| if ["n0", "n1"].contains(&name) { refusal(2) } else { refusal(1) };
    let (answered, mut asked) = ask(&network, &contact, of_both);
    let error = answered.unwrap_err().to_string();
    assert!(error.contains("`witan testnet add --dir "), "{error}");
    asked.sort();
    assert_eq!(asked, ["n0", "n1", "n2", "n3"]);
}

#[test]
fn a_host_that_does_not_answer_yet_is_passed_over() {
    let folder = tempfile::tempdir().unwrap();
    let network = split(folder.path(), &["n0", "n2", "n3"]);
    let contact = Contact::find(&context(folder.path(), None, false)).unwrap();
    let starting = |name: &str| match name {
        "n0" => refusal(2),
        "n2" => Err(ClientError::Transport { url: "n2".into(), why: "refused".into() }),
        _ => Ok("a block".to_owned()),
    };
    let (answered, asked) = ask(&network, &contact, starting);
    assert_eq!((answered.is_ok(), asked.len()), (true, 3));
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
    let of_group_2 = |name: &str| if name == "n3" { Ok("a block".to_owned()) } else { refusal(2) };
    assert_eq!(ask(&network, &contact, of_group_2).1, ["n0"]);
    std::fs::write(&path, started).unwrap();
    assert_eq!(ask(&network, &contact, of_group_2).1, ["n0", "n3"]);
}

#[test]
fn only_stopped_members_are_suggested_when_every_running_node_lacks_the_group() {
    let error_with = |running: &[&str]| {
        let folder = tempfile::tempdir().unwrap();
        let network = split(folder.path(), running);
        let contact = Contact::find(&context(folder.path(), None, false)).unwrap();
        ask(&network, &contact, |_| refusal(2)).0.unwrap_err().to_string()
    };
    let error = error_with(&["n0", "n2"]);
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
