//! Commands that keep to one node for long must still leave it. `clients/cases` has the failover of single calls.

use crate::harness::command::text;
use crate::harness::network::{Testnet, signal, tell_story};
use crate::harness::slots::Slot;
use crate::membership::epochs::json;
use nix::sys::signal::Signal;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;
use witan_testnet::local::Spec;
use witan_types::{EngineKind, GroupId};

/// Generous, but shorter than the timeout of a request.
const DEADLINE: Duration = Duration::from_secs(60);

/// No node hosts both shards, and keys with the tag b are in shard 1.
#[test]
fn watches_and_imports_leave_a_node_that_is_frozen_or_cut_off() {
    let slot = Slot::take();
    let spec = Spec {
        engine: EngineKind::Raft,
        permissioned: true,
        shards: 2,
        group_nodes: [(GroupId(1), vec![0, 1, 2]), (GroupId(2), vec![3])].into(),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet: &mut Testnet| {
        a_watch_of_single_shards_leaves_a_frozen_node(testnet).await;
        an_import_leaves_a_node_that_is_cut_off(testnet).await;
    });
}

async fn a_watch_of_single_shards_leaves_a_frozen_node(testnet: &Testnet) {
    let mut watch = testnet.command(&["state", "watch", "{b}"]).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    // The watch starts at an unknown block.
    let started = async {
        loop {
            assert_eq!(json(testnet, "tx put {b}first 1").await["group"], 1);
            if timeout(Duration::from_millis(500), lines.next_line()).await.is_ok() {
                break;
            }
        }
    };
    timeout(DEADLINE, started).await.unwrap();
    let frozen = testnet.network.pid("n0").unwrap();
    signal(frozen, Signal::SIGSTOP);
    json(testnet, "tx put {b}second 2").await;
    let seen = async { while !lines.next_line().await.unwrap().unwrap().starts_with("{b}second") {} };
    let seen = timeout(DEADLINE, seen).await;
    signal(frozen, Signal::SIGCONT);
    watch.kill().await.unwrap();
    seen.unwrap();
}

async fn an_import_leaves_a_node_that_is_cut_off(testnet: &Testnet) {
    let file = testnet.path("rows.csv");
    std::fs::write(&file, "key,value\n{b}one,1\n{b}two,2\n").unwrap();
    json(testnet, "testnet fault isolate n0").await;
    assert_eq!(json(testnet, &format!("import {}", text(&file))).await["loaded"], 2);
}
