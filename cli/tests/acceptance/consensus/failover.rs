//! Primary-backup on real processes. Shard 1 runs on n3 and n4. The other three validators run shard 2 under Paxos, so a
//! spare starts without any of shard 1's data.

use crate::harness::command::{run, text};
use crate::harness::load::{Load, Paced};
use crate::harness::network::{DEADLINE, GROUP, Testnet, put, signal, tell, tell_story, text_of};
use crate::harness::slots::Slot;
use crate::harness::wait::{at_least, find, require, require_eq, satisfying, until};
use crate::rpc::access::ask;
use nix::sys::signal::Signal;
use serde_json::Value;
use std::time::{Duration, Instant};
use witan_rpc::{At, RpcError, TransactionDetail, TransactionState, Wait};
use witan_testnet::local::Spec;
use witan_testnet::workload::{ListsPlan, run_lists};
use witan_types::{EngineKind, GroupId, SignedTransaction};

/// Two keys of shard 1.
const KEY: &str = "{second}key";
const OTHER_KEY: &str = "{second}other";
/// How long a client waits for something that must not happen.
const WAIT: Duration = Duration::from_secs(4);

fn on_a_pair(story: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    let spec = Spec {
        validators: 5,
        engine: EngineKind::PrimaryBackup,
        shards: 2,
        group_engines: [(GroupId(2), EngineKind::Paxos)].into(),
        group_nodes: [(GROUP, vec![3, 4]), (GroupId(2), vec![0, 1, 2])].into(),
        permissioned: true,
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, story);
}

/// Like [`on_a_pair`], while clients of n1 and n2 write and read. No acknowledged write may be lost, and their history must be
/// strictly serializable.
fn under_load(story: impl AsyncFn(&mut Testnet)) {
    on_a_pair(async |testnet: &mut Testnet| {
        let load = Load::paced(testnet, &["n1".into()], 2);
        let (clients, chain, secret) = (
            ["n1", "n2"].map(|name| Paced(testnet.client(name))),
            testnet.genesis().chain(),
            testnet.secret(1),
        );
        let is_done = std::cell::Cell::new(false);
        let lists = async {
            let (window, lifetime) = (Duration::from_secs(4), Duration::from_secs(30));
            let plan = ListsPlan { clients: 2, lists: 4, strict_reads: 30, window, lifetime };
            while !is_done.get() {
                run_lists(&clients, chain, &secret, &plan)
                    .await
                    .unwrap_or_else(|violation| panic!("{violation}"));
            }
        };
        let faults = async {
            load.commits(10).await;
            story(testnet).await;
            is_done.set(true);
        };
        tokio::join!(lists, faults);
        let told = load.end().await;
        assert_eq!(told.open.len(), 0, "a client got an error");
        // A member forwards reads of shard 2 to any of its hosts, which may lag.
        let height = async |node: &str| {
            testnet.client(node).block(GroupId(2), At::Latest, TransactionDetail::None).await.unwrap().height
        };
        let goal = height("n1").await;
        for node in ["n0", "n2"] {
            until(&format!("{node} has all of shard 2"), async || at_least(height(node).await, goal)).await;
        }
        for member in seats(testnet, 2).await {
            testnet.put(&member, OTHER_KEY, &member).await;
            testnet.holds(&member, &told.committed).await;
        }
    });
}

/// Waits until `count` running members are in one view, and returns them with the primary first.
async fn seats(testnet: &Testnet, count: usize) -> Vec<String> {
    until(&format!("the shard has {count} running members"), async || {
        let members = testnet.client("n1").membership().await?.groups.remove(1).members;
        let asked = find(members.clone(), |name| testnet.network.is_running(name))?;
        let status = testnet.client(&asked).consensus(GROUP).await?;
        let view = status.leader.zip(status.view_members.clone());
        let (primary, mut seated) = view.ok_or_else(|| format!("{asked} has no view: {status:?}"))?;
        seated.sort_by_key(|index| *index != primary);
        let names: Vec<String> = seated.iter().filter_map(|index| members.get(index.at()).cloned()).collect();
        require(seated.len() == count && names.len() == count, (&seated, &members))?;
        for name in &names {
            find(testnet.client(name).explain().await?.groups, |it| {
                it.group == GROUP && it.reached == count
            })?;
        }
        Ok(names)
    })
    .await
}

