//! Access to a permissioned network across removals, key rotations and restores.

use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require_eq, until};
use crate::membership::epochs::{govern, json, refusal};
use witan_testnet::local::Spec;

fn on_permissioned(validators: usize, story: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    tell_story(
        Spec { validators, permissioned: true, port_base: slot.port_base(), ..Spec::default() },
        story,
    );
}

#[test]
fn a_removed_validator_gets_no_data_until_it_is_listed_as_a_follower() {
    on_permissioned(2, async |testnet: &mut Testnet| {
        testnet.network.mark_newcomer("n1").unwrap();
        testnet.network.restart("n1").await.unwrap();
        testnet.ready("n1").await;
        govern(testnet, "chain upgrade").await;
        let rpc = testnet.network.node("n1").unwrap().rpc.clone();
        for operator in [0, 1] {
            json(testnet, &format!("validator remove n0 --force --from {operator} --rpc {rpc}")).await;
        }
        until("commands avoid the removed node", async || {
            require_eq(json(testnet, "status").await["name"].clone(), "n1")
        })
        .await;
        let allow = format!("chain followers allow {}", testnet.network.node("n0").unwrap().node_id);
        testnet.explains(|text| text.contains(&allow) && !text.contains("partitioned")).await;
        json(testnet, "tx put secret later --wait sealed").await;
        assert_eq!(json(testnet, "testnet env").await["WITAN_RPC"], rpc);
        json(testnet, "shard add --timeout 30s").await;
        assert_eq!(testnet.text_at("n0", "secret").await, None);

        for operator in [0, 1] {
            json(testnet, &format!("{allow} --from {operator} --rpc {rpc}")).await;
        }
        testnet.reads("n0", "secret", "later").await;
        for options in ["-n 2 -s 1", "-n 1 -s 1", "-n 1 -s 2"] {
            json(testnet, &format!("testnet up -d {options}")).await;
        }
        assert!(refusal(testnet, "testnet up -d -n 3").await.contains("already exists"));
    });
}

#[test]
fn a_follower_that_missed_a_node_key_rotation_returns_with_the_new_id() {
    on_permissioned(1, async |testnet: &mut Testnet| {
        json(testnet, "testnet add n1").await;
        testnet.network.refresh().unwrap();
        testnet.network.stop("n1").await.unwrap();
        govern(testnet, "validator rotate-key n0 --node-key").await;
        testnet.network.refresh().unwrap();
        testnet.put("n0", "key", "later").await;
        testnet.network.start("n1").unwrap();
        testnet.reads("n1", "key", "later").await;
        testnet.put("n1", "key", "through the follower").await;
    });
}

#[test]
fn validators_restored_from_before_their_node_keys_are_recovered_as_explain_advises() {
    on_permissioned(2, async |testnet: &mut Testnet| {
        let (file, names) = (testnet.path("backup.snapshot"), testnet.names());
        let homes: Vec<_> =
            testnet.network.description().nodes.iter().map(|node| node.home.clone()).collect();
        govern(testnet, "chain upgrade").await;
        run(&["snapshot", "create", "--home", text(&homes[0]), "--out", text(&file), "--json"]).await.json();
        testnet.network.kill_all().await.unwrap();
        for ((name, home), seed) in names.iter().zip(&homes).zip(1..) {
            testnet.network.replace_node_key(name, &witan_types::SecretKey::from_seed([seed; 32])).unwrap();
            testnet.network.mark_newcomer(name).unwrap();
            std::fs::remove_dir_all(home.join("data")).unwrap();
            run(&["snapshot", "restore", text(&file), "--home", text(home), "--json"]).await.json();
        }
        testnet.network.start_all().unwrap();
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        testnet
            .explains(|text| text.contains("chain recover --all") && !text.contains("validator rejoin"))
            .await;
        govern(testnet, "chain recover --all").await;
        testnet.put("n0", "key", "recovered").await;
        testnet.reads("n1", "key", "recovered").await;
    });
}

#[test]
fn a_cancelled_joiner_gets_no_access_and_no_command_upgrades_without_need() {
    on_permissioned(1, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade --to 5").await;
        let before = testnet.client("n0").membership().await.unwrap();
        let key = witan_types::Hash(witan_types::SecretKey::from_seed([9; 32]).public().0);
        let mistyped = format!("validator add v9 --key {key} --node 0x{:0<64}", "02");
        assert!(refusal(testnet, &mistyped).await.contains("is not a node key"));
        json(testnet, &format!("validator add v9 --key {key} --node {key}")).await;
        json(testnet, "tx put lease held --ttl 1m").await;
        govern(testnet, "validator remove v9").await;
        let after = testnet.client("n0").membership().await.unwrap();
        assert_eq!((after.protocol, after.followers), (5, before.followers));
    });
}
