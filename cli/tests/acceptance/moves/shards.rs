//! Shards that are added and drained on real processes.

use super::{ACCOUNTS, BRIEF, LIFETIME, govern, in_shards, json, key_in, reaches, signed, submit};
use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, from_nothing, put, signal, tell_story, text_of};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, require_eq, until};
use nix::sys::signal::Signal;
use serde_json::Value;
use std::cell::Cell;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use witan_rpc::subscriptions::SubscribeState;
use witan_rpc::{At, ClientError, Following, MoveState, Position, RpcError, ShardState, Since, StateNews};
use witan_testnet::local::Spec;
use witan_testnet::workload::{Bank, BankPlan, ListsPlan, run_lists};
use witan_types::{EngineKind, GroupId, Op};

fn in_one_shard(validators: usize, story: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    let (port_base, max_tx_lifetime) = (slot.port_base(), Some(2 * LIFETIME));
    tell_story(
        Spec {
            validators,
            permissioned: true,
            accounts: ACCOUNTS,
            max_tx_lifetime,
            port_base,
            ..Spec::default()
        },
        story,
    );
}

/// The shards and the number of slots that each owns.
async fn shards(testnet: &Testnet, node: &str) -> Vec<(u32, usize)> {
    let listed = testnet.client(node).shards().await.unwrap().into_iter();
    listed
        .map(|it| (it.group.0, it.slots.iter().map(|range| (range.first..=range.last).len()).sum()))
        .collect()
}

/// Grows the network to four shards with a `kill -9` during the moves, and shrinks it to two during a partition.
async fn grow_and_shrink(testnet: &Testnet) {
    govern(testnet, "shard add --engine pbft --members n1,n2,n3,n4").await;
    govern(testnet, "shard add --engine raft --members n0,n3,n4").await;
    govern(testnet, "shard add --engine hotstuff --members n0,n1,n2,n4").await;
    let kill = async {
        reaches(testnet, "n1", 1, MoveState::Waiting).await;
        signal(testnet.network.pid("n1").unwrap(), Signal::SIGKILL);
    };
    tokio::join!(govern(testnet, "shard rebalance --apply"), kill);
    json(testnet, "testnet start n1").await;
    assert_eq!(shards(testnet, "n0").await, [1, 2, 3, 4].map(|group| (group, 1024)));
    let partition = async {
        reaches(testnet, "n0", 4, MoveState::Waiting).await;
        json(testnet, "testnet fault partition n3 n0,n1,n2,n4").await;
        reaches(testnet, "n0", 4, MoveState::Done).await;
        json(testnet, "testnet fault heal").await;
    };
    tokio::join!(govern(testnet, "shard drain 1"), partition);
    govern(testnet, "shard drain 4").await;
    assert_eq!(shards(testnet, "n3").await, [(2, 2048), (3, 2048)]);
}

#[test]
fn totals_and_histories_hold_from_one_to_four_to_two_shards() {
    in_one_shard(5, async |testnet: &mut Testnet| {
        let count = signed(testnet, LIFETIME, vec![Op::Add { key: "count".into(), delta: 1 }]);
        submit(testnet, "n0", &count).await;
        let clients: Vec<_> = ["n0", "n2", "n4"].map(|name| testnet.client(name)).into();
        let keys = (1..ACCOUNTS).map(|place| testnet.secret(place)).collect();
        let (bank, is_done) = (Bank::open(clients.clone(), keys).await.unwrap(), Cell::new(false));
        let (window, lifetime) = (Duration::from_secs(4), LIFETIME);
        let transfers = async {
            while !is_done.get() {
                bank.play(&BankPlan { clients: 4, hot: 4, across: 50, window, lifetime }).await;
            }
        };
        let lists = async {
            let plan = ListsPlan { clients: 3, lists: 8, strict_reads: 10, window: 2 * window, lifetime };
            while !is_done.get() {
                let report = run_lists(&clients, testnet.genesis().chain(), &testnet.secret(0), &plan).await;
                report.unwrap_or_else(|violation| panic!("{violation}"));
            }
        };
        let changes = async {
            grow_and_shrink(testnet).await;
            is_done.set(true);
        };
        tokio::join!(transfers, lists, changes);
        for group in [2, 3].map(GroupId) {
            let is_free = async || {
                let locks = testnet.client("n4").locks(group, 1, None).await?.items;
                require(locks.is_empty(), locks)
            };
            until("no lock is left", is_free).await;
        }
        let (total, report) = (bank.total(), bank.close().await);
        assert!(report.snapshots.len() >= 5 && report.snapshots.iter().all(|it| it.total == total));
        assert!(report.lost == 0 && report.wrong.is_empty(), "{report:?}");
        for node in testnet.names() {
            assert_eq!(submit(testnet, &node, &count).await.group, Some(GroupId(1)));
        }
        assert_eq!(json(testnet, "state get count --strict").await["value"], "1");
        json(testnet, "testnet check").await;
    });
}

