//! Local networks for developers: forks, saved states and temporary networks.

use crate::contracts::{SUPPLY, TOKEN, deployment, transfer};
use crate::harness::command::{feed, finish, run, text, witan};
use crate::harness::network::{Testnet, binary, is_free, put, runtime, signal};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, until};
use crate::membership::epochs::{govern, json, refusal};
use crate::storage::export::{export, verifies};
use nix::sys::signal::Signal;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use witan_rpc::parameter::Order;
use witan_rpc::{Wait, Writer};
use witan_testnet::local::{Description, TemporaryNetwork};
use witan_types::{Account, GroupId, Key, NEWEST_PROTOCOL, Op, SecretKey};

async fn writer(testnet: &Testnet, account: usize) -> Writer {
    Writer::connect(vec![testnet.client("n0")], testnet.secret(account)).await.unwrap()
}

/// Every row of a network's export, without its version and its place.
async fn exported(testnet: &Testnet, options: &[&str]) -> BTreeSet<String> {
    let out = testnet.path("export");
    export(testnet, &out, options).await.json();
    verifies(testnet, &out).await;
    let mut rows = BTreeSet::new();
    for entry in std::fs::read_dir(out.join("state")).unwrap() {
        let reader = SerializedFileReader::new(std::fs::File::open(entry.unwrap().path()).unwrap()).unwrap();
        for row in reader.get_row_iter(None).unwrap() {
            let mut columns = row.unwrap().into_columns();
            columns.retain(|(name, _)| !["version", "group"].contains(&name.as_str()));
            assert!(rows.insert(format!("{columns:?}")));
        }
    }
    rows
}

/// Writes every kind of value, more than fits into one transaction, and returns a token contract of account 1.
async fn populate(testnet: &Testnet) -> Account {
    let (writer, mut ops) = (writer(testnet, 1).await, Vec::new());
    let (deploy, token) = deployment(testnet, 1, 2, TOKEN, &SUPPLY.to_le_bytes()).await;
    writer.send_applied(vec![], vec![deploy]).await.unwrap();
    let stranger = |seed: u8| Account(SecretKey::from_seed([seed; 32]).public());
    ops.extend((0..150).map(|seed| Op::Transfer { to: stranger(seed), amount: seed.into() }));
    ops.extend((0..400).map(|number| put(&format!("key/{number}"), "value")));
    ops.extend([
        put(&format!("@{}/name", writer.account()), "alice"),
        Op::Put { key: Key(vec![0xff, 0]), value: vec![0xfe; 65_536] },
        Op::Append { key: "list".into(), item: vec![] },
        Op::Append { key: "list".into(), item: b"second".into() },
        Op::Add { key: "counter".into(), delta: -7 },
        Op::PutExpiring { key: "lease".into(), value: b"held".into(), ttl_ms: 3_600_000 },
        Op::Transfer { to: token, amount: 9 },
        transfer(token, stranger(1), 300),
    ]);
    for batch in ops.chunks(100) {
        writer.send_applied(vec![], batch.into()).await.unwrap();
    }
    token
}

