//! Reads at a node that becomes a member of a shard over a slow link, or returns after an outage.

use crate::harness::network::{DEADLINE, Testnet, runtime, text_of};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, until};
use crate::membership::epochs::{govern, json};
use std::cell::Cell;
use std::time::{Duration, Instant};
use witan_rpc::RpcError;
use witan_rpc::parameter::{At, TransactionDetail};
use witan_types::GroupId;

#[test]
fn a_joining_node_reports_no_existing_key_as_absent() {
    runtime().block_on(join(false));
}

#[test]
fn a_rejoining_node_serves_no_value_from_its_old_ledger() {
    runtime().block_on(join(true));
}

#[test]
fn a_restarted_node_waits_for_its_peers_before_it_proves_a_value_as_the_latest() {
    runtime().block_on(async {
        let slot = Slot::take();
        let (mut testnet, _) =
            Testnet::up(&slot, &["-n", "5", "-s", "2", "--group-nodes", "1=n0+n1+n2+n3"]).await;
        let (key, names) = (key_in_first_shard(&testnet).await, testnet.names());
        let put_old = format!("tx put {key} old --wait sealed --rpc {}", testnet.client("n3").url());
        let old = At::Height(json(&testnet, &put_old).await["height"].as_u64().unwrap());
        json(&testnet, "testnet stop n3").await;
        json(&testnet, &format!("tx put {key} new --wait sealed")).await;
        testnet.network.kill_all().await.unwrap();
        let started = Instant::now();
        for name in &names[3..] {
            testnet.network.start(name).unwrap();
        }
        testnet.network.wait_answering(&names[3..], DEADLINE).await.unwrap();

        let (member, outsider, key) = (testnet.client("n3"), testnet.client("n4"), key.as_bytes());
        let hash_slot = witan_ledger::slot_of(&witan_types::Key(key.to_vec()));
        // No member comes, so each read gets its answer only after the whole wait.
        let waits = tokio::join!(
            async { member.state(key, At::Latest, true).await.map(|_| started.elapsed()).unwrap() },
            async { member.slot(hash_slot, At::Sealed, true).await.map(|_| started.elapsed()).unwrap() },
            async {
                until("n4 reaches n3", async || Ok(outsider.state(key, old, true).await?)).await;
                outsider.state(key, At::Latest, true).await.map(|_| started.elapsed()).unwrap()
            },
        );
        assert!(<[_; 3]>::from(waits).iter().all(|wait| *wait >= Duration::from_secs(5)), "{waits:?}");

        for name in &names[..3] {
            testnet.network.start(name).unwrap();
        }
        until("n3 proves the new value", async || {
            let value = text_of(member.state(key, At::Latest, true).await?.value);
            require(value.as_deref() == Some("new"), &value)
        })
        .await;
        testnet.network.down().await.unwrap();
    });
}

async fn key_in_first_shard(testnet: &Testnet) -> String {
    for key in (0..60).map(|number| format!("{{t{number}}}")) {
        if json(testnet, &format!("shard for-key {key}")).await["group"] == 1 {
            return key;
        }
    }
    panic!("shard 1 has none of the keys")
}

async fn join(was_member: bool) {
    let slot = Slot::take();
    let layout = if was_member { "1=n0+n1+n2+n3,2=n3" } else { "1=n0+n1+n2,2=n3" };
    let options = ["-n", "4", "-s", "2", "--group-nodes", layout, "--protocol", "latest"];
    let (mut testnet, _) = Testnet::up(&slot, &options).await;
    let key = key_in_first_shard(&testnet).await;
    if was_member {
        json(&testnet, &format!("tx put {key} old --wait sealed")).await;
        testnet.reads("n3", &key, "old").await;
        govern(&testnet, "chain set-members --group 1 n0,n1,n2 --force").await;
        json(&testnet, "testnet stop n3").await;
        json(&testnet, "testnet start n3").await;
    }
    for _ in 0..12 {
        testnet.put("n0", &format!("{key}/filler"), &"x".repeat(60_000)).await;
    }
    let written =
        json(&testnet, &format!("tx put {key} new --wait sealed")).await["height"].as_u64().unwrap();
    testnet.reads("n3", &key, "new").await;
    json(&testnet, "testnet fault link --from n0,n1,n2 --to n3 --bandwidth 200").await;

    let (client, has_joined) = (testnet.client("n3"), Cell::new(false));
    let change = async {
        govern(&testnet, "chain set-members --group 1 n0,n1,n2,n3").await;
        has_joined.set(true);
    };
    let reads = until("n3 has joined and is ready", async || {
        for prove in [false, true] {
            match client.state(key.as_bytes(), At::Latest, prove).await {
                Ok(read) => assert_eq!(text_of(read.value).as_deref(), Some("new"), "at {:?}", read.at),
                Err(error) => assert!(error.rpc().is_none_or(RpcError::retryable), "{error}"),
            }
        }
        if let Ok(block) = client.block(GroupId(1), At::Latest, TransactionDetail::None).await {
            assert!(block.height >= written, "a new subscription would start after block {}", block.height);
        }
        if let Ok(block) = client.light_block(GroupId(1), At::Sealed).await {
            assert!(block.height >= written, "block {} is not the latest", block.height);
        }
        let status = client.status().await?;
        require(has_joined.get() && status.ready, &status)
    });
    tokio::join!(change, reads);
    testnet.reads("n3", &key, "new").await;
    testnet.network.down().await.unwrap();
}
