//! A network comes up, goes down, comes back.

use crate::harness::command::{finish, text, witan};
use crate::harness::load::Load;
use crate::harness::network::{DEADLINE, GROUP, Testnet, is_free, needs_permission, signal, tell};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, require_eq, until};
use nix::sys::signal::Signal;
use std::time::Instant;
use witan_rpc::{At, TransactionDetail, TransactionState};
use witan_types::EngineKind;

every_engine! {
    on_four_validators: [orderly_stops_lose_nothing];
}

one_engine! {
    on_four_validators: [commands_work_on_a_new_network = HotStuff];
    from_nothing: [four_validators_come_up_with_a_block_each_and_leave_no_process_and_no_port = Pbft];
}

async fn orderly_stops_lose_nothing(testnet: &mut Testnet) {
    sharing!(testnet:
        a_network_that_was_stopped_resumes_the_same_chain,
        a_leader_that_is_told_to_stop_leaves_the_others_at_work,
        a_node_told_to_stop_does_so_in_order_even_under_load,
    );
}

async fn commands_work_on_a_new_network(testnet: &mut Testnet) {
    sharing!(testnet:
        every_command_of_the_first_minute_works,
        a_second_process_on_a_home_is_told_who_holds_it,
    );
}

/// Clients at the node that is told to stop.
const CLIENTS: usize = 8;
/// Transactions reported as committed before it is told.
const COMMITTED_BEFORE: usize = 50;

async fn four_validators_come_up_with_a_block_each_and_leave_no_process_and_no_port(engine: EngineKind) {
    let (slot, name) = (Slot::take(), engine.to_string());
    let mut options = vec!["-e", &name];
    options.extend(needs_permission(engine).then_some("--permissioned"));
    let started = Instant::now();
    let (testnet, printed) = Testnet::up(&slot, &options).await;
    tell("from `testnet up` to a block on every node", started.elapsed(), "3 s");
    for node in testnet.names() {
        assert!(testnet.height(&node).await >= 1, "{node} has no block");
    }

    let nodes = testnet.network.description().nodes.clone();
    assert_eq!(nodes.len(), 4);
    let group = &printed["groups"][1];
    let faults = engine.faults().to_string();
    assert_eq!((group["engine"].as_str(), group["faults"].as_str()), (Some(&*name), Some(&*faults)));
    until("the status shows four ready nodes", async || {
        let status = testnet.run(&["testnet", "status"]).await;
        let summary = status.stdout.lines().find(|line| line.contains("4 of 4 nodes ready, running "));
        require(summary.is_some_and(|line| line.contains(&engine.label())), &status)
    })
    .await;
    for (node, printed) in nodes.iter().zip(printed["nodes"].as_array().unwrap()) {
        assert_eq!(
            (printed["name"].as_str(), printed["rpc"].as_str()),
            (Some(&*node.name), Some(&*node.rpc))
        );
        testnet.ready(&node.name).await;
    }
    let pids = testnet.pids();
    assert!(pids.values().all(Option::is_some), "{pids:?}");

    let down = testnet.run(&["testnet", "down", "--json"]).await.json();
    assert_eq!(down["stopped"].as_array().unwrap().len(), 4);
    for node in &nodes {
        assert_eq!(testnet.network.pid(&node.name), None, "{} still runs", node.name);
        assert!(node.ports.into_iter().all(is_free), "{} left a port", node.name);
    }
}

async fn a_network_that_was_stopped_resumes_the_same_chain(testnet: &mut Testnet) {
    let nodes = testnet.names();
    testnet.put("n0", "before", "the stop").await;
    let before = testnet.agreement(&nodes).await;
    let chain = testnet.chain("n0", before.height).await;
    let ports: Vec<_> = testnet.network.description().nodes.iter().map(|node| node.ports).collect();

    testnet.network.down().await.unwrap();
    testnet.run(&["testnet", "up", "-d", "--json"]).await.json();
    testnet.network.refresh().unwrap();

    let after: Vec<_> = testnet.network.description().nodes.iter().map(|node| node.ports).collect();
    assert_eq!(after, ports, "the ports stay");
    for node in &nodes {
        assert_eq!(testnet.chain(node, before.height).await, chain, "the chain of {node}");
        assert_eq!(testnet.text_at(node, "before").await.as_deref(), Some("the stop"));
    }
    assert!(testnet.put("n3", "after", "the stop").await.height.unwrap() > before.height);
    testnet.same_chain(&nodes).await;
}

