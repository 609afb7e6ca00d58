//! A validator that lost signing records does not vote, whatever else is moved away or restored.

use crate::consensus::crashes::votes_after_start;
use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, on_four_validators, runtime};
use crate::harness::slots::Slot;
use crate::harness::wait::{find, require, until};
use crate::membership::epochs::{govern, json};
use crate::sharding::some_groups::keys;
use std::fs;
use witan_testnet::local::Spec;
use witan_types::{EngineKind, GroupId};

#[test]
fn a_shortened_log_is_still_known_after_the_ledger_is_moved_away() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        let data = testnet.network.node("n3").unwrap().home.join("data");
        let [log, old] = ["consensus", "consensus.old"].map(|name| data.join(name));
        testnet.put("n3", "promised", "0").await;
        testnet.network.stop("n3").await.unwrap();
        let copied = std::process::Command::new("cp").arg("-r").args([&log, &old]).status().unwrap();
        assert!(copied.success());
        votes_after_start(testnet, true).await;
        for value in ["1", "2", "3"] {
            testnet.put("n3", "promised", value).await;
        }
        testnet.network.stop("n3").await.unwrap();

        fs::remove_dir_all(&log).unwrap();
        fs::rename(&old, &log).unwrap();
        fs::remove_file(log.join("ORIGINAL")).unwrap();
        fs::remove_dir_all(data.join("ledger")).unwrap();
        testnet.network.start("n3").unwrap();
        testnet.logs("n3", "consensus records are gone").await;
        observes(testnet).await;
    });
}

#[test]
fn a_key_restored_without_its_markers_does_not_vote() {
    on_four_validators(EngineKind::Pbft, async |testnet: &mut Testnet| {
        // With one of four down, every seal carries the share of n3.
        testnet.network.stop("n2").await.unwrap();
        testnet.put("n3", "signed", "by n3").await;
        testnet.agreement(&["n0", "n1", "n3"].map(String::from)).await;
        testnet.network.start("n2").unwrap();
        testnet.network.wait_answering(&testnet.names(), DEADLINE).await.unwrap();
        testnet.agreement(&testnet.names()).await;
        testnet.network.stop("n3").await.unwrap();

        let home = testnet.network.node("n3").unwrap().home.clone();
        ["data", "signed"].iter().for_each(|folder| fs::remove_dir_all(home.join(folder)).unwrap());
        testnet.network.start("n3").unwrap();
        testnet.logs("n3", "the chain shows that this validator has voted").await;
        observes(testnet).await;
        let marker = home.join("signed/group-1-epoch-1");
        until("the verdict is stored beside the key", async || Ok(marker.metadata()?)).await;
    });
}

#[test]
fn a_shard_that_the_snapshot_lacks_gets_a_generation_although_no_seal_names_its_member() {
    let slot = Slot::take();
    let group_nodes = [(GroupId(1), vec![0]), (GroupId(2), vec![3])].into();
    runtime().block_on(async {
        let spec = Spec { shards: 2, group_nodes, port_base: slot.port_base(), ..Spec::default() };
        let mut testnet = Testnet::make(spec);
        let (file, names) = (testnet.path("backup.snapshot"), testnet.names());
        let homes: Vec<_> = testnet.network.description().nodes.iter().map(|it| it.home.clone()).collect();
        // n3 starts only after the snapshot, so none of its seals has that signature.
        for name in &names[..3] {
            testnet.network.start(name).unwrap();
        }
        testnet.network.wait_answering(&names[..3], DEADLINE).await.unwrap();
        until("n0 has sealed a block of both its groups", async || {
            let groups = testnet.status("n0").await.groups;
            require(groups.iter().filter(|it| it.sealed_height > 0).count() == 2, &groups)
        })
        .await;
        run(&["snapshot", "create", "--home", text(&homes[0]), "--out", text(&file), "--json"]).await.json();
        testnet.network.start("n3").unwrap();
        testnet.network.wait_ready(DEADLINE).await.unwrap();
        let [_, key] = keys(&testnet, "key").await;
        let write = async |testnet: &Testnet| {
            testnet.put("n3", &key, "value").await;
            let read = format!("state get {key} --strict --rpc {}", testnet.client("n3").url());
            json(testnet, &read).await["version"].as_str().unwrap().parse::<u128>().unwrap()
        };
        let lost = write(&testnet).await;

        testnet.network.kill_all().await.unwrap();
        for home in &homes {
            ["data", "signed"].iter().for_each(|folder| fs::remove_dir_all(home.join(folder)).unwrap());
            run(&["snapshot", "restore", text(&file), "--home", text(home), "--json"]).await.json();
        }
        testnet.network.start_all().unwrap();
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        govern(&testnet, "chain recover --all --upgrade").await;
        let new = write(&testnet).await;
        assert!(new >> 96 > lost >> 96, "versions {lost} and {new} are of one generation");
    });
}

/// Checks that n3 follows new blocks without voting.
async fn observes(testnet: &Testnet) {
    testnet.ready("n3").await;
    testnet.put("n3", "followed", "all the same").await;
    testnet.agreement(&testnet.names()).await;
    until("n3 reports that it does not vote", async || {
        find(testnet.client("n3").explain().await?.findings, |it| {
            it.reason == "NOT_VOTING" && it.nodes == ["n3"]
        })
    })
    .await;
}
