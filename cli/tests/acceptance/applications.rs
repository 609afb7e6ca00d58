//! What protocol version 5 offers applications, on real processes: expiring keys, bounds, permissions and locks.

#[cfg(target_os = "linux")]
mod lock_jobs;
mod locks;

use crate::harness::command::{finish, text};
use crate::harness::network::{
    DEADLINE, Testnet, from_nothing, in_groups_apart, in_three_groups, put, text_of,
};
use crate::harness::slots::Slot;
use crate::harness::wait::{require_eq, until};
use crate::membership::epochs::{govern, json, refusal, verify};
use futures::future::join_all;
use std::collections::BTreeSet;
use witan_ledger::{first_owner, slot_of};
use witan_rpc::server::ScanRange;
use witan_rpc::subscriptions::SubscribeChanges;
use witan_rpc::{At, Order, ScanItem, StateNews, Subscriber, ValueView, Writer};
use witan_types::{Account, EngineKind, Key, Op};

/// The last case upgrades the protocol.
#[test]
fn updates_scans_and_checks_span_shards() {
    in_three_groups(EngineKind::Raft, async |testnet| {
        sharing!(testnet:
            concurrent_updates_lose_no_write,
            a_prefix_is_scanned_in_both_orders_and_deleted_in_batches,
            a_failed_check_is_named_before_and_after_the_upgrade,
        );
    });
}

/// A writer that prefers the node with this index.
async fn writer(testnet: &Testnet, first: usize) -> Writer {
    let mut nodes: Vec<_> = testnet.names().iter().map(|name| testnet.client(name)).collect();
    nodes.rotate_left(first % 4);
    Writer::connect(nodes, testnet.secret(0)).await.unwrap()
}

/// A key with this prefix that a shard owns at genesis.
pub(crate) fn key_in(testnet: &Testnet, shard: u32, prefix: &str) -> String {
    let genesis = testnet.genesis();
    let is_own = |key: &String| first_owner(&genesis, slot_of(&Key::from(key.as_str()))).0 == shard;
    (0..1_000).map(|number| format!("{prefix}{number}")).find(is_own).unwrap()
}

fn add(key: &str, delta: i128, min: Option<i128>) -> Op {
    Op::add_within(key.into(), delta, min, None)
}

async fn counter(testnet: &Testnet, key: &str) -> i128 {
    match testnet.client("n0").strict_state(key.as_bytes()).await.unwrap().value {
        Some(ValueView::Counter(count)) => count,
        other => panic!("{key} holds {other:?}"),
    }
}

/// Runs a transaction command that must have no effect, and returns all that it printed.
async fn failure(testnet: &Testnet, line: &str) -> String {
    let said = testnet.run(&line.split(' ').collect::<Vec<_>>()).await;
    assert_eq!(said.code, Some(1), "{said:?}");
    said.stdout + &said.stderr
}

#[test]
fn sixteen_clients_sell_exactly_one_hundred_items_across_shards() {
    in_three_groups(EngineKind::HotStuff, async |testnet| {
        let (stock, sold) = (key_in(testnet, 2, "stock"), [1, 3].map(|shard| key_in(testnet, shard, "sold")));
        json(testnet, &format!("tx add {stock} 100 --max 100")).await;
        let sell = async |client: usize| {
            let (writer, mut sales) = (writer(testnet, client).await, 0);
            loop {
                match writer
                    .send(vec![], vec![add(&stock, -1, Some(0)), add(&sold[client % 2], 1, None)])
                    .await
                {
                    Ok(_) => sales += 1,
                    Err(error) if error.reason() == Some("OUT_OF_BOUNDS") => return sales,
                    Err(error) => assert!(error.is_conflict(), "{error}"),
                }
            }
        };
        assert_eq!(join_all((0..16).map(sell)).await.iter().sum::<u32>(), 100);
        assert_eq!(counter(testnet, &stock).await, 0);
        assert_eq!(counter(testnet, &sold[0]).await + counter(testnet, &sold[1]).await, 100);
    });
}