async fn json(testnet: &Testnet, line: &str) -> Value {
    testnet.run(&line.split(' ').chain(["--json"]).collect::<Vec<_>>()).await.json()
}

async fn is_not_acknowledged(testnet: &Testnet, node: &str) -> SignedTransaction {
    let tx = testnet.signed(vec![put(OTHER_KEY, "late")]);
    let error = testnet.client(node).submit(&tx, Wait::Committed, WAIT).await.unwrap_err();
    assert!(matches!(error.rpc(), Some(RpcError::WaitTimeout { .. })), "{error:?}");
    tx
}

/// Pauses both members before it kills them, so that neither reports the other.
async fn kill_together(testnet: &mut Testnet, pair: [&str; 2]) {
    pair.iter().for_each(|name| signal(testnet.network.pid(name).unwrap(), Signal::SIGSTOP));
    for name in pair {
        testnet.network.kill(name).await.unwrap();
    }
}

/// Kills a member, and returns the members once a spare has replaced it.
async fn replace(testnet: &mut Testnet, victim: &str) -> Vec<String> {
    testnet.put("n1", KEY, "before").await;
    let killed = Instant::now();
    testnet.network.kill(victim).await.unwrap();
    testnet.put("n1", KEY, victim).await;
    tell("from the kill to a committed write", killed.elapsed(), "2 s");
    let members = seats(testnet, 2).await;
    assert!(!members.iter().any(|name| name == victim), "{members:?}");
    members
}

#[test]
fn the_backup_takes_over_from_a_dead_primary() {
    under_load(async |testnet: &mut Testnet| {
        let pair = seats(testnet, 2).await;
        let members = replace(testnet, &pair[0]).await;
        assert!(members.contains(&pair[1]));
        until("the status names the primary", async || {
            let (primary, status) = (seats(testnet, 2).await.remove(0), testnet.group(&pair[1]).await);
            require_eq(testnet.network.description().leader(&status), Some(&*primary))
        })
        .await;
        let proof = testnet.path("proof.json");
        json(testnet, &format!("state get {KEY} --prove --out {}", text(&proof))).await;
        let said = run(&["verify", text(&proof), "--genesis", text(&testnet.network.genesis_path())]).await;
        let output = format!("{}{}", said.stdout, said.stderr);
        assert!(said.code == Some(0) && output.contains("primary-backup (crash-failover)"), "{said:?}");
    });
}

#[test]
fn a_spare_stands_in_for_a_dead_backup_until_it_returns() {
    under_load(async |testnet: &mut Testnet| {
        let pair = seats(testnet, 2).await;
        assert!(replace(testnet, &pair[1]).await.contains(&pair[0]));
        testnet.network.start(&pair[1]).unwrap();
        until("the backup has its seat again", async || {
            find(seats(testnet, 2).await, |name| *name == pair[1])
        })
        .await;
    });
}

#[test]
fn a_paused_backup_leaves_its_seat_to_a_spare_until_it_resumes() {
    on_a_pair(async |testnet: &mut Testnet| {
        testnet.put("n1", KEY, "before").await;
        let backup = seats(testnet, 2).await.remove(1);
        let socket = testnet.network.node(&backup).unwrap().home.join("data/admin.sock");
        ask(&socket, "admin_pauseVoting", Value::Array(Vec::new())).await;
        testnet.put("n1", KEY, "paused").await;
        let epoch = async || testnet.client("n1").membership().await.unwrap().groups[1].epoch;
        until("a spare has its seat", async || {
            satisfying(seats(testnet, 2).await, |it| !it.contains(&backup))
        })
        .await;
        let first = epoch().await;
        tokio::time::sleep(WAIT).await;
        for number in first.0..=epoch().await.0 {
            let record = json(testnet, &format!("chain epoch --group 1 --epoch {number}")).await;
            assert!(record["members"].as_array().unwrap().iter().all(|it| it["name"] != *backup), "{record}");
        }
        assert_eq!(json(testnet, "chain signers quota 5 9 --timeout 30s").await["status"], "inForce");
        let change = format!("chain set-members --group 1 {backup},n0,n1 --timeout 30s");
        assert_eq!(json(testnet, &change).await["status"], "approved");
        json(testnet, "chain set-members --group 1 n3,n4 --force --timeout 30s").await;
        ask(&socket, "admin_resumeVoting", Value::Array(Vec::new())).await;
        until("it has its seat again", async || find(seats(testnet, 2).await, |name| *name == backup)).await;
    });
}

