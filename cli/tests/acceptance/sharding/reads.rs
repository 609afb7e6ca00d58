//! Strict reads by a poll, their fallback, and consistent scans, on real processes.

use crate::harness::network::{DEADLINE, Testnet, in_groups_apart, in_three_groups, tell_story, text_of};
use crate::harness::slots::Slot;
use crate::harness::wait::{require_eq, satisfying, until};
use crate::moves::key_in;
use crate::sharding::some_groups::keys;
use futures::future::join_all;
use serde_json::Value;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_rpc::server::ScanRange;
use witan_rpc::{At, Order, RpcError, ScanPage, Since, StateNews, TransactionState, ValueView, Wait};
use witan_testnet::local::Spec;
use witan_types::{EngineKind, GroupId, Key, Op, Transaction};

const COUNTERS: usize = 12;
const LIFETIME: Duration = Duration::from_secs(8);

async fn json(testnet: &Testnet, line: &str) -> Value {
    testnet.run(&line.split(' ').chain(["--json"]).collect::<Vec<_>>()).await.json()
}

/// The sum of the samples of a node's metrics that start with `name`.
async fn metric(testnet: &Testnet, node: &str, name: &str) -> usize {
    let address = testnet.network.node(node).unwrap().metrics.trim_end_matches("/metrics");
    let page = crate::harness::http::get(address, "/metrics").await.body;
    let samples = page.as_str().unwrap().lines().filter(|line| line.starts_with(name));
    samples.map(|line| line.rsplit(' ').next().unwrap().parse::<usize>().unwrap()).sum()
}

/// The numbers of blocks and of transactions in these shards.
async fn ledger_size(testnet: &Testnet, node: &str, shards: u32) -> (usize, usize) {
    let (client, mut blocks, mut transactions) = (testnet.client(node), 0, 0);
    for group in (1..=shards).map(GroupId) {
        let page = client.blocks(group, None, Order::Asc, 100, None).await.unwrap();
        assert_eq!(page.next_cursor, None);
        blocks += page.items.len();
        transactions += page.items.iter().map(|block| block.tx_count).sum::<usize>();
    }
    (blocks, transactions)
}

#[test]
fn strict_reads_across_shards_write_no_block_and_need_a_quorum() {
    in_three_groups(EngineKind::PrimaryBackup, async |testnet: &mut Testnet| {
        let keys = [0..100, 2_000..2_100, 4_000..4_096].map(|slots| key_in(slots, "k"));
        for key in &keys {
            testnet.put("n0", key, key).await;
        }
        testnet.settled().await;
        let (began_ms, before) = (witan_testnet::unix_ms(), ledger_size(testnet, "n0", 3).await);
        let wanted = keys.each_ref().map(|key| key.as_bytes());
        let fallbacks = join_all(testnet.names().iter().map(async |node| {
            for _ in 0..250 {
                let read = testnet.client(node).strict_states(&wanted).await.unwrap();
                let groups: Vec<u32> = read.heights.iter().map(|it| it.group.0).collect();
                assert_eq!((read.at.as_slice(), groups), (&read.heights[..1], vec![1, 2, 3]));
                assert!(read.items.into_iter().map(|it| text_of(it.value).unwrap()).eq(keys.clone()));
            }
            assert_eq!(metric(testnet, node, "witan_strict_reads_total").await, 250);
            metric(testnet, node, "witan_strict_read_fallbacks_total").await
        }))
        .await;
        let after = ledger_size(testnet, "n0", 3).await;
        // Each shard makes an idle block at every full minute. One from just before the start may arrive late.
        let idle =
            3 * usize::try_from(witan_testnet::unix_ms() / 60_000 - (began_ms - 5_000) / 60_000).unwrap();
        assert_eq!((fallbacks, after.1), (vec![0; 4], before.1));
        assert!(after.0 <= before.0 + idle, "{before:?}, then {after:?}");

        json(testnet, "testnet fault isolate n3").await;
        let client = testnet.client("n3");
        let range = ScanRange { start: b"k".to_vec(), end: None };
        let reads = join_all(wanted.iter().map(|key| client.strict_state(key)));
        let (reads, scan) = tokio::join!(reads, client.scan_consistently((&range, Order::Asc), 10, None));
        assert!(reads.iter().all(Result::is_err) && scan.is_err(), "{reads:?} {scan:?}");
        assert_eq!(testnet.text_at("n3", &keys[0]).await.as_ref(), Some(&keys[0]));
    });
}

