//! Slot moves on real processes.

mod engines;
mod exports;
pub(crate) mod shards;

use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, put, tell_story, text_of};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, require_eq, until};
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;
use witan_ledger::slot_of;
use witan_rpc::{At, MoveState, Position, Since, StateNews, TransactionState, Wait};
use witan_testnet::local::Spec;
use witan_types::{EngineKind, GroupId, Key, Op, SignedTransaction, Transaction};

const ACCOUNTS: usize = 30;
/// The lifetime of transactions, and so the lead time of moves.
const LIFETIME: Duration = Duration::from_secs(8);
/// The lifetime of a transaction whose expiry a move waits for. It outlasts a view change.
const BRIEF: Duration = Duration::from_secs(6);

/// Tells a story of three shards under three engines, with these members.
fn in_shards(members: &[&[u16]], story: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    let spec = Spec {
        validators: 5,
        shards: 3,
        group_engines: [(GroupId(2), EngineKind::Pbft), (GroupId(3), EngineKind::Raft)].into(),
        group_nodes: (1..).map(GroupId).zip(members.iter().map(|nodes| nodes.to_vec())).collect(),
        permissioned: true,
        accounts: ACCOUNTS,
        max_tx_lifetime: Some(2 * LIFETIME),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, story);
}

async fn json(testnet: &Testnet, line: &str) -> Value {
    testnet.run(&line.split(' ').chain(["--json"]).collect::<Vec<_>>()).await.json()
}

async fn govern(testnet: &Testnet, line: &str) {
    assert_eq!(json(testnet, line).await["status"], "inForce", "{line}");
}

fn signed(testnet: &Testnet, lifetime: Duration, ops: Vec<Op>) -> SignedTransaction {
    let expires_at_ms = witan_testnet::unix_ms() + u64::try_from(lifetime.as_millis()).unwrap();
    Transaction { expires_at_ms, ..testnet.unsigned(0, ops) }.sign(&testnet.secret(0))
}

async fn submit(testnet: &Testnet, node: &str, tx: &SignedTransaction) -> witan_rpc::TxStatusView {
    let status = testnet.client(node).submit(tx, Wait::Applied, 2 * LIFETIME).await.unwrap();
    assert_eq!(status.status, TransactionState::Committed, "{status:?}");
    status
}

/// A key in a range of slots.
pub(crate) fn key_in(slots: std::ops::Range<u16>, name: &str) -> String {
    (0..)
        .map(|number| format!("{name}{number}"))
        .find(|key| slots.contains(&slot_of(&key.as_str().into())))
        .unwrap()
}

async fn reaches(testnet: &Testnet, node: &str, id: u32, stage: MoveState) {
    until(&format!("move {id} is {stage:?} on {node}"), async || {
        let moves = testnet.client(node).moves().await?;
        require_eq(moves.items.iter().find(|item| item.id == id).map(|item| item.stage), Some(stage))
    })
    .await;
}

#[test]
fn a_transaction_from_before_a_move_is_found_and_not_repeated_through_any_node() {
    in_shards(&[&[0, 1], &[2, 3], &[4]], async |testnet: &mut Testnet| {
        let key = key_in(0..100, "counter");
        let add = || vec![Op::Add { key: key.as_str().into(), delta: 1 }];
        json(testnet, "chain upgrade").await;
        let early = signed(testnet, BRIEF, add());
        submit(testnet, "n0", &early).await;
        let during = async {
            reaches(testnet, "n0", 1, MoveState::Waiting).await;
            let tx = signed(testnet, 2 * LIFETIME - Duration::from_secs(1), add());
            (submit(testnet, "n4", &tx).await, tx)
        };
        let ((), (first, tx)) = tokio::join!(govern(testnet, "shard move --slots 0..99 --to 2"), during);
        for node in ["n0", "n2", "n4"] {
            let again = submit(testnet, node, &tx).await;
            assert_eq!((again.group, again.height), (Some(GroupId(1)), first.height));
            // It has expired, and a client that heard so would sign it again.
            assert_eq!(submit(testnet, node, &early).await.group, Some(GroupId(1)));
        }
        let later = submit(testnet, "n0", &signed(testnet, LIFETIME, add())).await;
        assert_eq!(later.group, Some(GroupId(2)));
        assert_eq!(json(testnet, &format!("state get {key} --strict")).await["value"], "3");
    });
}

