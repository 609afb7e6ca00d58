//! Subscriptions, imports and transactions whose slots move to a shard on other nodes.

use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, put, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, require_eq, until};
use crate::membership::epochs::{govern, json};
use nix::sys::signal::Signal;
use std::io::Write as _;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;
use witan_rpc::subscriptions::{SubscribeState, SubscribeTransactions};
use witan_rpc::{At, Position, RpcError, Since, TransactionDetail, Wait};
use witan_testnet::local::Spec;
use witan_testnet::unix_ms;
use witan_types::{Account, GroupId, SecretKey, Transaction};

/// Shard 1 runs on n0 alone.
fn on_two_nodes(story: impl AsyncFn(&mut Testnet)) {
    with_shards_on(&[0], story);
}

/// Runs two validators, and a shard on each of `hosts`.
fn with_shards_on(hosts: &[u16], story: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    let spec = Spec {
        validators: 2,
        shards: hosts.len().try_into().unwrap(),
        group_nodes: (1..).map(GroupId).zip(hosts.iter().map(|host| vec![*host])).collect(),
        max_tx_lifetime: Some(Duration::from_secs(4)),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, story);
}

#[test]
fn a_watch_follows_its_key_to_other_nodes_in_order() {
    on_two_nodes(async |testnet: &mut Testnet| {
        let key = crate::moves::key_in(0..100, "key");
        let write = async |value: &str| json(testnet, &format!("tx put {key} {value}")).await;
        let mut watch = testnet.command(&["state", "watch", "key"]).spawn().unwrap();
        let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
        // The command does not announce that it has subscribed.
        while timeout(Duration::from_millis(100), lines.next_line()).await.is_err() {
            write("0").await;
        }
        govern(testnet, "shard add --members n1").await;
        // It then finds the changes of both shards at once.
        signal(watch.id().unwrap(), Signal::SIGSTOP);
        for (value, shard) in [("1", 2), ("2", 1)] {
            json(testnet, &format!("shard move --slots 0..99 --to {shard}")).await;
            assert_eq!(write(value).await["group"], shard);
        }
        signal(watch.id().unwrap(), Signal::SIGCONT);
        let mut values = Vec::new();
        while values.len() < 2 {
            let line =
                timeout(DEADLINE, lines.next_line()).await.unwrap().unwrap().expect("the watch has ended");
            values.extend(line.split(' ').nth(2).filter(|value| *value != "0").map(str::to_owned));
        }
        assert_eq!(values, ["1", "2"]);
        watch.kill().await.unwrap();
    });
}

#[test]
fn an_import_that_resumes_after_a_move_skips_no_record() {
    on_two_nodes(async |testnet: &mut Testnet| {
        let file = testnet.path("records.jsonl");
        let keys = [(100..200, "a"), (0..100, "b"), (100..200, "c")]
            .map(|(slots, it)| crate::moves::key_in(slots, it));
        std::fs::write(&file, keys.map(|key| format!("{{\"key\": \"{key}\", \"value\": \"1\"}}\n")).concat())
            .unwrap();
        let (import, journal) =
            (format!("import {}", text(&file)), testnet.path("records.jsonl.witan-import"));
        govern(testnet, "shard add").await;
        json(testnet, "shard move --slots 0..99 --to 2").await;
        json(testnet, &import).await;
        // As if it had been interrupted before it sent anything to shard 2.
        let notes = std::fs::read_to_string(&journal).unwrap();
        let rest: String = notes.split_inclusive('\n').filter(|note| !note.contains(r#""home":2"#)).collect();
        std::fs::write(&journal, rest).unwrap();
        json(testnet, "shard move --slots 0..99 --to 1").await;
        assert_eq!(json(testnet, &import).await["loadedBefore"], 2);
    });
}

#[test]
fn pruned_blocks_in_which_a_shard_served_no_slots_are_skipped() {
    on_two_nodes(async |testnet: &mut Testnet| {
        testnet.network.stop("n0").await.unwrap();
        let config = testnet.network.node("n0").unwrap().home.join("config.toml");
        let mut config = std::fs::OpenOptions::new().append(true).open(config).unwrap();
        config.write_all(b"[storage]\nkeep_blocks = 1\nkeep_for = \"1s\"\n").unwrap();
        testnet.network.start("n0").unwrap();
        testnet.network.wait_ready(DEADLINE).await.unwrap();
        for operator in [0, 1] {
            json(testnet, &format!("tx approve --set idleIntervalMs=100 --from {operator}")).await;
        }
        govern(testnet, "shard add --members n1").await;
        govern(testnet, "shard add --members n0").await;
        json(testnet, "shard move --slots 0..4095 --to 2").await;
        let elsewhere = testnet.subscriber("n1").await;
        let marker =
            until("n1 hosts all slots", async || Ok(elsewhere.state(b"", None).await?.positions()[1])).await;
        let (client, host) = (testnet.client("n0"), testnet.subscriber("n0").await);
        for from in [marker, Position { group: GroupId(3), height: 1, index: 0 }] {
            let block = async |at| client.block(from.group, at, TransactionDetail::None).await;
            let height = if from == marker { block(At::Latest).await.unwrap().height } else { 1 };
            until("the block is pruned", async || require(block(At::Height(height)).await.is_err(), height))
                .await;
            let (group, since) = (Some(from.group), Some(Since::Positions(vec![from])));
            let changes = SubscribeState { prefix: "0x".into(), group, since: since.clone(), encoding: None };
            host.follow(changes).await.unwrap();
            let account = Some(witan_rpc::parameter::IdText(Account(SecretKey::from_seed([1; 32]).public())));
            host.follow(SubscribeTransactions { tx_id: None, account, group, since, encoding: None })
                .await
                .unwrap();
        }
    });
}

#[test]
fn a_transaction_whose_retired_shard_has_no_ledger_left_is_pruned() {
    // Without a shard of its own, n1 would follow shard 1.
    with_shards_on(&[0, 1], async |testnet: &mut Testnet| {
        let unsigned = testnet.unsigned(0, vec![put(&crate::moves::key_in(0..100, "key"), "old")]);
        let tx = Transaction { expires_at_ms: unix_ms() + 3_900, ..unsigned }.sign(&testnet.secret(0));
        testnet.client("n0").submit(&tx, Wait::Sealed, DEADLINE).await.unwrap();
        govern(testnet, "shard drain 1").await;
        testnet.network.stop("n0").await.unwrap();
        let [wiped, whole] = ["n0", "n1"].map(|name| testnet.network.node(name).unwrap().home.clone());
        let file = testnet.path("backup.snapshot");
        run(&["snapshot", "create", "--home", text(&whole), "--out", text(&file), "--json"]).await.json();
        std::fs::remove_dir_all(wiped.join("data/ledger")).unwrap();
        run(&["snapshot", "restore", text(&file), "--home", text(&wiped), "--json"]).await.json();
        testnet.network.start("n0").unwrap();
        testnet.ready("n0").await;
        until("n1 stops waiting for the shard", async || {
            let error = testnet.client("n1").submit(&tx, Wait::Committed, DEADLINE).await.unwrap_err();
            require_eq(error.rpc().map(RpcError::reason), Some("PRUNED"))
        })
        .await;
    });
}
