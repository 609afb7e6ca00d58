//! The benchmark says what it did, and loses nothing, also while validators are dead or killed.

use crate::harness::command::{finish, finish_after, text, witan};
use crate::harness::network::{from_nothing, signal};
use crate::harness::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use witan_testnet::local::Network;
use witan_types::EngineKind;

one_engine! {
    from_nothing: [
        an_offered_load_is_committed_to_the_last_transaction_though_a_validator_is_dead_or_killed = Raft,
        clients_with_one_request_each_write_keys_that_were_there_before = PrimaryBackup,
    ];
}

#[test]
fn a_benchmark_that_is_told_to_stop_leaves_no_validator_behind() {
    from_nothing(EngineKind::HotStuff, async |_| {
        let folder = tempfile::tempdir().unwrap();
        let bench = witan(&["bench", "-n", "1", "--dir", text(folder.path())]).spawn().unwrap();
        let pid = bench.id().unwrap();
        let name = format!("bench-{pid}-hotstuff");
        let validator = until("its validator runs", async || {
            Ok(Network::open(folder.path(), &name)?
                .pid("n0")
                .ok_or("the network exists, but n0 has no process")?)
        })
        .await;
        signal(pid, Signal::SIGTERM);
        let said = finish(bench).await;
        let is_left = Network::exists(folder.path(), &name);
        signal(validator, Signal::SIGKILL);
        assert!(said.code == Some(1) && said.stderr.contains("interrupted"), "{said:?}");
        assert!(!is_left, "its network is stopped and removed");
    });
}

#[test]
fn each_engine_gets_the_fewest_validators_that_tolerate_a_fault() {
    from_nothing(EngineKind::HotStuff, async |engine| {
        let suite = bench(engine, &["-e", "paxos,primary-backup", "--tolerate", "1", "--rate", "50"]).await;
        let nodes: Vec<&Value> = suite["runs"].as_array().unwrap().iter().map(|run| &run["nodes"]).collect();
        assert_eq!(nodes, [4, 3, 2], "{suite}");
    });
}

#[test]
fn hot_keys_are_transferred_and_read_in_one_shard_and_in_three() {
    from_nothing(EngineKind::Raft, async |engine| {
        let runs = bench(engine, &["--workload", "hot-keys", "-n", "1", "--clients", "2"]).await;
        for (run, shards) in [(&runs[0], 1), (&runs[1], 3)] {
            assert!(run["shards"] == shards && run["ops_per_s"].as_f64() > Some(0.0), "{run}");
        }
    });
}

#[test]
fn an_overload_is_committed_or_refused_with_a_hint() {
    from_nothing(EngineKind::Raft, async |engine| {
        let reports = bench(engine, &["-n", "1", "--overload", "3"]).await;
        let run = &reports[0]["overloads"][0];
        let count = |name: &str| run[name].as_u64().unwrap();
        assert!(count("accepted") > 0 && count("lost") == 0, "{run}");
        assert_eq!(count("accepted") + count("refused_with_hint"), count("sent"), "{run}");
        assert_eq!(run["light_client"]["failed"], 0, "{run}");
    });
}

async fn bench(engine: EngineKind, arguments: &[&str]) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let engine = engine.to_string();
    let around = ["bench", "-e", &engine, "--warm-up", "500ms", "--for", "2s", "--json"];
    let child = witan(&around).args(arguments).args(["--dir", text(folder.path())]).spawn().unwrap();
    // These benchmarks compare up to three networks.
    finish_after(3, child).await.json()
}

async fn an_offered_load_is_committed_to_the_last_transaction_though_a_validator_is_dead_or_killed(
    engine: EngineKind,
) {
    let report = bench(engine, &["-n", "4", "--rate", "100", "--dead", "1"]).await;
    for (run, nodes) in [(&report, 4), (&report["with_dead"], 3), (&report["with_killed"], 4)] {
        // Five in a submission, of which one more or less falls into the window.
        let offered = run["offered"]["transactions"].as_u64().unwrap();
        assert!((195..=205).contains(&offered), "{run}");
        assert_eq!((&run["lost"], &run["failed"], &run["batch"]), (&json!(0), &json!(0), &json!(5)), "{run}");
        assert_eq!(run["nodes"], nodes, "{run}");
    }
    assert_eq!((&report["dead"], &report["offered"]["killed"]), (&json!(1), &Value::Null));
    assert_eq!(report["with_killed"]["offered"]["killed"]["nodes"], 1);
    assert!(report["with_killed"]["rss_mb_per_node"].as_array().unwrap().len() == 3, "one is gone: {report}");
}

async fn clients_with_one_request_each_write_keys_that_were_there_before(engine: EngineKind) {
    for batch in [1, 7] {
        let batch_text = batch.to_string();
        let arguments =
            ["-n", "1", "--clients", "3", "--batch", &batch_text, "--keys", "500", "--value-size", "20"];
        let report = bench(engine, &arguments).await;
        assert!(report["transactions"].as_u64().unwrap() > 0, "{report}");
        assert_eq!((&report["batch"], &report["keys"]), (&json!(batch), &json!(500)));
        assert_eq!((&report["lost"], &report["failed"]), (&json!(0), &json!(0)), "{report}");
        assert!(report["in_flight"].as_u64().unwrap() <= 3, "{report}");
    }
}
