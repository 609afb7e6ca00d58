//! Changes of validators and engines on real processes, under load.

use crate::harness::command::{run, text};
use crate::harness::load::Paced;
use crate::harness::network::{
    DEADLINE, Testnet, from_nothing, in_two_groups, on_four_validators, put, tell_story,
};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, require_eq, satisfying, until};
use serde_json::Value;
use std::cell::Cell;
use std::time::Duration;
use witan_light::{LightError, Verifier};
use witan_proofs::{OnlineVerifier, ProofError, fetch_checkpoint};
use witan_rpc::{At, ClientError, FaultEffect, Rejection, RpcError, Standing, TransactionState, Wait};
use witan_testnet::local::Spec;
use witan_testnet::workload::{Bank, BankPlan, ListsPlan, run_lists};
use witan_types::{EngineKind, GroupId};

one_engine! {
    on_four_validators: [each_validator_in_turn_loses_its_disk_and_votes_again = Pbft];
}

/// Crash-fault engines restart from other records than Byzantine ones.
mod paxos {
    #[test]
    fn each_validator_in_turn_loses_its_disk_and_votes_again() {
        crate::harness::network::on_four_validators(
            witan_types::EngineKind::Paxos,
            super::each_validator_in_turn_loses_its_disk_and_votes_again,
        );
    }
}

const ACCOUNTS: usize = 40;

pub(crate) async fn json(testnet: &Testnet, line: &str) -> Value {
    testnet.run(&line.split(' ').chain(["--json"]).collect::<Vec<_>>()).await.json()
}

pub(crate) async fn govern(testnet: &Testnet, line: &str) {
    assert_eq!(json(testnet, line).await["status"], "inForce", "{line}");
}

pub(crate) async fn refusal(testnet: &Testnet, line: &str) -> String {
    let said = testnet.run(&line.split(' ').collect::<Vec<_>>()).await;
    assert_eq!(said.code, Some(1), "{said:?}");
    said.stderr
}

/// Saves a command's document, and verifies it from genesis.
pub(crate) async fn verify(testnet: &Testnet, line: &str) -> Value {
    let file = testnet.path("document.json");
    std::fs::write(&file, json(testnet, line).await.to_string()).unwrap();
    run(&["verify", text(&file), "--genesis", text(&testnet.network.genesis_path()), "--json"]).await.json()
}

async fn change_everything(testnet: &Testnet) {
    for engine in ["pbft", "raft", "hotstuff"] {
        json(testnet, "testnet add --validator").await;
        govern(testnet, &format!("chain set-engine --group 1 {engine}")).await;
    }
    assert!(refusal(testnet, "validator remove n0").await.contains("from 2 to 1"));
    govern(testnet, "validator remove n0 --force").await;
    govern(testnet, "validator remove n1").await;
    govern(testnet, "validator remove n2 --force").await;
    json(testnet, "testnet add").await;
    govern(testnet, "validator replace n3 n7").await;
}

#[test]
fn all_validators_and_an_engine_change_under_cross_shard_load() {
    let slot = Slot::take();
    let spec = Spec {
        shards: 4,
        group_engines: (1..=4).map(GroupId).zip(EngineKind::ALL).collect(),
        permissioned: true,
        accounts: ACCOUNTS,
        // Paces the clients, which would otherwise starve eight nodes.
        block_time: Duration::from_millis(200),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet: &mut Testnet| {
        let clients: Vec<_> = testnet.names().iter().map(|name| testnet.client(name)).collect();
        let keys = (1..ACCOUNTS).map(|place| testnet.secret(place)).collect();
        let (bank, is_done) = (Bank::open(clients.clone(), keys).await.unwrap(), Cell::new(false));
        let (window, lifetime) = (Duration::from_secs(4), Duration::from_secs(60));
        let transfers = async {
            while !is_done.get() {
                bank.play(&BankPlan { clients: 4, hot: 4, across: 50, window, lifetime }).await;
            }
        };
        let lists = async {
            let clients: Vec<_> = clients.iter().cloned().map(Paced).collect();
            let (plan, mut across) =
                (ListsPlan { clients: 2, lists: 8, strict_reads: 10, window, lifetime }, 0);
            while !is_done.get() {
                let report = run_lists(&clients, testnet.genesis().chain(), &testnet.secret(0), &plan).await;
                across += report.unwrap_or_else(|violation| panic!("{violation}")).across;
            }
            assert!(across > 0);
        };
        let changes = async {
            change_everything(testnet).await;
            is_done.set(true);
        };
        tokio::join!(transfers, lists, changes);
        testnet.network.refresh().unwrap();
        testnet.settled().await;
        let report = bank.close().await;
        println!("    {} transfers committed, {} across shards", report.committed, report.across);
        assert!(report.across > 0 && !report.snapshots.is_empty(), "{report:?}");
        assert!(report.snapshots.iter().all(|snapshot| snapshot.total == bank.total()), "{report:?}");
        assert_eq!((report.lost, report.unknown, &report.wrong), (0, 0, &vec![]));

        for name in ["n0", "n1", "n2", "n3"] {
            testnet.network.stop(name).await.unwrap();
        }
        let list = json(testnet, "validator list").await;
        assert_eq!(list["groups"][1]["members"], serde_json::json!(["n7", "n4", "n5", "n6"]));
        let id = json(testnet, "tx put last word --wait sealed").await["txId"].as_str().unwrap().to_owned();
        for line in [
            "state get last --prove",
            "state slot last --prove",
            &format!("tx status {id} --prove"),
            "chain block --prove",
            "chain seal",
            "chain light --group 0",
            "chain light --group 2",
            "chain epoch --prove",
        ] {
            assert!(verify(testnet, line).await["epoch"].as_u64().unwrap() > 7, "{line}");
        }
        json(testnet, "testnet check --for 1s").await;
    });
}

