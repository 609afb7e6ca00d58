//! Groups that no node hosts together: commands find the nodes that have what they ask for.

use crate::harness::command::{finish, text};
use crate::harness::network::{DEADLINE, Testnet, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{at_least, find, require, until};
use crate::membership::epochs::json;
use crate::sharding::some_groups::keys;
use nix::sys::signal::Signal;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Child;
use witan_testnet::local::Spec;
use witan_types::{EngineKind, GroupId};

one_engine! {
    in_groups_apart: [commands_find_the_hosts_of_each_group = PrimaryBackup];
}

async fn commands_find_the_hosts_of_each_group(testnet: &mut Testnet) {
    sharing!(testnet:
        a_command_about_any_group_finds_a_node_that_hosts_it,
        a_watch_and_a_list_cover_the_groups_of_all_nodes,
        a_scan_goes_on_at_nodes_that_host_the_next_group,
    );
}

async fn a_command_about_any_group_finds_a_node_that_hosts_it(testnet: &mut Testnet) {
    let said = async |arguments: &[&str]| testnet.run(&[arguments, &["--json"]].concat()).await.json();
    for key in keys(testnet, "apart").await {
        said(&["tx", "put", &key, "here", "--wait", "sealed"]).await;
        testnet.settled().await;
        assert_eq!(said(&["state", "history", &key]).await["items"][0]["value"], "here");
        let slot = said(&["state", "slot", &key]).await;
        assert!(slot["items"].as_array().unwrap().iter().any(|item| item["key"] == *key), "{slot}");
        let tried = said(&["tx", "put", &key, "there", "--dry-run"]).await;
        assert_eq!(tried["simulated"]["status"], "committed", "{tried}");
    }
    for group in ["1", "2"] {
        let about = |what: [&'static str; 2]| [what[0], what[1], "--group", group];
        for what in [["chain", "block"], ["chain", "seal"], ["chain", "light"]] {
            assert_eq!(said(&about(what)).await["group"].to_string(), group, "{what:?}");
        }
        assert_eq!(said(&about(["chain", "blocks"])).await["items"][0]["group"].to_string(), group);
        said(&about(["shard", "locks"])).await;
    }
    let rpc = &testnet.network.node("n0").unwrap().rpc;
    let named = testnet.run(&["chain", "block", "--group", "2", "--rpc", rpc]).await;
    assert!(
        named.code == Some(1) && named.stderr.contains("does not host group 2; try n2, n3"),
        "who names a node wants its answer: {named:?}"
    );
}

async fn a_watch_and_a_list_cover_the_groups_of_all_nodes(testnet: &mut Testnet) {
    let keys = keys(testnet, "heard").await;
    let mut watch = testnet.command(&["state", "watch", "heard/"]).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let listening = async {
        let mut left: BTreeSet<&String> = keys.iter().collect();
        while !left.is_empty() {
            let line = lines.next_line().await.unwrap().expect("it goes on");
            left.retain(|key| !line.starts_with(&format!("{key} = hello  (block ")));
        }
    };
    // It may have subscribed after a write: then another one follows.
    let writing = async {
        loop {
            for key in &keys {
                testnet.put("n0", key, "hello").await;
            }
        }
    };
    tokio::select! {
        () = listening => {}
        () = writing => unreachable!("it writes on"),
    }
    signal(watch.id().unwrap(), Signal::SIGINT);
    let said = finish(watch).await;
    assert_eq!(said.code, Some(0), "{said:?}");

    testnet.settled().await;
    let list = ["tx", "list", "--account", "0", "--limit", "1000", "--json"];
    let listed = testnet.run(&list).await.json();
    let groups: BTreeSet<u64> =
        listed["items"].as_array().unwrap().iter().map(|item| item["group"].as_u64().unwrap()).collect();
    assert_eq!(groups, [1, 2].into(), "{listed}");
    let rpc = &testnet.network.node("n0").unwrap().rpc;
    let of_one = testnet.run(&[&list[..], &["--rpc", rpc]].concat()).await;
    assert!(
        of_one.stderr.contains("omits group 2: this node does not host group 2; try n2, n3"),
        "{of_one:?}"
    );
}

async fn a_scan_goes_on_at_nodes_that_host_the_next_group(testnet: &mut Testnet) {
    let keys = keys(testnet, "spanning").await;
    for key in &keys {
        testnet.put("n0", key, "here").await;
    }
    until("a scan finds the keys of both groups", async || {
        let found = testnet.run(&["state", "scan", "--prefix", "spanning/", "--json"]).await.json();
        require(found["items"].as_array().map(Vec::len) == Some(keys.len()), &found)
    })
    .await;
    let rpc = &testnet.network.node("n0").unwrap().rpc;
    let of_one = testnet.run(&["state", "scan", "--prefix", "spanning/", "--rpc", rpc]).await;
    assert!(
        of_one.code == Some(1) && of_one.stderr.contains("does not host group 2; try n2, n3"),
        "a part of the keys is never shown as all of them: {of_one:?}"
    );
}

/// Five validators, of which only n0 hosts both shards.
fn with_one_host_of_all(slot: &Slot) -> Spec {
    Spec {
        engine: EngineKind::Raft,
        validators: 5,
        shards: 2,
        group_nodes: [(GroupId(1), vec![0, 1, 2]), (GroupId(2), vec![0, 3, 4])].into(),
        permissioned: true,
        port_base: slot.port_base(),
        ..Spec::default()
    }
}

#[test]
fn a_watch_leaves_the_only_host_of_all_shards_when_it_stops() {
    let slot = Slot::take();
    tell_story(with_one_host_of_all(&slot), async |testnet: &mut Testnet| {
        let (keys, file) = (keys(testnet, "heard").await, testnet.path("positions.json"));
        let words = ["state", "watch", "heard/", "--positions", text(&file), "--limit", "4"];
        let watch = testnet.command(&words).spawn().unwrap();
        until("the watch has started", async || require(file.exists(), "no file")).await;
        for key in &keys {
            testnet.put("n0", key, "before").await;
        }
        json(testnet, "testnet stop n0").await;
        for key in &keys {
            testnet.put("n1", key, "after").await;
        }
        let said = finish(watch).await;
        for key in &keys {
            let changes = said.stdout.lines().filter_map(|line| line.strip_prefix(&format!("{key} = ")));
            assert!(changes.map(|it| it.split(' ').next().unwrap()).eq(["before", "after"]), "{said:?}");
        }
    });
}

async fn keep_few_blocks(testnet: &mut Testnet, node: &str) {
    let home = testnet.network.node(node).unwrap().home.clone();
    json(testnet, &format!("config set storage.keep_blocks=1 --home {}", text(&home))).await;
    json(testnet, &format!("testnet restart {node}")).await;
}

/// Writes `key` in group 1, and then other keys until `nodes` have pruned its block.
async fn put_and_prune(testnet: &Testnet, key: &str, filler: &str, nodes: &[&str]) {
    let height = json(testnet, &format!("tx put {key} pruned")).await["height"].as_u64().unwrap();
    for node in nodes {
        until("the block is pruned", async || {
            json(testnet, &format!("tx put {filler} filler")).await;
            let groups = testnet.status(node).await.groups;
            at_least(find(groups, |it| it.group == GroupId(1))?.oldest_height, height + 1)
        })
        .await;
    }
}

async fn says(watch: &mut Child, note: &str) {
    let mut lines = BufReader::new(watch.stderr.as_mut().unwrap()).lines();
    let noted = async { while !lines.next_line().await.unwrap().unwrap().contains(note) {} };
    tokio::time::timeout(DEADLINE, noted).await.unwrap_or_else(|_| panic!("the watch never said {note:?}"));
}

#[test]
fn a_watch_resumes_past_pruned_hosts_or_says_what_it_waits_for() {
    let slot = Slot::take();
    let spec = Spec { max_tx_lifetime: Some(Duration::from_secs(8)), ..with_one_host_of_all(&slot) };
    tell_story(spec, async |testnet: &mut Testnet| {
        let ([key, _], [filler, _]) = (keys(testnet, "heard").await, keys(testnet, "filler").await);
        let file = testnet.path("positions.json");
        let words = ["state", "watch", "heard/", "--positions", text(&file), "--limit", "1"];
        keep_few_blocks(testnet, "n0").await;
        let watch = testnet.command(&words).spawn().unwrap();
        until("the watch has started", async || require(file.exists(), "no file")).await;
        signal(watch.id().unwrap(), Signal::SIGTERM);
        finish(watch).await;
        put_and_prune(testnet, &key, &filler, &["n0"]).await;
        let said = testnet.run(&words).await;
        assert!(said.code == Some(0) && said.stdout.starts_with(&format!("{key} = pruned")), "{said:?}");

        // Both watches are at n0, and do not read the blocks that the others prune.
        let mut watches =
            [&["chain", "blocks", "--follow", "--group", "1"][..], &["state", "watch", "filler/"]]
                .map(|words| testnet.command(words).spawn().unwrap());
        for node in ["n1", "n2"] {
            keep_few_blocks(testnet, node).await;
        }
        for watch in &mut watches {
            let mut lines = BufReader::new(watch.stdout.as_mut().unwrap()).lines();
            let writing = async {
                loop {
                    json(testnet, &format!("tx put {filler} seen")).await;
                }
            };
            tokio::select! {
                line = lines.next_line() => assert!(line.unwrap().is_some()),
                () = writing => {}
            }
        }
        watches.iter().for_each(|watch| signal(watch.id().unwrap(), Signal::SIGSTOP));
        json(testnet, "testnet stop n0").await;
        put_and_prune(testnet, &filler, &filler, &["n1", "n2"]).await;
        for watch in &mut watches {
            signal(watch.id().unwrap(), Signal::SIGCONT);
            says(watch, "the running hosts have pruned the next block").await;
        }

        json(testnet, "testnet stop n1 n2").await;
        says(&mut testnet.command(&words).spawn().unwrap(), "no running node serves group 1").await;
    });
}
