//! Everyday commands on a network whose slots move: watches that resume, imports, loads and piped values.

use crate::harness::command::{feed, finish, text};
use crate::harness::network::{DEADLINE, Testnet, put, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::traffic::{LIFETIME, commit};
use crate::harness::wait::{require, until};
use crate::membership::epochs::{govern, json, refusal};
use nix::sys::signal::Signal;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use witan_testnet::local::Spec;
use witan_types::GroupId;

/// No node hosts both shards, and the third case moves all slots to one.
#[test]
fn everyday_commands_follow_the_slots() {
    let slot = Slot::take();
    let (max_tx_lifetime, port_base) = (Some(2 * LIFETIME), slot.port_base());
    let group_nodes = [(GroupId(1), vec![0]), (GroupId(2), vec![1])].into();
    let spec = Spec { validators: 2, shards: 2, group_nodes, max_tx_lifetime, port_base, ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        sharing!(testnet:
            a_value_comes_from_stdin_and_a_prefix_is_an_argument_or_a_flag,
            an_import_that_a_protected_key_stops_names_its_line,
            a_watch_resumes_after_its_last_change_across_a_move,
            a_load_reports_no_cross_shard_share_if_one_shard_owns_every_slot,
        );
    });
}

async fn a_value_comes_from_stdin_and_a_prefix_is_an_argument_or_a_flag(testnet: &mut Testnet) {
    let words = ["tx", "put", "piped/a", "--value-file", "-", "--wait", "sealed", "--json"];
    feed(&mut testnet.command(&words), "two\nlines\n").await.json();
    for line in ["state scan piped/", "state scan --prefix piped/"] {
        assert_eq!(json(testnet, line).await["items"][0]["value"], "two\nlines\n");
    }
    assert_eq!(json(testnet, "tx delete-prefix --prefix piped/").await["deleted"], 1);
}

async fn an_import_that_a_protected_key_stops_names_its_line(testnet: &mut Testnet) {
    govern(testnet, "chain acl grant secret/ 1").await;
    let file = testnet.path("rows.csv");
    std::fs::write(&file, "key,value\nopen/a,1\n\nsecret/a,2\nsecret/b,3\n").unwrap();
    let refused = refusal(testnet, &format!("import {}", text(&file))).await;
    assert!(refused.contains("error: line 4, key secret/a: "), "{refused}");
    govern(testnet, "chain acl open --prefix secret/").await;
}

/// Watches until `count` changes have arrived, and returns them with any that follow before the exit.
async fn watch(testnet: &Testnet, count: usize, end: Signal) -> Vec<(String, String)> {
    let file = testnet.path("positions.json");
    let words = ["state", "watch", "--prefix", "heard/", "--positions", text(&file), "--json"];
    let mut watch = testnet.command(&words).spawn().unwrap();
    let (mut lines, mut changes) = (BufReader::new(watch.stdout.take().unwrap()).lines(), Vec::new());
    until("the watch has started", async || require(file.exists(), "no file")).await;
    loop {
        if changes.len() == count {
            signal(watch.id().unwrap(), end);
        }
        let Some(line) = tokio::time::timeout(DEADLINE, lines.next_line()).await.unwrap().unwrap() else {
            break;
        };
        let change: Value = serde_json::from_str(&line).unwrap();
        changes.push((change["key"].as_str().unwrap().into(), change["value"].as_str().unwrap().into()));
    }
    let said = finish(watch).await;
    assert!(said.code == Some(0) || end == Signal::SIGKILL, "{said:?}");
    // The sort is stable, so it keeps the order of each key's changes.
    changes.sort_by(|one: &(String, String), other| one.0.cmp(&other.0));
    changes
}

async fn a_watch_resumes_after_its_last_change_across_a_move(testnet: &mut Testnet) {
    let keys: Vec<String> = (0..8).map(|number| format!("heard/{number}")).collect();
    let write =
        async |value: &str| commit(testnet, "n0", keys.iter().map(|key| put(key, value)).collect()).await;
    let expected = |values: &[&str]| -> Vec<(String, String)> {
        keys.iter().flat_map(|key| values.iter().map(|value| (key.clone(), (*value).to_owned()))).collect()
    };
    assert_eq!(watch(testnet, 0, Signal::SIGKILL).await, []);
    assert!(!write("1").await.1.phases.is_empty(), "the keys are in both shards");
    assert_eq!(watch(testnet, 8, Signal::SIGINT).await, expected(&["1"]));
    write("2").await;
    govern(testnet, "shard move --slots 2048..4095 --to 1").await;
    write("3").await;
    assert_eq!(watch(testnet, 16, Signal::SIGTERM).await, expected(&["2", "3"]));
    write("4").await;
    let limited =
        format!("state watch heard/ --limit 1 --positions {}", text(&testnet.path("positions.json")));
    let (first, mut rest) = (json(testnet, &limited).await, expected(&["4"]));
    rest.retain(|(key, _)| first["key"] != *key);
    assert_eq!(watch(testnet, 7, Signal::SIGINT).await, rest);
    let other = format!("state watch other/ --positions {}", text(&testnet.path("positions.json")));
    assert!(refusal(testnet, &other).await.contains("another prefix"));
}

async fn a_load_reports_no_cross_shard_share_if_one_shard_owns_every_slot(testnet: &mut Testnet) {
    let report = json(testnet, "testnet load --for 1s --tps 50 --cross-shard 20").await;
    let shares =
        ["cross_shard_percent", "requested_cross_shard_percent", "applied_across"].map(|it| &report[it]);
    assert_eq!(shares, [0, 20, 0], "{report}");
    assert_eq!(report["engines"].as_array().unwrap().len(), 1);
}