/// Verifies a key at the latest sealed block with the library.
async fn verify_online(
    testnet: &Testnet,
    verifier: &mut OnlineVerifier,
    key: &str,
) -> Result<(), ProofError> {
    let node = testnet.client("n0");
    let proof = node.state(key.as_bytes(), At::Sealed, true).await?.proof.unwrap();
    assert!(verifier.verify_state(&node, &proof, key.as_bytes()).await?.entry.is_some());
    let other = verifier.verify_state(&node, &proof, b"other").await;
    assert!(matches!(other, Err(ProofError::AnotherSubject(_))), "{other:?}");
    Ok(())
}

#[test]
fn after_a_drain_and_a_key_rotation_a_new_checkpoint_trusts_only_the_new_key() {
    let slot = Slot::take();
    let spec = Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        let node = testnet.client("n0");
        govern(testnet, "chain upgrade").await;
        govern(testnet, "shard add --engine hotstuff --members n0").await;
        govern(testnet, "shard drain 1").await;
        let replaced =
            json(testnet, "tx put key old --wait sealed").await["txId"].as_str().unwrap().to_owned();
        let old_proof = node.state(b"key", At::Sealed, true).await.unwrap().proof.unwrap();
        govern(testnet, "validator rotate-key n0").await;
        let id =
            json(testnet, "tx put key new --wait sealed").await["txId"].as_str().unwrap().parse().unwrap();

        let files = ["new.json", "old.json", "document.json"].map(|name| testnet.path(name));
        let [new, old, document] = files.each_ref().map(|path| text(path));
        json(testnet, &format!("chain epoch --group 0 --out {new}")).await;
        json(testnet, &format!("chain epoch --group 0 --epoch 2 --out {old}")).await;
        for line in ["chain light --group 1".to_owned(), format!("tx status {replaced} --prove")] {
            verify(testnet, &line).await;
            json(testnet, &format!("verify {document} --checkpoint {old}")).await;
            let why = refusal(testnet, &format!("verify {document} --checkpoint {new}")).await;
            assert!(why.contains("ended before the checkpoint"), "{line}: {why}");
        }
        assert_eq!(json(testnet, "chain epoch --group 1").await["drained"], true);

        let fresh = OnlineVerifier::from_checkpoint(&fetch_checkpoint(&node, None).await.unwrap()).unwrap();
        let refused = fresh.clone().verify_state(&node, &old_proof, b"key").await;
        assert!(matches!(refused, Err(ProofError::Invalid(LightError::RetiredEpoch(..)))), "{refused:?}");
        let slot = node.shard_of(b"key").await.unwrap().slot;
        let contents = node.slot(slot, At::Sealed, true).await.unwrap().proof.unwrap();
        let outcome = node.proved_transaction(id).await.unwrap().proof.unwrap();
        for mut verifier in [fresh, OnlineVerifier::new(Verifier::new(&testnet.genesis()).unwrap())] {
            assert_eq!(verifier.clone().verify_slot(&node, &contents, slot).await.unwrap().entries.len(), 1);
            assert_eq!(verifier.clone().verify_outcome(&node, &outcome, id).await.unwrap().receipt.id, id);
            verify_online(testnet, &mut verifier, "key").await.unwrap();
        }
    });
}