#[test]
fn a_fork_has_the_state_of_its_source_under_another_chain_id() {
    runtime().block_on(async {
        let slot = Slot::take();
        let (source, _) = Testnet::up(&slot, &["-n", "1", "-s", "2", "--protocol", "latest"]).await;
        let token = populate(&source).await;
        govern(&source, "chain acl grant --prefix key/ 1").await;
        source.settled().await;
        let before = exported(&source, &[]).await;
        let (snapshot, genesis) = (source.path("export/proof/state.snapshot"), source.network.genesis_path());
        let files = ["--fork", text(&snapshot), "--fork-genesis", text(&genesis)];
        // n0 lacks a shard, so the load is forwarded too.
        let layout = ["-n", "2", "-s", "3", "--group-nodes", "3=n1"];
        let (fork, _) = Testnet::up(&slot, &[&files[..], &layout].concat()).await;

        let home = fork.network.node("n1").unwrap().home.clone();
        let mut after = exported(&fork, &["--home", text(&home), "--blocks", ".."]).await;
        for account in &fork.network.description().accounts {
            let count = after.len();
            after.retain(|row| !(row.contains(&account.address) && row.contains("\"1000000000\"")));
            assert_eq!(after.len(), count - 1, "{} has just its own balance", account.address);
        }
        assert!(before.len() > 560 && after == before, "{:?}", after.symmetric_difference(&before).next());
        assert!(json(&fork, "state get lease").await["expiresAtMs"].is_u64());

        for (from, to) in [(&source, &fork), (&fork, &source)] {
            let signed = from.signed(vec![put("replayed", "1")]);
            let refused = to.client("n0").submit(&signed, Wait::Accepted, Duration::from_secs(10)).await;
            assert_eq!(refused.unwrap_err().rpc().unwrap().reason(), "WRONG_CHAIN");
        }

        // A rehearsal: the grants are gone, and the contract changes hands.
        json(&fork, "tx put key/0 new --from 2").await;
        std::fs::write(fork.path("token.wasm"), TOKEN).unwrap();
        let upgrade = format!("contract upgrade {token} {}", text(&fork.path("token.wasm")));
        assert_eq!(fork.run(&upgrade.split(' ').collect::<Vec<_>>()).await.code, Some(1));
        let takeover = format!("tx force --contract {token} --admin 0 --wait applied");
        assert!(refusal(&fork, &format!("{takeover} --from 1")).await.contains("alone may force writes"));
        json(&fork, &takeover).await;
        json(&fork, &upgrade).await;
        let owner = Account(source.secret(1).public());
        let balance =
            json(&fork, &format!("contract query {token} balance --arg account:{owner} --returns u128"))
                .await;
        assert_eq!(balance["value"], (SUPPLY - 300).to_string());

        let again = format!("testnet up -d {}", files.join(" "));
        assert!(refusal(&fork, &again).await.contains("already exists"));
        std::fs::copy(fork.network.genesis_path(), fork.path("other.json")).unwrap();
        for (file, why) in
            [(fork.network.genesis_path(), "would delete"), (fork.path("other.json"), "can't fork")]
        {
            let swapped = again.replace(text(&genesis), text(&file));
            assert!(refusal(&fork, &format!("{swapped} --reset")).await.contains(why));
        }
        assert_eq!(fork.text_at("n0", "replayed").await, None, "a bad snapshot leaves the network running");
    });
}

#[test]
fn a_revert_returns_a_running_network_to_its_saved_state() {
    runtime().block_on(async {
        let slot = Slot::take();
        let (mut testnet, _) = Testnet::up(&slot, &["--protocol", "2"]).await;
        assert_eq!(testnet.client("n0").membership().await.unwrap().protocol, 2);
        json(&testnet, "tx put kept 1").await;
        json(&testnet, "testnet save seeded").await;
        assert!(refusal(&testnet, "testnet save seeded").await.contains("--force"));
        assert!(refusal(&testnet, "testnet revert other").await.contains("the saved states are seeded"));
        std::fs::write(testnet.path("rows.csv"), "key,value\nimported,1\n").unwrap();
        let import = format!("import {}", text(&testnet.path("rows.csv")));
        json(&testnet, &import).await;
        json(&testnet, "tx put kept 2 --ttl 1h").await;
        json(&testnet, "testnet add").await;
        json(&testnet, "testnet load --for 1s --tps 20").await;

        let positions = testnet.path("positions.json");
        let url = testnet.network.node("n0").unwrap().rpc.replace("127.0.0.1", "localhost");
        let words = ["state", "watch", "kept", "--positions", text(&positions), "--rpc", &url];
        let watch = testnet.command(&words).spawn().unwrap();
        until("the watch has started", async || require(positions.exists(), "no file")).await;
        let mut waiting =
            testnet.command(&["tx", "watch", &format!("0x{}", "7".repeat(64))]).spawn().unwrap();
        let mut statuses = BufReader::new(waiting.stdout.as_mut().unwrap()).lines();
        assert_eq!(statuses.next_line().await.unwrap().unwrap(), "unknown");
        let client = testnet.client("n1");
        let page = async |cursor| client.blocks(GroupId(1), None, Order::Asc, 1, cursor).await;
        let cursor = page(None).await.unwrap().next_cursor;
        page(cursor.clone()).await.unwrap();
        let reverted = json(&testnet, "testnet revert seeded").await;
        assert_eq!(page(cursor).await.unwrap_err().rpc().unwrap().reason(), "ABANDONED");
        for said in [finish(watch).await, finish(waiting).await, testnet.run(&words).await] {
            assert!(said.code == Some(1) && said.stderr.contains("revert or reset abandoned"), "{said:?}");
        }
        assert_eq!(reverted["running"], serde_json::json!(["n0", "n1", "n2", "n3"]));
        testnet.network.refresh().unwrap();
        testnet.goes_on("after a revert").await;
        for node in testnet.names() {
            let values = (testnet.text_at(&node, "kept").await, testnet.text_at(&node, "imported").await);
            assert_eq!(values, (Some("1".into()), None));
        }
        assert_eq!(testnet.client("n0").membership().await.unwrap().protocol, 2);
        assert!(refusal(&testnet, &import).await.contains("--again"));
        assert_eq!(json(&testnet, &format!("{import} --again")).await["loadedBefore"], 0);
        json(&testnet, "testnet check --for 1s").await;

        testnet.network.mark_incomplete("half done").unwrap();
        json(&testnet, "testnet down").await;
        for line in ["testnet up -d", "testnet start n0", "testnet save other"] {
            assert!(refusal(&testnet, line).await.contains("half done"), "{line}");
        }
        assert_eq!(json(&testnet, "testnet revert seeded").await["running"], serde_json::json!([]));
        assert_eq!(json(&testnet, "testnet saved").await[0]["label"], "seeded");
    });
}