async fn values(changes: &mut Following<SubscribeState>, count: usize) -> Vec<String> {
    let mut values = Vec::new();
    while values.len() < count {
        let StateNews::Change(change) =
            tokio::time::timeout(DEADLINE, changes.next()).await.unwrap().unwrap().unwrap();
        values.extend(text_of(change.value));
    }
    values
}

#[test]
fn a_node_that_missed_joins_and_leaves_on_a_lossy_network_catches_up() {
    in_one_shard(4, async |testnet: &mut Testnet| {
        json(testnet, "testnet add").await;
        testnet.network.refresh().unwrap();
        let follower = testnet.names().pop().unwrap();
        let write =
            async |value| submit(testnet, "n0", &signed(testnet, BRIEF, vec![put("key", value)])).await;
        let subscriber = testnet.subscriber(&follower).await;
        let mut changes = subscriber.state(b"key", None).await.unwrap();
        let before = changes.positions();
        write("1").await;
        json(testnet, "chain upgrade").await;
        json(testnet, "testnet stop n3").await;
        json(testnet, "testnet fault link --from n0,n1,n2 --loss 2% --delay 2ms").await;
        for (group, value) in [(1, "2"), (2, "3")] {
            govern(testnet, "shard add").await;
            govern(testnet, &format!("shard drain {group}")).await;
            assert_eq!(write(value).await.group, Some(GroupId(group + 1)));
        }
        json(testnet, "testnet fault heal").await;
        assert_eq!(values(&mut changes, 3).await, ["1", "2", "3"]);
        let mut resumed = subscriber.state(b"key", Some(Since::Positions(before))).await.unwrap();
        assert_eq!(values(&mut resumed, 3).await, ["1", "2", "3"]);
        let mut fresh = subscriber.state(b"key", None).await.unwrap();
        json(testnet, "testnet start n3").await;
        json(testnet, "testnet stop n2").await;
        until("n3 votes in the new shard", async || {
            let view = testnet.client("n3").membership().await?;
            let hosted =
                view.groups.last().filter(|it| it.group == GroupId(3)).and_then(|it| it.hosted.as_ref());
            require(hosted.is_some_and(|it| it.standing == witan_rpc::Standing::Voting), &view.groups)
        })
        .await;
        write("4").await;
        assert_eq!(values(&mut fresh, 1).await, ["4"]);
        until("n3 has closed the drained shards", async || {
            require_eq(
                testnet.status("n3").await.groups.iter().map(|it| it.group.0).collect::<Vec<_>>(),
                [0, 3],
            )
        })
        .await;
    });
}