async fn each_validator_in_turn_loses_its_disk_and_votes_again(testnet: &mut Testnet) {
    let names = testnet.names();
    for (index, name) in names.iter().enumerate() {
        let home = testnet.network.node(name).unwrap().home.clone();
        testnet.put(name, "before", name).await;
        testnet.network.kill(name).await.unwrap();
        std::fs::remove_dir_all(home.join("data")).unwrap();
        let rejoin = async || run(&["validator", "rejoin", "--home", text(&home), "--json"]).await.json();
        // The last one asks while it is stopped.
        if index == 3 {
            assert_eq!(rejoin().await["voting"], false);
        }
        testnet.network.start(name).unwrap();
        testnet.network.wait_answering(std::slice::from_ref(name), DEADLINE).await.unwrap();
        if index == 3 {
            until("the request is served", async || {
                require(!home.join("data/REJOIN").exists(), "data/REJOIN still exists")
            })
            .await;
        } else {
            testnet.explains(|text| text.contains("validator rejoin")).await;
            assert_eq!(rejoin().await["voting"], true);
        }
        // With another one down, every quorum needs the restored validator.
        let other = &names[(index + 1) % names.len()];
        testnet.network.stop(other).await.unwrap();
        testnet.put(name, "after", name).await;
        testnet.network.start(other).unwrap();
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        testnet.agreement(&names).await;
    }
    testnet.same_chain(&names).await;
}

async fn lose_quorum(testnet: &mut Testnet, group: GroupId, dead: &[&str]) {
    for name in dead {
        testnet.network.kill(name).await.unwrap();
    }
    for name in testnet.names().iter().filter(|name| testnet.network.is_running(name)) {
        until("the quorum is lost", async || {
            let hosted = testnet.client(name).membership().await?.groups.remove(group.0 as usize).hosted;
            require(hosted.as_ref().is_none_or(|it| !it.has_quorum), (name, &hosted))
        })
        .await;
    }
}

#[test]
fn a_recovered_shard_keeps_its_data_and_releases_its_locks() {
    in_two_groups(EngineKind::HotStuff, &[2, 3], async |testnet: &mut Testnet| {
        let client = testnet.client("n0");
        let mut keys = [None, None];
        for key in (0..100).map(|number| format!("key{number}")) {
            let group = client.shard_of(key.as_bytes()).await.unwrap().group;
            keys[group.0 as usize - 1] = Some(key);
        }
        let [first, second] = keys.map(Option::unwrap);
        govern(testnet, "chain upgrade").await;
        assert!(refusal(testnet, "chain recover --group 2").await.contains("reaches a quorum"));
        // Group 1 prepares, and its coordinator never hears of it.
        json(testnet, "testnet fault two-phase --from 1 --to 2").await;
        let pending = testnet.signed(vec![put(&second, "both"), put(&first, "both")]);
        testnet.client("n2").submit(&pending, Wait::Accepted, DEADLINE).await.unwrap();
        let locks = async || client.locks(GroupId(1), 10, None).await.unwrap().items.len();
        until("group 1 holds a lock", async || require_eq(locks().await, 1)).await;
        lose_quorum(testnet, GroupId(2), &["n3"]).await;
        for name in ["n0", "n1", "n2"] {
            testnet.client(name).clear_faults(None).await.unwrap();
        }

        govern(testnet, "chain recover --group 2").await;
        until("the lock is released", async || require_eq(locks().await, 0)).await;
        let read = testnet.strict_read("n0", &[&first, &second]).await;
        assert_eq!(read.items[0].value, read.items[1].value, "both writes or neither");
        json(testnet, &format!("tx put {second} again --wait sealed")).await;
        let epoch = client.epoch(GroupId(2), None, false).await.unwrap().epoch;
        assert_eq!(verify(testnet, &format!("state get {second} --prove")).await["epoch"], epoch.0);
    });
}