#[test]
fn reads_of_a_shard_that_is_hosted_elsewhere_share_transactions_within_a_budget() {
    const READS: usize = 64;
    in_groups_apart(EngineKind::Raft, async |testnet: &mut Testnet| {
        let keys = keys(testnet, "k").await;
        let large = "v".repeat(50_000);
        testnet.put("n0", &keys[0], "small").await;
        testnet.put("n0", &keys[1], &large).await;
        let before = ledger_size(testnet, "n0", 1).await.1;
        for read in join_all((0..READS).map(|_| testnet.strict_read("n0", &keys))).await {
            assert_eq!((read.at.len(), read.heights.len()), (1, 0));
            assert!(read.items.into_iter().map(|it| text_of(it.value).unwrap()).eq(["small", &large]));
        }
        let made = ledger_size(testnet, "n0", 1).await.1 - before;
        assert!((1..=READS / 2).contains(&made), "{READS} reads in {made} transactions");
        let not_hosted = "witan_strict_read_fallbacks_total{reason=\"not_hosted\"}";
        assert!(metric(testnet, "n0", not_hosted).await >= READS);
        let scan = testnet.run(&["state", "scan", "--consistent"]).await;
        assert!(scan.code == Some(1) && scan.stderr.contains("add a follower of all groups"), "{scan:?}");

        testnet.network.set_environment("WITAN_RPC__STRICT_READ_BYTES_PER_MINUTE", "1000");
        testnet.network.restart("n0").await.unwrap();
        testnet.ready("n0").await;
        let (client, wanted) = (testnet.client("n0"), keys.each_ref().map(|key| key.as_bytes()));
        let refusal = until("the budget is used up", async || {
            let error = client.strict_states(&wanted).await.err();
            require_eq(error.as_ref().and_then(|it| it.rpc()).map(RpcError::reason), Some("RATE_LIMITED"))?;
            Ok(error.unwrap())
        })
        .await;
        assert!(refusal.to_string().contains("rpc.strict_read_bytes_per_minute"), "{refusal}");
        assert_eq!(text_of(client.strict_state(wanted[0]).await.unwrap().value).unwrap(), "small");
    });
}

/// All pages of a consistent scan of the counters, as one.
async fn scan(testnet: &Testnet, node: &str, order: Order) -> ScanPage {
    let (client, range) =
        (testnet.client(node), ScanRange { start: b"n/".to_vec(), end: Some(b"n0".to_vec()) });
    let mut all = client.scan_consistently((&range, order), 5, None).await.unwrap();
    while let Some(cursor) = all.next_cursor.take() {
        let page = client.scan_consistently((&range, order), 5, Some(cursor)).await.unwrap();
        assert_eq!(page.positions, all.positions);
        all.items.extend(page.items);
        all.next_cursor = page.next_cursor;
    }
    all
}

fn count(value: Option<&ValueView>) -> i128 {
    let Some(ValueView::Counter(count)) = value else { panic!("{value:?} is no counter") };
    *count
}

fn counts(page: &ScanPage) -> BTreeMap<Vec<u8>, i128> {
    page.items.iter().map(|item| (item.key.bytes().to_vec(), count(item.value.as_ref()))).collect()
}

async fn commit(testnet: &Testnet, node: &str, ops: Vec<Op>, wait: Wait) -> bool {
    let expires_at_ms = witan_testnet::unix_ms() + u64::try_from(LIFETIME.as_millis()).unwrap();
    let tx = Transaction { expires_at_ms, ..testnet.unsigned(0, ops) }.sign(&testnet.secret(0));
    let status = testnet.client(node).submit(&tx, wait, DEADLINE).await.unwrap().status;
    status == TransactionState::Committed
}

