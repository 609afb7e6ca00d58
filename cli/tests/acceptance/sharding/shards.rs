//! Several groups on the same nodes, each with its own engine and chain, that share the keys.

use crate::harness::command::text;
use crate::harness::network::{DEADLINE, Testnet, put, signal, text_of};
use crate::harness::wait::{at_least, require, until};
use futures::future::{join, join_all};
use nix::sys::signal::Signal;
use serde_json::json;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_rpc::server::ScanRange;
use witan_rpc::{At, Phase, RpcError, TransactionState, ValueView, Wait};
use witan_types::{Account, GroupId, Key, Op, SignedTransaction};

one_engine! {
    in_three_groups: [
        reads_and_writes_span_groups = PrimaryBackup,
        transfers_between_groups_keep_the_total_through_the_death_of_a_node = Pbft,
        a_killed_node_comes_back_in_every_group = Paxos,
    ];
}

async fn reads_and_writes_span_groups(testnet: &mut Testnet) {
    sharing!(testnet:
        every_node_answers_for_the_keys_of_every_group,
        what_spans_groups_is_applied_in_all_of_them,
        what_fails_in_another_group_changes_nothing_in_any,
    );
}

/// How many keys a story writes.
const KEYS: usize = 30;
/// How many transfers commit before a node is killed, and again afterwards.
const TRANSFERS: usize = 60;
/// How long a client waits for one transaction.
const PATIENCE: Duration = Duration::from_secs(60);

/// Writes keys through each node in turn.
async fn write_keys(testnet: &Testnet, value: &str) -> BTreeMap<String, GroupId> {
    let mut homes = BTreeMap::new();
    for number in 0..KEYS {
        let key = format!("key/{number}");
        let status = testnet.put(&format!("n{}", number % 4), &key, value).await;
        homes.insert(key, status.group.unwrap());
    }
    homes
}

/// Waits until all nodes host all four groups, at the same sealed blocks.
async fn agree_in_every_group(testnet: &Testnet) {
    testnet.settled().await;
    for node in testnet.names() {
        assert_eq!(testnet.status(&node).await.groups.len(), 4, "{node}");
    }
}

async fn every_node_answers_for_the_keys_of_every_group(testnet: &mut Testnet) {
    let homes = write_keys(testnet, "one").await;
    agree_in_every_group(testnet).await;
    for node in testnet.names() {
        let client = testnet.client(&node);
        let shards = client.shards().await.unwrap();
        let slots: u32 = shards
            .iter()
            .flat_map(|shard| &shard.slots)
            .map(|range| u32::from(range.last - range.first) + 1)
            .sum();
        assert_eq!((shards.len(), slots), (3, 4096));
        for (key, home) in &homes {
            assert_eq!(client.shard_of(key.as_bytes()).await.unwrap().group, *home, "{key}");
            let value = client.state(key.as_bytes(), At::Latest, false).await.unwrap();
            assert_eq!(value.at.group, *home, "{key} through {node}");
            assert_eq!(text_of(value.value).as_deref(), Some("one"), "{key} through {node}");
        }
        let keys: Vec<&String> = homes.keys().collect();
        let many = client.states(&keys, At::Latest).await.unwrap();
        assert_eq!((many.items.len(), many.at.len()), (KEYS, 3), "one place in each group");
        assert!(many.items.iter().all(|item| item.value.is_some()));
        assert_eq!(scanned(testnet, &node).await, homes, "through {node}");
    }
}

/// All keys of the story that a scan through a node finds, page by page, each with the group of its page.
async fn scanned(testnet: &Testnet, node: &str) -> BTreeMap<String, GroupId> {
    let (client, range) = (testnet.client(node), ScanRange::prefix(b"key/".to_vec()));
    let (mut found, mut cursor) = (BTreeMap::new(), None);
    loop {
        let page = client.scan(&range, 4, cursor, At::Latest).await.unwrap();
        for item in page.items {
            let key = String::from_utf8(item.key.into_bytes()).unwrap();
            assert_eq!(found.insert(key, page.at.group), None, "each key is found once");
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            return found;
        }
    }
}

/// One key of each group.
async fn one_key_each(testnet: &Testnet, prefix: &str) -> BTreeMap<GroupId, String> {
    let client = testnet.client("n1");
    let mut keys = BTreeMap::new();
    for number in 0..KEYS {
        let key = format!("{prefix}/{number}");
        keys.entry(client.shard_of(key.as_bytes()).await.unwrap().group).or_insert(key);
    }
    assert_eq!(keys.len(), 3, "each group has some of the keys: {keys:?}");
    keys
}