async fn concurrent_updates_lose_no_write(testnet: &mut Testnet) {
    let keys = [1, 2].map(|shard| key_in(testnet, shard, "tally"));
    let extend = |items: &[ScanItem]| {
        let longer = |(key, item): (&String, &ScanItem)| {
            put(key, &(text_of(item.value.clone()).unwrap_or_default() + "|"))
        };
        keys.iter().zip(items).map(longer).collect()
    };
    let update = async |client| writer(testnet, client).await.update(&keys, extend).await.unwrap().unwrap();
    join_all((0..6).map(update)).await;
    for item in testnet.strict_read("n0", &keys).await.items {
        assert_eq!(text_of(item.value).unwrap(), "||||||");
    }
    assert!(writer(testnet, 0).await.update(&keys, |_| vec![]).await.unwrap().is_none());
}

async fn a_failed_check_is_named_before_and_after_the_upgrade(testnet: &mut Testnet) {
    let [here, there] = [1, 2].map(|shard| key_in(testnet, shard, "n"));
    let put = format!("tx put {here} v --wait sealed --check {here}=absent --check {there}=");
    let said = failure(testnet, &format!("{put}exists")).await;
    assert!(said.contains(&format!("check that fails now: {there}=exists")), "{said}");
    let remote = format!("{put}atLeast:1 --rpc {}", testnet.network.node("n0").unwrap().rpc);
    for line in [remote, format!("{put}atLeast:1 --dry-run")] {
        let said = failure(testnet, &line).await;
        assert!(said.contains("witan chain upgrade"), "{said}");
    }
    for flag in ["", " --dry-run"] {
        let said = failure(testnet, &format!("{put}atLeast:1{flag}")).await;
        assert!(said.contains(&format!("failed check: {there}=atLeast:1")), "{said}");
    }
    let line = format!("{put}atMost:-1 --json");
    let failed = testnet.run(&line.split(' ').collect::<Vec<_>>()).await.json_after(1);
    assert_eq!(
        (&failed["result"]["reason"], &failed["result"]["failedCheck"]),
        (&"CHECK_FAILED".into(), &1.into())
    );
    let file = testnet.path("outcome.json");
    testnet.run(&["tx", "status", failed["txId"].as_str().unwrap(), "--prove", "--out", text(&file)]).await;
    assert_eq!(json(testnet, &format!("verify {}", text(&file))).await["verified"], true);
    json(testnet, &format!("{put}atMost:0")).await;
}

#[test]
fn a_key_expires_on_an_idle_network_after_a_restart_and_subscribers_are_told() {
    in_three_groups(EngineKind::HotStuff, async |testnet| {
        json(testnet, "tx put worker alive --ttl 1h --wait sealed").await;
        let first = json(testnet, "state get worker").await;
        assert_eq!((first["value"].as_str(), first["expiresAtMs"].is_u64()), (Some("alive"), true));
        assert_eq!(verify(testnet, "state get worker --prove").await["verified"], true);
        json(testnet, "testnet restart n0 n1 n2 n3").await;
        testnet.network.refresh().unwrap();
        testnet.network.wait_ready(DEADLINE).await.unwrap();
        testnet.settled().await;
        let subscriber = Subscriber::connect(&testnet.network.node("n1").unwrap().rpc).await.unwrap();
        let request = SubscribeChanges {
            prefix: "0x77".into(),
            group: None,
            since: None,
            encoding: None,
            previous: Some(true),
        };
        testnet.client("n1").strict_state(b"worker").await.unwrap();
        let mut changes = subscriber.follow(request).await.unwrap();
        let mut next = async || {
            let StateNews::Change(change) =
                tokio::time::timeout(DEADLINE, changes.next()).await.unwrap().unwrap().unwrap();
            change
        };
        json(testnet, "tx renew worker --ttl 1s").await;
        let (renewed, expired) = (next().await, next().await);
        assert_eq!(first["version"], renewed.version.to_string());
        assert_eq!(renewed.previous.unwrap().expires_at_ms, first["expiresAtMs"].as_u64());
        assert_eq!((renewed.expired, expired.expired, expired.value), (None, Some(true), None));
        assert_eq!(text_of(expired.previous.unwrap().value).unwrap(), "alive");
        assert!(failure(testnet, "tx renew worker --ttl 1s").await.contains("KEY_ABSENT"));
    });
}