#[test]
fn operators_limit_the_spares() {
    on_a_pair(async |testnet: &mut Testnet| {
        assert_eq!(json(testnet, "chain spares --group 1").await["spares"], Value::Null);
        json(testnet, "chain spares --group 1 --only n2").await;
        assert_eq!(json(testnet, "chain spares --group 1 --only n2").await["status"], "unchanged");
        assert_eq!(json(testnet, "chain spares --group 1 --none --from 0").await["status"], "pending");
        let pending = until("n1 has the approval", async || {
            satisfying(testnet.client("n1").configuration().await?, |it| it.pending_actions().count() == 1)
        })
        .await;
        assert_eq!(pending.action_approvals, [], "release 0.1.1 cannot decode the action");
        assert_eq!(json(testnet, "chain spares --group 1").await["spares"], Value::from(vec!["n2"]));
        seats(testnet, 2).await;
        assert!(replace(testnet, "n3").await.iter().any(|name| name == "n2"));
    });
}

#[test]
fn both_members_die_in_turn_and_spares_keep_their_data() {
    under_load(async |testnet: &mut Testnet| {
        for victim in seats(testnet, 2).await {
            replace(testnet, &victim).await;
        }
    });
}

#[test]
fn a_primary_that_restarts_without_its_data_is_replaced_and_then_recruited() {
    under_load(async |testnet: &mut Testnet| {
        let primary = seats(testnet, 2).await.remove(0);
        let epoch = testnet.client(&primary).consensus(GROUP).await.unwrap().epoch;
        testnet.put("n1", KEY, "kept").await;
        testnet.network.kill(&primary).await.unwrap();
        std::fs::remove_dir_all(testnet.network.node(&primary).unwrap().home.join("data")).unwrap();
        testnet.network.start(&primary).unwrap();
        testnet.network.wait_answering(std::slice::from_ref(&primary), DEADLINE).await.unwrap();
        until("it is a member of a later epoch", async || {
            let client = testnet.client(&primary);
            if let Ok(read) = client.strict_state(KEY.as_bytes()).await {
                assert_eq!(text_of(read.value).as_deref(), Some("kept"));
            }
            satisfying(client.consensus(GROUP).await?.epoch, |now| *now > epoch)?;
            find(seats(testnet, 2).await, |name| *name == primary)
        })
        .await;
    });
}

#[test]
fn a_sole_survivor_that_loses_its_disk_and_marker_does_not_start_the_shard_again() {
    on_a_pair(async |testnet: &mut Testnet| {
        let spare = replace(testnet, "n3").await.into_iter().find(|name| name != "n4").unwrap();
        kill_together(testnet, [&spare, "n4"]).await;
        let home = testnet.network.node("n4").unwrap().home.clone();
        ["data", "signed"].iter().for_each(|folder| std::fs::remove_dir_all(home.join(folder)).unwrap());
        testnet.network.start("n4").unwrap();
        until("n4 knows the later epoch", async || {
            at_least(testnet.client("n4").membership().await?.groups[1].epoch.0, 2)
        })
        .await;
        is_not_acknowledged(testnet, "n4").await;
        assert_eq!(testnet.height("n4").await, 0);

        testnet.network.start(&spare).unwrap();
        let read = until("n4 serves a strict read", async || {
            Ok(testnet.client("n4").strict_state(KEY.as_bytes()).await?)
        })
        .await;
        assert_eq!(text_of(read.value).as_deref(), Some("n3"));
        let first = async |node: &str| testnet.client(node).seal(GROUP, 1).await.map(|seal| seal.block_id);
        assert_eq!(
            until("n4 has block 1", async || Ok(first("n4").await?)).await,
            first(&spare).await.unwrap()
        );
    });
}