#[test]
fn a_drain_serves_arrived_slots_early_deletes_its_data_and_keeps_its_history() {
    in_shards(&[&[0, 1, 2, 3], &[0, 1, 2, 3], &[4]], async |testnet: &mut Testnet| {
        let keys: Vec<String> = (0..20).map(|number| key_in(0..1_365, &format!("k{number}-"))).collect();
        let tx = signed(testnet, BRIEF, keys.iter().map(|key| put(key, "old")).collect());
        let first = submit(testnet, "n0", &tx).await;
        // The stop saves a checkpoint with these keys.
        json(testnet, "testnet restart n0").await;
        json(testnet, "chain upgrade").await;
        json(testnet, "testnet stop n4").await;
        assert_eq!(testnet.run(&["shard", "drain", "1", "--timeout", "1ms"]).await.code, Some(1));
        reaches(testnet, "n0", 1, MoveState::Done).await;
        let mut owners = Vec::new();
        for key in &keys {
            let write = signed(testnet, BRIEF, vec![put(key, "new")]);
            owners.push(submit(testnet, "n0", &write).await.group.unwrap().0);
        }
        assert!(owners.contains(&1) && owners.contains(&2), "{owners:?}");
        json(testnet, "testnet start n4").await;
        until("shard 1 is retired", async || {
            let moves = testnet.client("n0").moves().await?;
            require(moves.shards.first().is_some_and(|it| it.stage == ShardState::Retired), moves)
        })
        .await;
        closes_the_pages_of_shard_1(testnet).await;
        json(testnet, "testnet stop n0").await;
        let home = testnet.network.node("n0").unwrap().home.clone();
        run(&["db", "verify", "--home", text(&home), "--json"]).await.json();
        assert_eq!(user_keys(&home, testnet, GroupId(1)), 0);
        json(testnet, "testnet start n0").await;
        let key = keys.iter().zip(owners).find(|(_, owner)| *owner == 2).unwrap().0;
        let history = json(testnet, &format!("state history {key}")).await;
        let values: Vec<&Value> =
            history["items"].as_array().unwrap().iter().map(|item| &item["value"]).collect();
        assert_eq!(values, ["new", "old"]);
        closes_the_pages_of_shard_1(testnet).await;
        for node in ["n0", "n4"] {
            assert_eq!(testnet.client(node).transaction(first.tx_id).await.unwrap().height, first.height);
        }
        // A later node opens the shard from genesis, and finds nobody who serves its blocks.
        json(testnet, "testnet add").await;
        testnet.network.refresh().unwrap();
        let late = testnet.network.description().nodes.last().unwrap().clone();
        assert_eq!(submit(testnet, &late.name, &tx).await.height, first.height);
        until("the later node has caught up", async || {
            let client = testnet.client(&late.name);
            for group in [0, 2, 3].map(GroupId) {
                client.seal(group, 1).await?;
            }
            let health = client.health().await?;
            require(health.ready, health)
        })
        .await;
        let snapshot = testnet.path("snapshot");
        run(&["snapshot", "create", "--home", text(&late.home), "--out", text(&snapshot), "--json"])
            .await
            .json();
        let refused = testnet.run(&["shard", "move", "--slots", "0", "--to", "1"]).await;
        assert!(refused.stderr.contains("shard 1 was drained"), "{refused:?}");
    });
}

async fn closes_the_pages_of_shard_1(testnet: &mut Testnet) {
    testnet.network.refresh().unwrap();
    until("n0 has only the page files of the running groups open", async || {
        let descriptors =
            std::fs::read_dir(format!("/proc/{}/fd", testnet.network.pid("n0").unwrap())).unwrap();
        let open: Vec<_> = descriptors.flatten().filter_map(|it| it.path().read_link().ok()).collect();
        let has = |name| open.iter().any(|path| path.ends_with(name));
        require(has("group-2.pages") && !has("group-1.pages"), &open)
    })
    .await;
    let pages = testnet.network.node("n0").unwrap().home.join("data/ledger/trees/group-1.pages");
    assert_eq!(pages.metadata().unwrap().len(), 0);
}

/// Two shards, each with one of two validators.
fn in_shards_apart(story: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    let spec = Spec {
        validators: 2,
        shards: 2,
        group_nodes: [(GroupId(1), vec![0]), (GroupId(2), vec![1])].into(),
        max_tx_lifetime: Some(BRIEF),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, story);
}