#[test]
fn a_node_that_lacks_the_former_owners_blocks_does_not_report_an_executed_transaction_as_expired() {
    in_shards(&[&[4], &[0, 1, 2, 3], &[0]], async |testnet: &mut Testnet| {
        json(testnet, "chain upgrade").await;
        let write = |value| signed(testnet, BRIEF, vec![put(&key_in(0..100, "k"), value)]);
        let (executed, unsent) = (write("1"), write("2"));
        let first = submit(testnet, "n4", &executed).await;
        govern(testnet, "shard move --slots 0..99 --to 2").await;
        // Only n4 has the blocks of shard 1, so the follower's replica stays at genesis.
        json(testnet, "testnet stop n4").await;
        json(testnet, "testnet add").await;
        testnet.network.refresh().unwrap();
        reaches(testnet, "n5", 1, MoveState::Done).await;
        submit(testnet, "n5", &signed(testnet, LIFETIME, executed.transaction.ops.clone())).await;
        let follower = testnet.client("n5");
        let refusal = async |tx, timeout| match follower.submit(tx, Wait::Committed, timeout).await {
            Err(witan_rpc::ClientError::Rpc(error)) => error.reason(),
            other => panic!("{other:?}"),
        };
        assert_eq!(refusal(&executed, Duration::from_millis(500)).await, "SYNCING");

        json(testnet, "testnet start n4").await;
        assert_eq!(submit(testnet, "n5", &executed).await.height, first.height);
        assert_eq!(refusal(&unsent, LIFETIME).await, "EXPIRED");
    });
}

async fn scan_page(testnet: &Testnet, cursor: &Value) -> (Vec<String>, Value) {
    let params = json!({"prefix": "k", "encoding": "utf8", "limit": 7, "cursor": cursor});
    let page = crate::harness::http::call(&testnet.network.node("n0").unwrap().rpc, "state_scan", params)
        .await
        .body["result"]
        .take();
    let keys = page["items"].as_array().unwrap().iter().map(|item| item["key"].as_str().unwrap().into());
    (keys.collect(), page["nextCursor"].clone())
}