#[test]
fn the_slow_clock_of_a_dead_member_does_not_prevent_its_removal() {
    on_a_pair(async |testnet: &mut Testnet| {
        json(testnet, "testnet fault clock n4 --behind 30s").await;
        until("n3 has seen the clock", async || {
            find(testnet.client("n3").explain().await?.findings, |it| it.reason.contains("CLOCK"))
        })
        .await;
        replace(testnet, "n4").await;
    });
}

#[test]
fn a_deposed_primary_that_clients_reach_acknowledges_no_write_and_serves_no_strict_read() {
    on_a_pair(async |testnet: &mut Testnet| {
        let primary = seats(testnet, 2).await.remove(0);
        testnet.put(&primary, KEY, "old").await;
        json(testnet, &format!("testnet fault isolate {primary}")).await;
        testnet.put("n1", KEY, "new").await;
        assert_eq!(testnet.text_at(&primary, KEY).await.unwrap(), "old", "it has not heard of the write");
        let client = testnet.client(&primary);
        let (read, late) =
            tokio::join!(client.strict_state(KEY.as_bytes()), is_not_acknowledged(testnet, &primary));
        assert!(read.is_err(), "{read:?}");

        json(testnet, "testnet fault heal").await;
        let status = client.submit(&late, Wait::Committed, DEADLINE / 2).await.unwrap();
        assert_eq!(status.status, TransactionState::Committed);
        assert_eq!(text_of(client.strict_state(KEY.as_bytes()).await.unwrap().value).unwrap(), "new");
    });
}

#[test]
fn a_shard_serves_without_the_view_service_but_fails_over_only_with_it() {
    on_a_pair(async |testnet: &mut Testnet| {
        let pair = seats(testnet, 2).await;
        for name in ["n0", "n1", "n2"] {
            testnet.network.kill(name).await.unwrap();
        }
        testnet.put(&pair[1], KEY, "without a root group").await;
        testnet.network.kill(&pair[0]).await.unwrap();
        let late = is_not_acknowledged(testnet, &pair[1]).await;
        let finding = testnet.finding(&pair[1], "AWAITING_VIEW").await;
        assert!(finding.fix.starts_with("Restore the root group's quorum"), "{finding:?}");

        let recover = ["chain", "recover", "--group", "1", "--force"];
        let by_url = [&recover[..], &["--rpc", &testnet.network.node(&pair[1]).unwrap().rpc]].concat();
        for refused in [testnet.run(&recover).await, run(&by_url).await] {
            assert!(
                refused.code == Some(1) && refused.stderr.contains("is a current replica"),
                "{refused:?}"
            );
        }

        for name in ["n0", "n1"] {
            testnet.network.start(name).unwrap();
        }
        let client = testnet.client(&pair[1]);
        let status = client.submit(&late, Wait::Committed, DEADLINE / 2).await.unwrap();
        assert_eq!(status.status, TransactionState::Committed);
        assert_eq!(
            text_of(client.strict_state(KEY.as_bytes()).await.unwrap().value).unwrap(),
            "without a root group"
        );
    });
}

#[test]
fn a_shard_without_a_current_replica_stops_and_says_why() {
    on_a_pair(async |testnet: &mut Testnet| {
        assert_eq!(testnet.put("n1", KEY, "kept").await.group, Some(GROUP));
        kill_together(testnet, ["n3", "n4"]).await;
        let finding = testnet.finding("n1", "NO_CURRENT_REPLICA").await;
        assert_eq!(finding.nodes, ["n3", "n4"]);
        assert!(testnet.client("n1").strict_state(KEY.as_bytes()).await.is_err());

        // The member that returns is in the view, so it holds every acknowledged write.
        testnet.network.start("n4").unwrap();
        assert!(seats(testnet, 2).await.contains(&"n4".to_owned()));
        assert_eq!(
            text_of(testnet.client("n1").strict_state(KEY.as_bytes()).await.unwrap().value).unwrap(),
            "kept"
        );
    });
}