#[test]
fn a_node_forwards_new_ops_to_a_remote_shard_only_after_the_upgrade() {
    in_groups_apart(EngineKind::Raft, async |testnet| {
        let (key, rpc) = (key_in(testnet, 2, "remote"), testnet.network.node("n0").unwrap().rpc.clone());
        let put = format!("tx put {key} v --ttl 1h --rpc {rpc}");
        // Like members with an older release, stopped ones do not answer.
        json(testnet, "testnet stop n2 n3").await;
        assert!(refusal(testnet, &format!("{put} --wait accepted")).await.contains("protocol version 5"));
        json(testnet, "testnet start n2 n3").await;
        testnet.network.refresh().unwrap();
        testnet.network.wait_ready(DEADLINE).await.unwrap();
        testnet.settled().await;
        testnet.put("n0", &key, "permanent").await;
        govern(testnet, "chain upgrade").await;
        json(testnet, &put).await;
        assert!(
            json(testnet, &format!("state get {key} --strict --rpc {rpc}")).await["expiresAtMs"].is_u64()
        );
        let said = failure(testnet, &format!("{put} --check {key}=exists --check {key}=absent")).await;
        assert!(said.contains(&format!("failed check: {key}=absent")), "{said}");
    });
}

/// Account 3 has a grant on `app/`.
async fn a_wider_grant_is_reported(testnet: &Testnet) {
    for (line, words) in [
        ("grant app/in/ 4", r#"the writers of "app/" can also write"#),
        ("list", r#"(the writers of "app/")"#),
        ("grant a 5 --dry-run", r#"also covers the protected prefix "app/in/""#),
        ("revoke app/in/ 3", r#"keeps its grant on "app/""#),
        ("open app/in/ --dry-run", r#"stays protected by "app/""#),
        ("grant --help", "wider prefix"),
    ] {
        let said =
            testnet.run(&["chain", "acl"].into_iter().chain(line.split(' ')).collect::<Vec<_>>()).await;
        assert!(said.stdout.contains(words) || said.stderr.contains(words), "{line}: {said:?}");
    }
    json(testnet, "tx put app/in/a v --from 3").await;
}

/// The ledger's and the replica's tests cover gossip, a Byzantine leader and a Byzantine coordinator.
#[test]
fn only_granted_accounts_write_under_a_protected_prefix() {
    in_three_groups(EngineKind::HotStuff, async |testnet| {
        govern(testnet, "chain acl grant app/ 3").await;
        assert_eq!(json(testnet, "chain acl list").await["items"][0]["prefix"], "app/");
        for key in [1, 2, 3].map(|shard| key_in(testnet, shard, "app/")) {
            json(testnet, &format!("tx put {key} mine --from 3")).await;
            for op in ["put KEY v", "delete KEY", "add KEY 1", "append KEY v", "renew KEY --ttl 1s"] {
                let said = refusal(testnet, &format!("tx {} --from 4", op.replace("KEY", &key))).await;
                assert!(said.contains("no grant"), "{said}");
            }
            assert_eq!(json(testnet, &format!("state get {key} --strict")).await["value"], "mine");
        }
        let lock =
            testnet.command(&["lock", "app/lock", "--from", "4"]).args(["--", "true"]).spawn().unwrap();
        assert!(finish(lock).await.stderr.contains("no grant"));
        assert!(refusal(testnet, "tx delete-prefix app --from 4").await.contains("no grant"));
        json(testnet, "tx put apple v --from 4").await;
        assert!(refusal(testnet, "chain acl revoke app 3").await.contains("nothing to remove"));
        a_wider_grant_is_reported(testnet).await;
        govern(testnet, "chain acl revoke app/ 3").await;
        assert!(refusal(testnet, "tx put app/a v --from 3").await.contains("no grant"));
        govern(testnet, "chain acl open app/").await;
        json(testnet, "tx put app/a v --from 4").await;
    });
}

/// The keys under `c/` on n0, by shard, read in pages of seven.
async fn scan(testnet: &Testnet, order: Order) -> Vec<Vec<Vec<u8>>> {
    let (client, range) = (testnet.client("n0"), ScanRange::prefix(b"c/".to_vec()));
    let (mut shards, mut cursor, genesis) = (vec![Vec::new(); 4], None, testnet.genesis());
    loop {
        let page = client.scan_in_order((&range, order), 7, cursor, At::Latest).await.unwrap();
        for key in page.items.iter().map(|item| Key(item.key.to_vec())) {
            shards[first_owner(&genesis, slot_of(&key)).0 as usize].push(key.0);
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            return shards;
        }
    }
}

async fn a_prefix_is_scanned_in_both_orders_and_deleted_in_batches(testnet: &mut Testnet) {
    let writer = writer(testnet, 0).await;
    for batch in 0..5 {
        writer
            .send(vec![], (0..100).map(|number| put(&format!("c/{batch}-{number}"), "v")).collect())
            .await
            .unwrap();
    }
    let own = format!("@{}/", Account(testnet.secret(0).public()));
    for key in ["c", "c0", &format!("{own}note")] {
        testnet.put("n0", key, "kept").await;
    }

    let mut expected = until("n0 has all keys", async || {
        let shards = scan(testnet, Order::Asc).await;
        require_eq(BTreeSet::from_iter(shards.concat()).len(), 500)?;
        Ok(shards)
    })
    .await;
    expected.iter_mut().for_each(|keys| keys.reverse());
    assert_eq!(scan(testnet, Order::Desc).await, expected);
    assert!(refusal(testnet, "tx delete-prefix c/ --check c=absent").await.contains("after 0 keys"));
    assert_eq!(json(testnet, "tx delete-prefix c/ --dry-run").await["found"], 500);
    assert_eq!(json(testnet, "tx delete-prefix c/").await["deleted"], 500);
    assert_eq!(json(testnet, "tx delete-prefix c").await["deleted"], 2);
    assert_eq!(json(testnet, &format!("tx delete-prefix {own}")).await["deleted"], 1, "the balance stays");
}

/// `fixtures/README.md` lists what the stored network went through.
#[test]
fn stored_homes_of_protocol_5_open_expire_their_keys_and_replay_from_genesis() {
    from_nothing(EngineKind::HotStuff, async |_| {
        let slot = Slot::take();
        let mut testnet = Testnet::unpack("protocol-5");
        let proof = testnet.network.folder().join("proof.json");
        assert_eq!(json(&testnet, &format!("verify {}", text(&proof))).await["verified"], true);
        json(&testnet, &format!("testnet up --detach --port-base {}", slot.port_base())).await;
        crate::moves::shards::old_and_new_nodes_have_the_stored_keys(&mut testnet).await;
        json(&testnet, "tx put lease mine --check lease=absent --check stock=atLeast:2").await;
        assert!(refusal(&testnet, "tx put app/a v").await.contains("no grant"));
    });
}

/// `fixtures/README.md` lists what the stored network went through.
#[test]
fn stored_homes_of_protocol_6_keep_their_generation_and_replay_from_genesis() {
    from_nothing(EngineKind::HotStuff, async |_| {
        let slot = Slot::take();
        let mut testnet = Testnet::unpack("protocol-6");
        json(&testnet, &format!("testnet up --detach --port-base {}", slot.port_base())).await;
        crate::moves::shards::old_and_new_nodes_have_the_stored_keys(&mut testnet).await;
        let version = async || -> u128 {
            json(&testnet, "state get second --strict").await["version"].as_str().unwrap().parse().unwrap()
        };
        let stored = version().await;
        json(&testnet, "tx put second again").await;
        assert!(stored >> 96 > 0 && version().await > stored);
    });
}