#[test]
fn a_watch_of_a_transaction_learns_of_a_revert_from_another_node() {
    runtime().block_on(async {
        let slot = Slot::take();
        let (testnet, _) = Testnet::up(&slot, &[]).await;
        json(&testnet, "testnet save seeded").await;
        let mut watch = testnet.command(&["tx", "watch", &format!("0x{}", "7".repeat(64))]).spawn().unwrap();
        let mut statuses = BufReader::new(watch.stdout.as_mut().unwrap()).lines();
        assert_eq!(statuses.next_line().await.unwrap().unwrap(), "unknown");
        signal(watch.id().unwrap(), Signal::SIGSTOP);
        json(&testnet, "testnet revert seeded").await;
        json(&testnet, "testnet stop n0").await;
        signal(watch.id().unwrap(), Signal::SIGCONT);
        let said = finish(watch).await;
        assert!(said.code == Some(1) && said.stderr.contains("revert or reset abandoned"), "{said:?}");
    });
}

#[test]
fn a_watch_of_a_transaction_does_not_take_its_outcome_from_a_reverted_chain() {
    runtime().block_on(async {
        let slot = Slot::take();
        let (testnet, _) = Testnet::up(&slot, &["-n", "1"]).await;
        json(&testnet, "testnet save without").await;
        let id = json(&testnet, "tx put greeting hello").await["txId"].as_str().unwrap().to_owned();
        json(&testnet, "testnet save with").await;
        json(&testnet, "testnet revert without").await;
        // Their polls are spread over one period, so that some resume before they ask for the incarnation.
        let mut watches = Vec::new();
        for _ in 0..8 {
            let mut watch = testnet.command(&["tx", "watch", &id]).spawn().unwrap();
            let mut statuses = BufReader::new(watch.stdout.as_mut().unwrap()).lines();
            assert_eq!(statuses.next_line().await.unwrap().unwrap(), "unknown");
            watches.push(watch);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        json(&testnet, "testnet revert with").await;
        for watch in watches {
            let said = finish(watch).await;
            assert!(said.code == Some(1) && said.stderr.contains("revert or reset abandoned"), "{said:?}");
        }
    });
}

fn is_gone(folder: &Path, description: &Description) -> bool {
    !folder.exists() && description.nodes.iter().flat_map(|node| node.ports).all(is_free)
}

#[test]
fn a_temporary_network_has_every_feature_and_ends_with_its_owner() {
    runtime().block_on(async {
        let slot = Slot::take();
        let base = slot.port_base().to_string();
        let network = TemporaryNetwork::start_with(binary().as_ref(), &["--port-base", &base]).unwrap();
        let lease = Op::PutExpiring { key: "lease".into(), value: vec![], ttl_ms: 1_000 };
        network.writer(1).await.unwrap().send(vec![], vec![lease]).await.unwrap();
        let client = network.network().client("n0").unwrap();
        assert_eq!(client.membership().await.unwrap().protocol, NEWEST_PROTOCOL);
        let (dir, description) = (
            network.network().folder().parent().unwrap().to_owned(),
            network.network().description().clone(),
        );
        // The restarted node is no child of the network's owner.
        run(&["testnet", "save", "early", "--dir", text(&dir), "--json"]).await.json();
        drop(network);
        assert!(is_gone(&dir, &description));
        let invalid = TemporaryNetwork::start_with(binary().as_ref(), &["-e", "raft"]).unwrap_err();
        assert!(invalid.to_string().contains("--permissioned"), "{invalid}");

        // The test process dies during the start, and later.
        let temporary = tempfile::tempdir().unwrap();
        let up = || {
            let mut command = witan(&["testnet", "up", "--temporary", "--json", "--port-base", &base]);
            command.env("TMPDIR", temporary.path());
            command
        };
        assert_eq!(
            feed(&mut up(), "").await.json_after(1)["error"],
            "interrupted by a signal or the end of stdin"
        );
        let mut owner = up().stdin(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(owner.stdout.take().unwrap()).lines().next_line().await.unwrap().unwrap();
        let description: Description = serde_json::from_str(&line).unwrap();
        assert_eq!(finish(owner).await.code, Some(0));
        assert!(is_gone(&description.nodes[0].home, &description));
        assert_eq!(temporary.path().read_dir().unwrap().count(), 0);
    });
}

#[test]
fn a_lease_from_before_a_revert_has_no_power_after_it() {
    runtime().block_on(async {
        let mut network = TemporaryNetwork::start_with(binary().as_ref(), &[]).unwrap();
        network.save("clean").await.unwrap();
        let (first, url) =
            (network.writer(0).await.unwrap(), network.network().node("n0").unwrap().rpc.clone());
        let _old = first.lock(b"job", b"first test", Duration::from_secs(600)).await.unwrap();
        network.revert("clean").await.unwrap();
        let unreachable = witan_rpc::Client::new(&url).unwrap().status().await;
        assert!(matches!(unreachable, Err(witan_rpc::ClientError::Transport { .. })), "{unreachable:?}");
        let second = network.writer(1).await.unwrap();
        let new = second.lock(b"job", b"second test", Duration::from_secs(600)).await.unwrap();
        assert!(new.release().await.unwrap());
    });
}

#[tokio::test]
async fn settings_reach_every_node_including_later_ones() {
    let slot = Slot::take();
    let (mut testnet, _) =
        Testnet::up(&slot, &["-n", "1", "--set", "rpc.max_batch=7", "--set", "sync.mode=auto"]).await;
    let mut pid_after = async |setting: &str| {
        testnet.run(&["testnet", "up", "-d", "--json", "--set", setting]).await.json();
        testnet.network.refresh().unwrap();
        testnet.network.pid("n0").unwrap()
    };
    let first = pid_after("rpc.max_batch=7").await;
    assert_eq!(pid_after("rpc.max_batch=7").await, first, "nothing changed");
    assert_ne!(pid_after("log.format=json").await, first, "it restarts to read the change");
    testnet.run(&["testnet", "add", "--sync", "blocks", "--json"]).await.json();
    for (node, mode) in [("n0", "auto"), ("n1", "blocks")] {
        let config =
            std::fs::read_to_string(testnet.network.folder().join(node).join("config.toml")).unwrap();
        for line in ["max_batch = 7", "format = \"json\"", &format!("mode = \"{mode}\"")] {
            assert!(config.contains(line), "{line} in {config}");
        }
    }
    assert_eq!(testnet.run(&["testnet", "list", "--json"]).await.json()[0]["running"], 2);
    testnet.run(&["testnet", "down", "--json"]).await.json();
}