#[test]
fn subscriptions_cover_an_added_shard_and_resume_without_a_drained_one_unless_they_missed_its_end() {
    in_shards_apart(async |testnet: &mut Testnet| {
        let key = key_in(4_000..4_096, "key");
        let write = async |value: &str| json(testnet, &format!("tx put {key} {value}")).await;
        let mut watch = testnet.command(&["state", "watch", "key"]).spawn().unwrap();
        let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
        json(testnet, "chain upgrade").await;
        // The command does not announce that it has subscribed.
        while tokio::time::timeout(Duration::from_millis(100), lines.next_line()).await.is_err() {
            write("old").await;
        }
        let (host, other) = (testnet.subscriber("n1").await, testnet.subscriber("n0").await);
        let request =
            SubscribeState { prefix: "0x6b".into(), group: Some(GroupId(2)), since: None, encoding: None };
        let mut changes = host.follow(request).await.unwrap();
        let stale = changes.positions();
        let mut samples = other.consensus(None).await.unwrap();
        govern(testnet, "shard add --members n0").await;
        govern(testnet, "shard drain 2").await;
        assert_eq!(write("new").await["group"], 3);
        let seen = async {
            while !lines.next_line().await.unwrap().unwrap().contains("= new") {}
            while json!(samples.next().await.unwrap())["group"] != 3 {}
            while !changes.positions().iter().any(Position::is_end) {
                tokio::time::timeout(Duration::from_millis(10), changes.next())
                    .await
                    .ok()
                    .transpose()
                    .unwrap();
            }
        };
        tokio::time::timeout(DEADLINE, seen).await.unwrap();
        watch.kill().await.unwrap();

        let resume = async |from| other.state(b"key", Some(Since::Positions(from))).await;
        assert_eq!(values(&mut resume(changes.positions()).await.unwrap(), 1).await, ["new"]);
        let refused = resume(stale).await.unwrap_err();
        assert!(
            matches!(refused, ClientError::Rpc(RpcError::NotHosted { group: GroupId(2), .. })),
            "{refused}"
        );
    });
}

/// The number of keys that a stopped node stores for a shard.
fn user_keys(home: &std::path::Path, testnet: &Testnet, group: GroupId) -> usize {
    use witan_ledger::Store as _;
    let options = witan_storage::Options::default();
    let db = witan_storage::LedgerDb::open(&home.join("data"), testnet.genesis().chain(), options).unwrap();
    let mut count = 0;
    db.ledger(group).visit_entries(&mut |key, _| count += usize::from(!key.is_reserved()));
    count
}

/// `fixtures/README.md` lists what the stored network went through.
#[test]
fn stored_homes_of_protocol_3_open_finish_their_move_and_replay_from_genesis() {
    from_nothing(EngineKind::HotStuff, async |_| {
        let mut testnet = Testnet::unpack("protocol-3");
        let proof = testnet.network.folder().join("proof.json");
        assert_eq!(json(&testnet, &format!("verify {}", text(&proof))).await["verified"], true);
        let slot = Slot::take();
        json(&testnet, &format!("testnet up --detach --port-base {}", slot.port_base())).await;
        testnet.network.refresh().unwrap();
        reaches(&testnet, "n0", 3, MoveState::Done).await;
        old_and_new_nodes_have_the_stored_keys(&mut testnet).await;
        let moves = json(&testnet, "shard moves").await;
        assert_eq!(
            (&moves["shards"], &moves["rebalancer"]["maxSlots"]),
            (&json!([{"group": 1, "stage": "retired"}]), &json!(128))
        );
    });
}

/// Adds one node that replays a fixture from genesis and one that syncs its state.
pub(crate) async fn old_and_new_nodes_have_the_stored_keys(testnet: &mut Testnet) {
    json(testnet, "testnet add --sync blocks").await;
    json(testnet, "testnet add --sync snapshot").await;
    testnet.network.refresh().unwrap();
    for name in testnet.names() {
        for key in ["first", "second", "third"] {
            until(&format!("{name} has {key}"), async || {
                let value = testnet.client(&name).state(key.as_bytes(), At::Latest, false).await?.value;
                require_eq(text_of(value).as_deref(), Some("kept"))
            })
            .await;
        }
    }
}