async fn what_spans_groups_is_applied_in_all_of_them(testnet: &mut Testnet) {
    let keys = one_key_each(testnet, "spanning").await;
    for node in testnet.names() {
        let client = testnet.client(&node);
        let ops = keys.values().map(|key| put(key, &node)).collect();
        let spanning = testnet.signed(ops);
        let status = client.submit(&spanning, Wait::Applied, PATIENCE).await.unwrap();
        assert_eq!((status.status, status.applied), (TransactionState::Committed, true), "{status:?}");
        let phases: Vec<(GroupId, Phase)> =
            status.phases.iter().map(|phase| (phase.group, phase.phase)).collect();
        let expected = [(1, Phase::Committed), (2, Phase::Applied), (3, Phase::Applied)];
        assert_eq!(phases, expected.map(|(group, phase)| (GroupId(group), phase)));
        assert!(status.phases.iter().all(|phase| phase.height.is_some()), "{status:?}");
        for key in keys.values() {
            assert_eq!(testnet.text_at(&node, key).await.as_deref(), Some(&*node), "{key}");
        }
        assert_eq!(client.submit(&spanning, Wait::Accepted, PATIENCE).await.unwrap().status, status.status);
        for other in testnet.names() {
            until(&format!("{other} has applied it too"), async || {
                let told = testnet.client(&other).transaction(spanning.id()).await?;
                require(told.applied && told.phases == status.phases, &told)
            })
            .await;
            let strict = testnet.strict_read(&other, &keys.values().collect::<Vec<_>>()).await;
            assert_eq!(strict.at.len(), 1, "one moment");
            assert!(strict.items.into_iter().all(|item| text_of(item.value).as_deref() == Some(&*node)));
        }
    }
    testnet.unlocked(3).await;
    let read = testnet.run(&["state", "get", &keys[&GroupId(2)], "--strict"]).await;
    assert_eq!((read.code, read.stdout.as_str()), (Some(0), "n3\n"), "{read:?}");
    let locks = testnet.run(&["shard", "locks", "--group", "2", "--json"]).await.json();
    assert_eq!((&locks["items"], &locks["nextCursor"]), (&json!([]), &json!(null)));
}

async fn what_fails_in_another_group_changes_nothing_in_any(testnet: &mut Testnet) {
    let keys = one_key_each(testnet, "failing").await;
    for key in keys.values() {
        testnet.put("n0", key, "before").await;
    }
    let append = |key: &String| Op::Append { key: Key::from(&**key), item: b"no list".to_vec() };
    let wrong =
        vec![put(&keys[&GroupId(1)], "after"), put(&keys[&GroupId(2)], "after"), append(&keys[&GroupId(3)])];
    let wrong = testnet.signed(wrong);
    let status = testnet.client("n1").submit(&wrong, Wait::Applied, PATIENCE).await.unwrap();
    assert_eq!((status.status, status.applied), (TransactionState::Aborted, true), "{status:?}");
    assert_eq!(status.result.unwrap().reason.as_deref(), Some("WRONG_TYPE"));
    assert_eq!((status.phases[0].group, status.phases[0].phase), (GroupId(1), Phase::Aborted));
    assert!(status.phases[1..].iter().all(|phase| phase.phase == Phase::Released), "{:?}", status.phases);
    testnet.unlocked(3).await;
    for node in testnet.names() {
        let again = testnet.client(&node).submit(&wrong, Wait::Committed, PATIENCE).await.unwrap();
        assert_eq!(
            again.status,
            TransactionState::Aborted,
            "the same bytes, the same status, through {node}"
        );
        // Strictly: it may lag in groups that the transaction does not begin in.
        let names: Vec<&String> = keys.values().collect();
        let read = testnet.strict_read(&node, &names).await;
        let values: Vec<_> = read.items.into_iter().filter_map(|item| text_of(item.value)).collect();
        assert_eq!(values, vec!["before"; names.len()], "through {node}");
    }
    let ops = json!([
        {"op": "put", "key": keys[&GroupId(2)], "value": "1"},
        {"op": "append", "key": keys[&GroupId(1)], "value": "2"},
    ]);
    let file = testnet.path("ops.json");
    std::fs::write(&file, ops.to_string()).unwrap();
    let said = testnet.run(&["tx", "send", "--file", text(&file), "--wait", "applied"]).await;
    assert_eq!(said.code, Some(1), "{said:?}");
    assert!(said.stdout.starts_with("aborted: WRONG_TYPE in block "), "{said:?}");
    assert!(said.stdout.contains("\n  group 1: released in block "), "{said:?}");
}

