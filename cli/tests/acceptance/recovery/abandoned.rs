//! A node that returns with blocks which a recovery has discarded.

use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, on_four_validators, put};
use crate::harness::wait::{require, until};
use crate::membership::epochs::{govern, json, refusal, verify};
use std::path::Path;
use witan_rpc::Wait;
use witan_types::EngineKind;

/// Requires that every kind of plain read answers, with the flag and the warning or with neither.
async fn assert_flagged(testnet: &Testnet, node: &str, is_flagged: bool) {
    let client = testnet.client(node);
    let url = client.url().to_string();
    for read in ["get key", "get absent", "slot key", "scan", "history key", "account 0"] {
        let line = format!("state {read} --json --rpc {url}");
        let said = testnet.run(&line.split(' ').collect::<Vec<_>>()).await;
        assert_eq!(said.stderr.contains("out of touch"), is_flagged, "{read}: {said:?}");
        assert_eq!(said.json()["outOfTouch"].as_bool(), is_flagged.then_some(true), "{read}");
    }
    let rpc = &testnet.network.node(node).unwrap().rpc;
    let many = crate::harness::http::call(rpc, "state_getMany", serde_json::json!({"keys": ["0x61"]})).await;
    assert_eq!(many.body["result"]["outOfTouch"].as_bool(), is_flagged.then_some(true));
}

/// Requires that a node names the recovery as its reason to refuse reads, receipts and writes.
async fn assert_refuses(testnet: &Testnet, node: &str, tx: &serde_json::Value) {
    let (url, receipt) =
        (testnet.client(node).url().to_string(), format!("tx status {}", tx.as_str().unwrap()));
    for line in ["state get key", "state get key --prove", "state get key --strict", &receipt] {
        let said = refusal(testnet, &format!("{line} --rpc {url}")).await;
        assert!(said.contains("discarded"), "{line}: {said}");
    }
    let write = testnet.signed(vec![put("key", "refused")]);
    let error = testnet.client(node).submit(&write, Wait::Accepted, DEADLINE).await.unwrap_err();
    assert!(error.to_string().contains("discarded"), "{error}");
}

/// Rebuilds n0 to n2 from a snapshot, and recovers the network without n3.
async fn recover_without_n3(testnet: &mut Testnet, snapshot: &Path) {
    let names = testnet.names();
    for name in &names[..3] {
        let home = testnet.network.node(name).unwrap().home.clone();
        std::fs::remove_dir_all(home.join("data")).unwrap();
        run(&["snapshot", "restore", text(snapshot), "--home", text(&home), "--json"]).await.json();
        testnet.network.start(name).unwrap();
    }
    testnet.network.wait_answering(&names[..3], DEADLINE).await.unwrap();
    govern(testnet, "chain recover --all").await;
}

#[test]
fn a_removed_validator_that_lost_only_shard_blocks_withholds_them_until_it_is_admitted() {
    on_four_validators(EngineKind::Raft, async |testnet: &mut Testnet| {
        let (file, names) = (testnet.path("backup.snapshot"), testnet.names());
        let home = testnet.network.node("n3").unwrap().home.clone();
        let (url, node) = (testnet.client("n3").url().to_string(), testnet.status("n3").await.node_id);
        // An idle block of the root group must not follow the snapshot.
        for operator in [0, 1] {
            json(testnet, &format!("tx approve --set idleIntervalMs=31536000000 --from {operator}")).await;
        }
        govern(testnet, "chain upgrade").await;
        // Its own snapshot, so that it has no root block that the recovery drops.
        run(&["snapshot", "create", "--home", text(&home), "--out", text(&file), "--json"]).await.json();
        let lost = json(testnet, &format!("tx put key lost --wait sealed --rpc {url}")).await;
        testnet.network.kill_all().await.unwrap();
        recover_without_n3(testnet, &file).await;

        testnet.network.start("n3").unwrap();
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        until("n3 withholds the shard", async || {
            let shard = testnet.client("n3").membership().await.unwrap().groups.remove(1).hosted;
            require(shard.as_ref().is_some_and(|it| it.abandoned), &shard)
        })
        .await;
        assert_refuses(testnet, "n3", &lost["txId"]).await;
        let report = json(testnet, "chain set-engine --group 1 paxos").await;
        assert_eq!(report["abandoned"], serde_json::json!(["n3"]));

        // Alone, it has to remember.
        testnet.network.kill_all().await.unwrap();
        testnet.network.start("n3").unwrap();
        testnet.network.wait_answering(&names[3..], DEADLINE).await.unwrap();
        assert_refuses(testnet, "n3", &lost["txId"]).await;

        names[..3].iter().for_each(|name| testnet.network.start(name).unwrap());
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        until("n0 is ready", async || {
            let status = testnet.status("n0").await;
            require(status.ready, &status)
        })
        .await;
        govern(testnet, &format!("chain followers allow {node}")).await;
        testnet.put("n0", "key", "new").await;
        testnet.reads("n3", "key", "new").await;
    });
}