#[test]
fn a_node_reads_a_remote_shard_after_a_recovery_has_shortened_its_chain() {
    let slot = Slot::take();
    let spec = Spec {
        engine: EngineKind::Raft,
        validators: 5,
        shards: 2,
        group_nodes: [(GroupId(1), vec![0, 1, 2]), (GroupId(2), vec![0, 3, 4])].into(),
        permissioned: true,
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet: &mut Testnet| {
        let mut key = "key".to_owned();
        while testnet.client("n0").shard_of(key.as_bytes()).await.unwrap().group != GroupId(1) {
            key.push('x');
        }
        govern(testnet, "chain upgrade").await;
        json(testnet, &format!("tx put {key} kept --wait sealed --rpc {}", testnet.client("n0").url())).await;
        testnet.network.stop("n0").await.unwrap();
        // More blocks than the idle shard adds before the deadline.
        for number in 0..30 {
            testnet.put("n1", &key, &format!("lost{number}")).await;
        }
        testnet.reads("n3", &key, "lost29").await;
        lose_quorum(testnet, GroupId(1), &["n1", "n2"]).await;
        testnet.network.start("n0").unwrap();
        for name in ["n0", "n3", "n4"] {
            until("the root group has a quorum, and shard 1 has none", async || {
                let groups = testnet.client(name).membership().await?.groups;
                let quorums = groups[..2].iter().map(|it| it.hosted.as_ref().is_some_and(|it| it.has_quorum));
                require_eq(quorums.collect::<Vec<_>>(), [true, false])
            })
            .await;
        }
        govern(testnet, "chain recover --group 1").await;
        testnet.reads("n3", &key, "kept").await;
        // A former member drops the sealed blocks that the recovery discarded.
        testnet.network.start("n1").unwrap();
        testnet.reads("n1", &key, "kept").await;
    });
}

#[test]
fn operators_recover_the_root_group_with_a_certificate() {
    on_four_validators(EngineKind::Pbft, async |testnet: &mut Testnet| {
        json(testnet, "tx put kept yes --wait sealed").await;
        testnet.settled().await;
        lose_quorum(testnet, GroupId::ROOT, &["n2", "n3"]).await;
        let recover =
            format!("chain recover --group 0 --certificate {}", text(&testnet.path("recovery.json")));
        assert!(refusal(testnet, &format!("{recover} --from 5")).await.contains("may not approve"));
        for (operator, status) in [(0, "pending"), (0, "pending"), (2, "inForce")] {
            assert_eq!(json(testnet, &format!("{recover} --from {operator}")).await["status"], status);
        }
        govern(testnet, "chain recover --group 1").await;
        json(testnet, "testnet add --validator").await;
        testnet.network.refresh().unwrap();
        testnet.reads("n4", "kept", "yes").await;

        let [proof, checkpoint] = ["proof.json", "checkpoint.json"].map(|name| testnet.path(name));
        std::fs::write(&checkpoint, json(testnet, "chain epoch --group 0 --epoch 2").await.to_string())
            .unwrap();
        json(testnet, &format!("state get kept --prove --out {}", text(&proof))).await;
        assert!(refusal(testnet, &format!("verify {}", text(&proof))).await.contains("--checkpoint"));
        run(&["verify", text(&proof), "--checkpoint", text(&checkpoint), "--json"]).await.json();

        let mut from_genesis = OnlineVerifier::new(Verifier::new(&testnet.genesis()).unwrap());
        let refused = verify_online(testnet, &mut from_genesis, "kept").await;
        assert!(matches!(refused, Err(ProofError::RootRecovered(_))), "{refused:?}");
        let fresh = fetch_checkpoint(&testnet.client("n0"), None).await.unwrap();
        until("n0 has sealed a block in the shard's latest epoch", async || {
            let node = testnet.client("n0");
            let sealed = node.light_block(GroupId(1), At::Sealed).await?.epoch;
            require_eq(sealed, node.epoch(GroupId(1), None, false).await?.epoch)
        })
        .await;
        verify_online(testnet, &mut OnlineVerifier::from_checkpoint(&fresh).unwrap(), "kept").await.unwrap();
    });
}