async fn a_node_told_to_stop_does_so_in_order_even_under_load(testnet: &mut Testnet) {
    testnet.network.stop("n3").await.unwrap();
    let home = testnet.network.node("n3").unwrap().home.clone();
    let mut child = witan(&["start", "--home", text(&home)]).spawn().unwrap();
    testnet.ready("n3").await;
    let n3 = ["n3".to_owned()];
    let load = Load::start(testnet, &n3, CLIENTS);
    load.commits(COMMITTED_BEFORE).await;
    let told = Instant::now();
    signal(child.id().unwrap(), Signal::SIGTERM);
    let ended = tokio::time::timeout(DEADLINE, child.wait()).await;
    let status = ended.expect("it stops").unwrap();
    tell("from SIGTERM to the end of the process", told.elapsed(), "10 s");
    assert_eq!(status.code(), Some(0), "{status:?}");

    let committed = load.end().await.committed;
    testnet.network.start("n3").unwrap();
    testnet.network.wait_answering(&n3, DEADLINE).await.unwrap();
    testnet.goes_on("a graceful stop").await;
    testnet.holds("n3", &committed).await;
    testnet.same_chain(&testnet.names()).await;
}

async fn a_leader_that_is_told_to_stop_leaves_the_others_at_work(testnet: &mut Testnet) {
    testnet.put("n0", "leader/before", "the leader stops").await;
    let leader = until("n0 knows the leader", async || {
        let status = testnet.group("n0").await;
        Ok(testnet.network.description().leader(&status).ok_or_else(|| format!("{status:?}"))?.to_owned())
    })
    .await;
    let other = testnet.names().into_iter().find(|name| *name != leader).unwrap();
    testnet.network.stop(&leader).await.unwrap();
    let stopped = Instant::now();
    testnet.put(&other, "leader/after", "the leader stopped").await;
    tell("from the end of the leader's process to a committed transaction", stopped.elapsed(), "nothing");
    testnet.network.start(&leader).unwrap();
    testnet.network.wait_answering(std::slice::from_ref(&leader), DEADLINE).await.unwrap();
    testnet.goes_on("the leader's return").await;
    testnet.same_chain(&testnet.names()).await;
}

#[test]
fn an_engine_that_trusts_its_members_says_which_flag_it_needs() {
    let folder = tempfile::tempdir().unwrap();
    let up = std::process::Command::new(crate::harness::network::binary())
        .args(["testnet", "up", "-d", "-e", "raft", "--port-base", "0", "--dir", text(folder.path())])
        .output()
        .unwrap();
    let said = String::from_utf8(up.stderr).unwrap();
    assert_eq!(up.status.code(), Some(2), "{said}");
    assert!(
        said.contains("raft does not tolerate Byzantine nodes") && said.contains("add --permissioned"),
        "{said}"
    );
    assert!(!folder.path().join("local").exists(), "nothing was made");
}

async fn a_second_process_on_a_home_is_told_who_holds_it(testnet: &mut Testnet) {
    let home = testnet.network.node("n0").unwrap().home.clone();
    let pid = testnet.network.pid("n0").unwrap();
    let second = finish(witan(&["start", "--home", text(&home)]).spawn().unwrap()).await;
    assert_eq!(second.code, Some(1), "{second:?}");
    assert!(second.stderr.contains(&pid.to_string()), "it names process {pid}: {second:?}");
    testnet.goes_on("a second start on its home").await;
}

async fn every_command_of_the_first_minute_works(testnet: &mut Testnet) {
    let put = testnet.run(&["tx", "put", "greeting", "hello", "--json"]).await.json();
    assert_eq!(put["status"], "committed");
    let got = testnet.run(&["state", "get", "greeting"]).await;
    assert_eq!((got.code, got.stdout.trim_end()), (Some(0), "hello"), "{got:?}");
    let status = testnet.run(&["testnet", "status", "--json"]).await.json();
    assert_eq!(status.as_array().or(status["nodes"].as_array()).unwrap().len(), 4, "{status}");
    let height = put["height"].as_u64().unwrap();
    let block = testnet.client("n0").block(GROUP, At::Height(height), TransactionDetail::Ids).await.unwrap();
    assert_eq!(block.tx_count, 1);
    let overdraft = testnet.network.description().accounts[1].address.clone();
    let refused =
        testnet.run(&["tx", "transfer", "--to", &overdraft, "--amount", "2000000000", "--json"]).await;
    assert_eq!(refused.code, Some(1), "{refused:?}");
    assert!(refused.stdout.contains("INSUFFICIENT_BALANCE"), "{refused:?}");
    let id = put["txId"].as_str().unwrap().parse().unwrap();
    // Another node may not have written the block yet.
    let client = testnet.client("n2");
    until("n2 knows it", async || {
        require_eq(client.transaction(id).await.unwrap().status, TransactionState::Committed)
    })
    .await;
}