#[test]
fn reads_scans_history_subscriptions_proofs_and_backups_follow_moved_keys() {
    in_shards(&[], async |testnet: &mut Testnet| {
        let keys: BTreeSet<String> = (0..60).map(|number| format!("k{number}")).collect();
        let short = |ops| signed(testnet, BRIEF, ops);
        submit(testnet, "n0", &short(keys.iter().map(|key| put(key, "1")).collect())).await;
        // It moves to a shard with a lower number, which a scan or subscription reads first.
        let key = keys.iter().find(|key| slot_of(&key.as_str().into()) >= 3_000).unwrap();
        submit(testnet, "n0", &short(vec![put(key, "2")])).await;
        let (mut scanned, mut cursor) = scan_page(testnet, &Value::Null).await;
        let is_moving = Cell::new(true);
        let reads = async {
            while is_moving.get() {
                for prove in [false, true] {
                    let read = testnet.client("n0").state(key.as_bytes(), At::Latest, prove).await.unwrap();
                    assert_eq!(text_of(read.value).unwrap(), "2");
                }
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };
        let moves = async {
            govern(testnet, "shard move --slots 2731..4095 --to 1").await;
            is_moving.set(false);
        };
        tokio::join!(reads, moves);
        submit(testnet, "n0", &short(vec![put(key, "3")])).await;

        while !cursor.is_null() {
            let (page, next) = scan_page(testnet, &cursor).await;
            scanned.extend(page);
            cursor = next;
        }
        scanned.sort();
        assert!(scanned.iter().eq(&keys), "{scanned:?}");
        assert_eq!(
            json(testnet, "state scan --prefix k").await["items"].as_array().unwrap().len(),
            keys.len()
        );
        let history = json(testnet, &format!("state history {key}")).await;
        let values: Vec<&Value> =
            history["items"].as_array().unwrap().iter().map(|item| &item["value"]).collect();
        assert_eq!(values, ["3", "2", "1"]);
        assert_eq!(changes(testnet, key).await, ["1", "2", "3"]);
        let stored = testnet.client("n0").slot_load(GroupId(1)).await.unwrap().keys;
        assert!(stored[usize::from(slot_of(&Key::from(key.as_str())))] > 0);

        let (proof, snapshot, genesis) =
            (testnet.path("proof.json"), testnet.path("snapshot"), testnet.network.genesis_path());
        json(testnet, &format!("state get {key} --prove --out {}", text(&proof))).await;
        run(&["verify", text(&proof), "--genesis", text(&genesis), "--json"]).await.json();
        let home = testnet.network.node("n1").unwrap().home.clone();
        run(&["snapshot", "create", "--home", text(&home), "--out", text(&snapshot), "--json"]).await.json();
        testnet.network.stop("n1").await.unwrap();
        run(&["db", "verify", "--home", text(&home), "--json"]).await.json();
        run(&["snapshot", "restore", text(&snapshot), "--home", text(&home), "--json"]).await.json();
        json(testnet, "testnet start n1").await;
        let other = keys.iter().rfind(|key| slot_of(&key.as_str().into()) >= 3_000).unwrap();
        until("the restored node serves", async || {
            require_eq(testnet.text_at("n1", other).await.as_deref(), Some("1"))
        })
        .await;
    });
}

/// The first three values of a key, by a subscription that starts at the beginning of every chain.
async fn changes(testnet: &Testnet, key: &str) -> Vec<String> {
    let start = (1..=3).map(|group| Position { group: GroupId(group), height: 1, index: 0 }).collect();
    let subscriber = testnet.subscriber("n0").await;
    let mut following = subscriber.state(key.as_bytes(), Some(Since::Positions(start))).await.unwrap();
    let mut values = Vec::new();
    while values.len() < 3 {
        let news = tokio::time::timeout(DEADLINE, following.next()).await.unwrap().unwrap();
        let StateNews::Change(change) = news.unwrap();
        if change.key.bytes() == key.as_bytes() {
            values.push(text_of(change.value).unwrap_or_else(|| "deleted".into()));
        }
    }
    values
}

#[test]
fn a_subscription_from_before_a_swap_of_slots_delivers_every_change_in_order() {
    in_shards(&[], async |testnet: &mut Testnet| {
        json(testnet, "chain upgrade").await;
        let keys = [key_in(0..100, "a"), key_in(2_000..2_100, "b")];
        let write = async |value, lifetime| {
            let ops = keys.iter().map(|key| put(key, value)).collect();
            submit(testnet, "n0", &signed(testnet, lifetime, ops)).await;
        };
        write("1", BRIEF).await;
        // Both moves wait for this transaction to expire, so they hand over at the same time.
        write("2", LIFETIME).await;
        testnet.run(&["shard", "move", "--slots", "0..99", "--to", "2", "--timeout", "1ms"]).await;
        govern(testnet, "shard move --slots 2000..2099 --to 1").await;
        reaches(testnet, "n0", 1, MoveState::Done).await;
        write("3", BRIEF).await;
        for key in &keys {
            assert_eq!(changes(testnet, key).await, ["1", "2", "3"]);
        }
    });
}

#[test]
fn a_stuck_move_blocks_neither_its_slots_nor_another_move_and_can_be_cancelled() {
    in_shards(&[&[0, 1, 2, 3], &[0, 1, 2, 3], &[4]], async |testnet: &mut Testnet| {
        json(testnet, "chain upgrade").await;
        testnet.network.kill("n4").await.unwrap();
        let stuck = testnet.run(&["shard", "move", "--slots", "0..99", "--to", "3", "--timeout", "2s"]).await;
        assert!(stuck.code == Some(1) && stuck.stderr.contains("shard 3, does not answer"), "{stuck:?}");
        let refused = testnet.run(&["shard", "move", "--slots", "99..200", "--to", "2"]).await;
        assert!(refused.stderr.contains("slot 99 is in move 1"), "{refused:?}");
        govern(testnet, "shard move --slots 100..200 --to 2").await;
        for (slots, group) in [(0..100, 1), (100..201, 2)] {
            let tx = signed(testnet, LIFETIME, vec![put(&key_in(slots, "k"), "v")]);
            assert_eq!(submit(testnet, "n0", &tx).await.group, Some(GroupId(group)));
        }
        let finding = until("n0 explains the stuck move", async || {
            let findings = testnet.client("n0").explain().await?.findings;
            Ok(findings.iter().find(|it| it.reason == "MOVE_STUCK").ok_or(format!("{findings:?}"))?.clone())
        })
        .await;
        assert!(
            finding.text.starts_with("Move 1 from shard 1") && finding.fix.contains("shard cancel 1"),
            "{finding:?}"
        );
        until("the metrics count the stuck move", async || {
            let address = testnet.network.node("n0").unwrap().metrics.trim_end_matches("/metrics");
            let page = crate::harness::http::get(address, "/metrics").await.body;
            let lines: Vec<_> =
                page.as_str().unwrap().lines().filter(|it| it.starts_with("witan_moves")).collect();
            require(lines.contains(&"witan_moves_active 1") && lines.contains(&"witan_moves_stuck 1"), lines)
        })
        .await;
        assert_eq!(json(testnet, "shard cancel 1").await["status"], "approved");
        json(testnet, "testnet start n4").await;
        reaches(testnet, "n4", 1, MoveState::Cancelled).await;
        assert_eq!(testnet.text_at("n4", &key_in(0..100, "k")).await.unwrap(), "v");
    });
}

#[test]
fn a_skewed_load_is_balanced_and_a_second_run_moves_nothing() {
    in_shards(&[], async |testnet: &mut Testnet| {
        json(testnet, "chain upgrade").await;
        let keys: Vec<String> = (0..120).map(|number| key_in(0..1_000, &format!("k{number}-"))).collect();
        let ops = keys.iter().map(|key| put(key, "v")).collect();
        submit(testnet, "n0", &signed(testnet, BRIEF, ops)).await;
        testnet.agreement(&testnet.names()).await;
        let outcome = json(testnet, "shard rebalance --by load --apply").await;
        assert_eq!((&outcome["status"], &outcome["shards"][0]["before"]), (&json!("inForce"), &json!(240)));
        let again = json(testnet, "shard rebalance --by load").await;
        assert_eq!(again["ranges"], json!([]), "{again}");

        // Balances are keys without load, so an even load does not imply an even number of keys.
        let written: Vec<Key> = keys.iter().map(|key| key.as_str().into()).collect();
        let balances: Vec<Key> =
            testnet.genesis().balances.iter().map(|it| Key::balance_of(&it.account)).collect();
        for (place, shard) in testnet.client("n0").shards().await.unwrap().iter().enumerate() {
            let owns = |key: &&Key| shard.slots.iter().any(|it| (it.first..=it.last).contains(&slot_of(key)));
            let [written, balances] =
                [&written, &balances].map(|keys| keys.iter().filter(owns).count() as u64);
            assert!((36..=42).contains(&written), "{written} keys in {}", shard.group);
            until("the plan counts every key once", async || {
                let plan = json(testnet, "shard rebalance --by keys").await;
                require_eq(plan["shards"][place]["before"].as_u64(), Some(written + balances))?;
                let bytes: u64 = testnet.client("n0").slot_load(shard.group).await?.bytes.iter().sum();
                require((20..80).contains(&(bytes / (written + balances))), format_args!("{bytes} bytes"))
            })
            .await;
        }
    });
}

#[test]
fn a_rebalancer_moves_slots_alone_within_the_approved_limits() {
    in_shards(&[], async |testnet: &mut Testnet| {
        let round = "shard auto run --from 7 --by keys --once";
        let refused = testnet.run(&round.split(' ').collect::<Vec<_>>()).await;
        assert!(refused.code == Some(1) && refused.stderr.contains("may not move slots"), "{refused:?}");
        govern(testnet, "shard auto allow 7 --max-slots 5 --every 1h").await;
        let ops = (0..60).map(|number| put(&key_in(0..1_000, &format!("k{number}-")), "v")).collect();
        submit(testnet, "n0", &signed(testnet, BRIEF, ops)).await;
        testnet.agreement(&testnet.names()).await;
        let ranges: Vec<witan_types::SlotAssignment> =
            serde_json::from_value(json(testnet, round).await["ranges"].take()).unwrap();
        assert_eq!(ranges.iter().map(|it| (it.first..=it.last).len()).sum::<usize>(), 5);
        reaches(testnet, "n0", 1, MoveState::Done).await;
        assert_eq!(json(testnet, round).await["ranges"], json!([]), "the interval has not passed");
        govern(testnet, "shard auto revoke").await;
        assert_eq!(json(testnet, "shard moves").await["rebalancer"], Value::Null);
    });
}