#[test]
fn a_removal_cites_evidence_that_verifies_offline() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        json(testnet, "testnet fault byzantine n3 false-shares").await;
        json(testnet, "testnet fault byzantine n3 equivocate").await;
        let witness = until("a node has evidence", async || {
            testnet.put("n0", "load", "1").await;
            for name in ["n0", "n1", "n2"] {
                if !testnet.client(name).evidence(1, None).await.unwrap().items.is_empty() {
                    return Ok(testnet.client(name).url().to_owned());
                }
            }
            Err(format!("no evidence at height {}", testnet.height("n0").await).into())
        })
        .await;
        json(testnet, "testnet fault heal").await;
        let proved = verify(testnet, &format!("chain evidence --rpc {witness}")).await;
        assert!(proved["statement"].as_str().unwrap().starts_with("validator n3 "), "{proved}");
        let (file, forged) = (testnet.path("document.json"), testnet.path("forged.json"));
        let mut document: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        document["items"][0]["second"] = document["items"][0]["first"].clone();
        std::fs::write(&forged, document.to_string()).unwrap();
        let remove = |name, file| format!("validator remove {name} --force --evidence {}", text(file));
        assert!(refusal(testnet, &remove("n3", &forged)).await.contains("do not conflict"));
        assert!(refusal(testnet, &remove("n2", &file)).await.contains("no evidence against"));
        govern(testnet, &remove("n3", &file)).await;
        until("n3 is a follower", async || {
            let root = testnet.client("n3").membership().await?.groups.remove(0);
            require_eq(root.hosted.map(|it| it.standing), Some(Standing::Follower))
        })
        .await;
    });
}

#[test]
fn a_plan_without_a_live_quorum_is_refused() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        testnet.network.stop("n3").await.unwrap();
        until("n3 is missed", async || {
            satisfying(json(testnet, "validator list").await["validators"][3].take(), |it| {
                it["votes"] == false
            })
        })
        .await;
        let said = refusal(testnet, "chain set-members --group 1 n2,n3 --force").await;
        assert!(said.contains("would need 2 voting members and have 1; not voting: n3"), "{said}");
        assert!(refusal(testnet, "chain set-engine raft").await.contains("requires a permissioned network"));
        assert!(refusal(testnet, "chain set-engine pbft --from 0").await.contains("chain upgrade"));
        assert_eq!(json(testnet, "chain set-engine pbft --dry-run").await["status"], "planned");
        assert_eq!(json(testnet, "validator list").await["version"], 1);
    });
}

#[test]
fn restricted_signers_and_quotas_hold_on_every_shard() {
    in_two_groups(EngineKind::Pbft, &[1, 2, 3], async |testnet: &mut Testnet| {
        let submit = async |account: usize, key: &str| {
            let signed = testnet.unsigned(account, vec![put(key, "1")]).sign(&testnet.secret(account));
            match testnet.client("n0").submit(&signed, Wait::Committed, DEADLINE).await {
                Ok(status) => Ok(status.status == TransactionState::Committed),
                Err(ClientError::Rpc(RpcError::Rejected { reason, .. })) => Err(reason),
                Err(error) => panic!("{error}"),
            }
        };
        for line in ["allow 3 4", "quota 4 2", "restrict"] {
            govern(testnet, &format!("chain signers {line}")).await;
        }
        for key in ["a", "b", "c", "d", "e", "f"] {
            assert_eq!(
                (submit(3, key).await, submit(5, key).await),
                (Ok(true), Err(Rejection::NotPermitted))
            );
        }
        // Five transactions span at most two minutes of block time.
        let mut results = Vec::new();
        for _ in 0..5 {
            results.push(submit(4, "a").await);
        }
        assert_eq!(results[..2], [Ok(true), Ok(true)]);
        assert!(results.contains(&Err(Rejection::QuotaExceeded)), "{results:?}");
        json(testnet, "state get a --strict").await;
        govern(testnet, "chain signers revoke 3").await;
        assert_eq!(submit(3, "a").await, Err(Rejection::NotPermitted));
        govern(testnet, "chain signers open").await;
        assert_eq!(submit(5, "a").await, Ok(true));
    });
}

/// `fixtures/README.md` lists what the stored network went through.
#[test]
fn stored_homes_of_protocol_2_open_and_replay_from_genesis() {
    from_nothing(EngineKind::HotStuff, async |_| {
        let slot = Slot::take();
        let mut testnet = Testnet::unpack("protocol-2");
        let proof = testnet.network.folder().join("proof.json");
        assert_eq!(json(&testnet, &format!("verify {}", text(&proof))).await["verified"], true);
        json(&testnet, &format!("testnet up --detach --port-base {}", slot.port_base())).await;
        json(&testnet, "testnet add --sync blocks").await;
        json(&testnet, "testnet add --sync snapshot").await;
        testnet.network.refresh().unwrap();
        json(&testnet, "tx put after reopening --wait sealed").await;
        testnet.agreement(&testnet.names()).await;
        for name in testnet.names() {
            for key in ["first", "second", "third"] {
                testnet.reads(&name, key, "kept").await;
            }
        }
        assert!(refusal(&testnet, "tx put a b --from 5").await.contains("only listed signers"));
    });
}