#[test]
fn a_node_left_out_of_a_restore_refuses_reads_until_it_is_restored_too() {
    // This network is permissioned, and the recovery removes n3 from it.
    on_four_validators(EngineKind::Raft, async |testnet: &mut Testnet| {
        let (file, names) = (testnet.path("backup.snapshot"), testnet.names());
        let homes: Vec<_> =
            testnet.network.description().nodes.iter().map(|node| node.home.clone()).collect();
        let [first, last] = ["n0", "n3"].map(|name| testnet.client(name).url().to_string());
        govern(testnet, "chain upgrade").await;
        json(testnet, &format!("tx put key saved --wait sealed --rpc {first}")).await;
        run(&["snapshot", "create", "--home", text(&homes[0]), "--out", text(&file), "--json"]).await.json();
        govern(testnet, "chain set-engine --group 0 pbft").await;
        let lost = json(testnet, &format!("tx put key lost --wait sealed --rpc {last}")).await;
        testnet.network.kill_all().await.unwrap();

        // Alone, n3 cannot know whether the others have been recovered.
        testnet.network.start("n3").unwrap();
        testnet.network.wait_answering(&names[3..], DEADLINE).await.unwrap();
        assert_flagged(testnet, "n3", true).await;
        assert!(!testnet.status("n3").await.ready);
        verify(testnet, &format!("state get key --prove --rpc {last}")).await;
        testnet.network.kill("n3").await.unwrap();

        recover_without_n3(testnet, &file).await;
        testnet.network.start("n3").unwrap();
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        until("n3 learns of the recovery", async || {
            let status = testnet.status("n3").await;
            require(!status.ready && status.groups.iter().all(|group| group.syncing), &status)
        })
        .await;
        assert_refuses(testnet, "n3", &lost["txId"]).await;

        let report = json(testnet, "chain set-engine --group 1 paxos").await;
        assert_eq!(report["abandoned"], serde_json::json!(["n3"]));

        let node = testnet.status("n3").await.node_id;
        testnet.network.stop("n3").await.unwrap();
        let backup = run(&["snapshot", "create", "--home", text(&homes[3]), "--out", text(&file)]).await;
        assert!(backup.stderr.contains("discarded"), "{}", backup.stderr);
        govern(testnet, &format!("chain followers allow {node}")).await;
        run(&["snapshot", "restore", text(&file), "--home", text(&homes[3]), "--json"]).await.json();
        testnet.network.start("n3").unwrap();
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        testnet.put("n0", "key", "new").await;
        testnet.reads("n3", "key", "new").await;
        assert_flagged(testnet, "n0", false).await;
    });
}

async fn until_flagged(testnet: &Testnet, read: &str, is_flagged: bool) {
    until("the flag follows the quorum", async || {
        let said = testnet.run(&read.split(' ').collect::<Vec<_>>()).await;
        require(said.code == Some(0) && said.stderr.contains("out of touch") == is_flagged, (read, &said))
    })
    .await;
}

#[test]
fn remote_and_retired_shards_are_flagged_and_then_refused_after_a_recovery_without_a_generation() {
    on_four_validators(EngineKind::Raft, async |testnet: &mut Testnet| {
        let (file, names) = (testnet.path("backup.snapshot"), testnet.names());
        let homes: Vec<_> =
            testnet.network.description().nodes.iter().map(|node| node.home.clone()).collect();
        let url = testnet.client("n3").url().to_string();
        let [remote, block] =
            ["state get key", "chain block --group 1"].map(|read| format!("{read} --rpc {url}"));
        let retired = format!("state history key --rpc {}", testnet.client("n0").url());
        govern(testnet, "chain upgrade --to 5").await;
        run(&["snapshot", "create", "--home", text(&homes[0]), "--out", text(&file), "--json"]).await.json();
        // The drain waits for this transaction to expire.
        json(testnet, "tx put key lost --wait sealed --expires 15s").await;
        govern(testnet, "shard add --engine raft --members n0,n1 --force").await;
        govern(testnet, "shard drain 1 --force").await;
        until_flagged(testnet, &remote, false).await;
        until_flagged(testnet, &retired, false).await;
        testnet.network.kill("n1").await.unwrap();
        until_flagged(testnet, &remote, true).await;
        // The only version is in the retired shard, but the new owner may have a later one.
        until_flagged(testnet, &retired, true).await;

        testnet.network.kill_all().await.unwrap();
        for (home, name) in homes.iter().zip(&names).take(3) {
            std::fs::remove_dir_all(home.join("data")).unwrap();
            run(&["snapshot", "restore", text(&file), "--home", text(home), "--json"]).await.json();
            testnet.network.start(name).unwrap();
        }
        testnet.network.wait_answering(&names[..3], DEADLINE).await.unwrap();
        // With `--from`, the command leaves the protocol version alone.
        let line = format!("chain recover --group 0 --certificate {}", text(&testnet.path("recovery.json")));
        json(testnet, &format!("{line} --from 0")).await;
        govern(testnet, &format!("{line} --from 1")).await;
        assert_eq!(testnet.client("n0").membership().await.unwrap().protocol, 5);

        // The second time, n3 is alone and has to remember.
        for _ in 0..2 {
            testnet.network.start("n3").unwrap();
            testnet.network.wait_answering(&names[3..], DEADLINE).await.unwrap();
            until("n3 knows of the recovery", async || {
                let root = testnet.client("n3").membership().await.unwrap().groups.remove(0).hosted;
                require(root.as_ref().is_some_and(|it| it.abandoned), &root)
            })
            .await;
            assert!(!testnet.status("n3").await.ready);
            for read in [&remote, &block] {
                let said = refusal(testnet, read).await;
                assert!(said.contains("discarded"), "{read}: {said}");
            }
            testnet.network.kill_all().await.unwrap();
        }
    });
}