#[test]
fn scans_add_up_under_transfers_and_a_slot_move_and_a_subscription_continues_them() {
    let slot = Slot::take();
    let spec = Spec {
        shards: 3,
        group_engines: [(GroupId(2), EngineKind::Pbft), (GroupId(3), EngineKind::Raft)].into(),
        permissioned: true,
        max_tx_lifetime: Some(2 * LIFETIME),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet: &mut Testnet| {
        let testnet = &*testnet;
        json(testnet, "chain upgrade").await;
        let names: Vec<String> =
            (0..12).map(|nth| key_in(340 * nth..340 * (nth + 1), &format!("n/{nth}-"))).collect();
        let add = |nth: usize, delta| Op::Add { key: Key::from(names[nth % COUNTERS].as_str()), delta };
        assert!(
            commit(testnet, "n0", (0..COUNTERS).map(|nth| add(nth, 100)).collect(), Wait::Committed).await
        );
        let first = scan(testnet, "n1", Order::Asc).await;

        let (has_moved, scans) = (Cell::new(false), Cell::new(0));
        let is_running = || !has_moved.get() || scans.get() < 50;
        let transfers = join_all((0..3).map(async |client| {
            let mut committed = 0;
            for step in (0..).take_while(|_| is_running()) {
                let ops = vec![add(client + step, -3), add(client + step + 4, 1), add(client + step + 8, 2)];
                committed += usize::from(commit(testnet, &format!("n{client}"), ops, Wait::Committed).await);
            }
            committed
        }));
        let scanning = async {
            for round in (0..).take_while(|_| is_running()) {
                let order = if round % 3 == 0 { Order::Desc } else { Order::Asc };
                let page = scan(testnet, &format!("n{}", round % 4), order).await;
                let is_before = |one: &[u8], other: &[u8]| (one < other) == (order == Order::Asc);
                assert!(page.items.is_sorted_by(|one, other| is_before(one.key.bytes(), other.key.bytes())));
                assert_eq!((page.items.len(), counts(&page).values().sum()), (COUNTERS, 1_200), "{page:?}");
                scans.set(round + 1);
            }
        };
        let moving = async {
            assert_eq!(json(testnet, "shard move --slots 0..1000 --to 2").await["status"], "inForce");
            has_moved.set(true);
        };
        let (committed, (), ()) = tokio::join!(transfers, scanning, moving);
        assert!(committed.iter().all(|count| *count > 0), "{committed:?}");

        let (mut followed, last) = (counts(&first), counts(&scan(testnet, "n2", Order::Asc).await));
        let subscriber = testnet.subscriber("n3").await;
        let mut following = subscriber.state(b"n/", Some(Since::Bookmarks(first.positions))).await.unwrap();
        assert!(
            commit(testnet, "n0", (0..COUNTERS).map(|nth| add(nth, 1 << 40)).collect(), Wait::Applied).await
        );
        let mut ended = 0;
        while ended < COUNTERS {
            let news = tokio::time::timeout(DEADLINE, following.next()).await.unwrap().unwrap();
            let StateNews::Change(change) = news.unwrap();
            match count(change.value.as_ref()) {
                value if value > 1 << 39 => ended += 1,
                value => drop(followed.insert(change.key.bytes().to_vec(), value)),
            }
        }
        assert_eq!(followed, last);

        scans_queue_and_the_command_lists_them(testnet, &last).await;
        a_scan_outlives_a_shard_without_slots(testnet).await;
    });
}

async fn scans_queue_and_the_command_lists_them(testnet: &Testnet, last: &BTreeMap<Vec<u8>, i128>) {
    let range = ScanRange { start: b"n/".to_vec(), end: None };
    let (client, query) = (testnet.client("n0"), (&range, Order::Asc));
    let crowd = join_all((0..64).map(|_| client.scan_consistently(query, 1, None))).await;
    assert!(crowd.iter().all(Result::is_ok), "{crowd:?}");

    let listed = json(testnet, "state scan --prefix n/ --consistent --reverse --limit 3").await;
    let listed_keys = listed["items"].as_array().unwrap().iter().map(|it| it["key"].as_str().unwrap());
    assert!(listed_keys.map(str::as_bytes).eq(last.keys().rev().take(3).map(Vec::as_slice)), "{listed}");
    assert_eq!(listed["positions"].as_array().unwrap().len(), 3);
    assert_eq!(testnet.run(&["state", "--at", "1", "scan", "--consistent"]).await.code, Some(2));
    let misused = client.scan(&range, 5, listed["nextCursor"].as_str().map(Into::into), At::Latest).await;
    assert_eq!(misused.unwrap_err().rpc(), Some(&RpcError::CursorInvalid));
}

async fn a_scan_outlives_a_shard_without_slots(testnet: &Testnet) {
    let range = ScanRange { start: b"n/".to_vec(), end: None };
    let (client, query) = (testnet.client("n0"), (&range, Order::Asc));
    json(testnet, "shard add").await;
    let page = until("n0 scans the added shard too", async || {
        satisfying(client.scan_consistently(query, 5, None).await?, |it| it.positions.len() == 4)
    })
    .await;
    json(testnet, "shard drain 4").await;
    until("n0 has retired it", async || require_eq(testnet.status("n0").await.groups.len(), 4)).await;
    let rest = client.scan_consistently(query, 100, page.next_cursor).await.unwrap();
    assert_eq!((rest.items.len(), rest.positions), (COUNTERS - 5, page.positions));
}