#[test]
fn a_recovery_drops_unsealed_blocks_and_says_so() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        json(testnet, "tx put key sealed --wait sealed").await;
        testnet.agreement(&testnet.names()).await;
        for name in testnet.names() {
            testnet.client(&name).set_fault(FaultEffect::Shares, None).await.unwrap();
        }
        let dropped = testnet.signed(vec![put("key", "unsealed"), put("other", "unsealed")]);
        testnet.client("n0").submit(&dropped, Wait::Committed, DEADLINE).await.unwrap();
        lose_quorum(testnet, GroupId::ROOT, &["n2", "n3"]).await;
        for name in ["n0", "n1"] {
            testnet.client(name).clear_faults(None).await.unwrap();
        }
        govern(testnet, "chain recover --group 0").await;
        let report = json(testnet, "chain recover --group 1").await;
        assert!(report["plan"]["notes"][1].as_str().unwrap().contains("know of 1 committed"), "{report}");
        for name in ["n0", "n1"] {
            assert_eq!(testnet.text_at(name, "key").await.as_deref(), Some("sealed"));
            assert_eq!(testnet.text_at(name, "other").await, None);
            let home = testnet.network.node(name).unwrap().home.clone();
            testnet.network.kill(name).await.unwrap();
            run(&["db", "verify", "--home", text(&home), "--json"]).await.json();
            testnet.network.start(name).unwrap();
            testnet.network.wait_answering(&[name.to_owned()], DEADLINE).await.unwrap();
        }
        let again = testnet.client("n0").submit(&dropped, Wait::Sealed, DEADLINE).await.unwrap();
        assert_eq!(again.status, TransactionState::Committed);
        assert_eq!(testnet.text_at("n0", "key").await.as_deref(), Some("unsealed"));
    });
}

#[test]
fn a_network_that_lost_every_ledger_is_recovered_from_a_snapshot() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        let (file, names) = (testnet.path("backup.snapshot"), testnet.names());
        let homes: Vec<_> =
            testnet.network.description().nodes.iter().map(|node| node.home.clone()).collect();
        govern(testnet, "chain upgrade").await;
        json(testnet, "tx put key saved --wait sealed").await;
        run(&["snapshot", "create", "--home", text(&homes[0]), "--out", text(&file), "--json"]).await.json();
        json(testnet, "tx put key lost --wait sealed").await;
        testnet.network.kill_all().await.unwrap();
        for home in &homes {
            std::fs::remove_dir_all(home.join("data")).unwrap();
            run(&["snapshot", "restore", text(&file), "--home", text(home), "--json"]).await.json();
        }
        testnet.network.start_all().unwrap();
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        govern(testnet, "chain recover --group 0").await;
        govern(testnet, "chain recover --group 1").await;
        testnet.goes_on("the recovery").await;
        assert_eq!(testnet.text_at("n3", "key").await.as_deref(), Some("saved"));
    });
}

#[test]
fn a_recovery_that_would_drop_an_acknowledged_block_is_refused() {
    in_two_groups(EngineKind::HotStuff, &[2, 3], async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        // Only idle blocks carry an acknowledgement without a message.
        for operator in [0, 1] {
            json(testnet, &format!("tx approve --set idleIntervalMs=1000 --from {operator}")).await;
        }
        let (file, home) = (testnet.path("old.snapshot"), testnet.network.node("n2").unwrap().home.clone());
        run(&["snapshot", "create", "--home", text(&home), "--out", text(&file), "--json"]).await.json();
        // Group 2 only acknowledges this message, and sends none.
        govern(testnet, "chain signers allow 1").await;
        until("the root group has the acknowledgement", async || {
            let root = testnet.client("n0").membership().await?.groups.remove(0);
            let channels = root.hosted.ok_or("the root group is not open")?.channels;
            require(channels.iter().all(|channel| channel.acknowledged == channel.sent), &channels)
        })
        .await;
        testnet.network.stop("n3").await.unwrap();
        testnet.network.stop("n2").await.unwrap();
        assert!(
            refusal(testnet, "chain recover --group 0").await.contains("no responding node hosts group 2")
        );
        run(&["snapshot", "restore", text(&file), "--home", text(&home), "--json"]).await.json();
        json(testnet, "testnet start n2").await;
        assert!(refusal(testnet, "chain recover --group 2").await.contains("group 0 has acted on a block"));
    });
}