/// Transfers between all accounts, each client one after another: those committed.
async fn transfers(
    testnet: &Testnet,
    node: &str,
    from: usize,
    committed: &Cell<usize>,
    stop: &Cell<bool>,
) -> Vec<SignedTransaction> {
    let accounts = testnet.network.description().accounts.len();
    let client = testnet.client(node);
    let mut open = Vec::new();
    for step in (1..).take_while(|_| !stop.get()) {
        let to = Account(testnet.secret((from + step) % accounts).public());
        let amount = u128::try_from(step).unwrap();
        let transfer = testnet.unsigned(from, vec![Op::Transfer { to, amount }]).sign(&testnet.secret(from));
        match client.submit(&transfer, Wait::Committed, PATIENCE).await {
            Ok(status) => assert_eq!(status.status, TransactionState::Committed, "{status:?}"),
            Err(_) => {
                open.push(transfer);
                break;
            }
        }
        committed.set(committed.get() + 1);
    }
    open
}

/// The sum of these balances at one moment, as a node answers.
pub(crate) async fn total(testnet: &Testnet, node: &str, keys: &[Vec<u8>]) -> u128 {
    let client = testnet.client(node);
    until(&format!("{node} reads all balances"), async || {
        let read = match client.strict_states(keys).await {
            // The read competes with the transfers for its keys, and may run out of time.
            Err(error) if error.rpc().is_some_and(RpcError::retryable) => return Err(error.into()),
            read => read.unwrap(),
        };
        let balances = read.items.into_iter().map(|item| match item.value {
            Some(ValueView::Balance(balance)) => balance,
            other => panic!("{other:?} is no balance"),
        });
        Ok(balances.sum())
    })
    .await
}

async fn transfers_between_groups_keep_the_total_through_the_death_of_a_node(testnet: &mut Testnet) {
    let issued: u128 = testnet.genesis().balances.iter().map(|issued| issued.balance).sum();
    let keys: Vec<_> = testnet.genesis().balances.iter().map(|it| Key::balance_of(&it.account).0).collect();
    assert_eq!(total(testnet, "n0", &keys).await, issued);
    let (committed, stop) = (Cell::new(0), Cell::new(false));
    let story: &Testnet = testnet;
    let clients =
        (0..8).map(|from| transfers(story, ["n0", "n1", "n2", "n3"][from % 4], from, &committed, &stop));
    let killer = async {
        let pid = story.network.pid("n2").unwrap();
        until("transfers are under way", async || at_least(committed.get(), TRANSFERS)).await;
        signal(pid, Signal::SIGKILL);
        let goal = committed.get() + TRANSFERS;
        let in_between = total(story, "n3", &keys).await;
        until("transfers continue", async || at_least(committed.get(), goal)).await;
        stop.set(true);
        in_between
    };
    let (open, in_between) = join(join_all(clients), killer).await;
    assert_eq!(in_between, issued, "while transfers are under way");
    let open: Vec<SignedTransaction> = open.into_iter().flatten().collect();
    println!("    {} clients of 8 were cut off", open.len());

    testnet.network.start("n2").unwrap();
    testnet.ready("n2").await;
    for cut_off in &open {
        let status = testnet.client("n2").submit(cut_off, Wait::Applied, PATIENCE).await.unwrap();
        assert_eq!(status.status, TransactionState::Committed, "{status:?}");
    }
    for node in testnet.names() {
        assert_eq!(total(testnet, &node, &keys).await, issued, "through {node}");
    }
    testnet.unlocked(3).await;
    agree_in_every_group(testnet).await;
}

async fn a_killed_node_comes_back_in_every_group(testnet: &mut Testnet) {
    write_keys(testnet, "one").await;
    let pid = testnet.network.pid("n2").unwrap();
    signal(pid, Signal::SIGKILL);
    testnet.exited("n2").await;
    for number in 0..KEYS {
        testnet.put(["n0", "n1", "n3"][number % 3], &format!("key/{number}"), "two").await;
    }
    testnet.network.start("n2").unwrap();
    testnet.network.wait_answering(&["n2".to_owned()], DEADLINE).await.unwrap();
    agree_in_every_group(testnet).await;
    for number in 0..KEYS {
        assert_eq!(testnet.text_at("n2", &format!("key/{number}")).await.as_deref(), Some("two"));
    }
}
