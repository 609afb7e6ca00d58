//! `witan export` from nodes and snapshots. `analytics/tests` reads the files with other tools, and doctors them.

use crate::harness::command::{Said, finish, run, text};
use crate::harness::network::{
    Testnet, from_nothing, in_groups_apart, in_three_groups, put, signal, tell_story,
};
use crate::harness::slots::Slot;
use crate::harness::traffic::{LIFETIME, commit};
use crate::harness::wait::{at_least, until};
use nix::sys::signal::Signal;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::Field;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use witan_rpc::Wait;
use witan_testnet::local::Spec;
use witan_types::{EngineKind, Op};

/// The rows of a table, with their text columns.
pub(crate) fn rows(export: &Path, table: &str) -> Vec<BTreeMap<String, String>> {
    let mut rows = Vec::new();
    for entry in std::fs::read_dir(export.join(table)).unwrap() {
        let reader = SerializedFileReader::new(std::fs::File::open(entry.unwrap().path()).unwrap()).unwrap();
        for row in reader.get_row_iter(None).unwrap() {
            let text = |(name, field)| if let Field::Str(text) = field { Some((name, text)) } else { None };
            rows.push(row.unwrap().into_columns().into_iter().filter_map(text).collect());
        }
    }
    rows
}

fn values(export: &Path) -> Vec<String> {
    let mut values: Vec<String> = rows(export, "state")
        .into_iter()
        .filter(|row| row["type"] == "bytes")
        .map(|row| row["value_text"].clone())
        .collect();
    values.sort();
    values
}

pub(crate) async fn export(testnet: &Testnet, out: &Path, options: &[&str]) -> Said {
    testnet.run(&[&["export", "--json", "--out", text(out)], options].concat()).await
}

pub(crate) async fn verifies(testnet: &Testnet, export: &Path) {
    assert_eq!(testnet.run(&["verify", text(export), "--json"]).await.json()["kind"], "export");
}

fn refusal(said: &Said) -> String {
    said.json_after(1)["error"].as_str().unwrap().to_owned()
}

fn in_each_shard(value: &str) -> Vec<Op> {
    ["b", "k", "a"].map(|key| put(key, value)).into()
}

/// Writes one key of each of three shards, in one transaction.
async fn write(testnet: &Testnet, value: &str) {
    let tx = testnet.signed(in_each_shard(value));
    let status = testnet.client("n0").submit(&tx, Wait::Applied, Duration::from_secs(60)).await.unwrap();
    assert_eq!(status.status, witan_rpc::TransactionState::Committed, "{status:?}");
}

fn blocks(manifest: &Value) -> &Vec<Value> {
    manifest["blocks"].as_array().unwrap()
}

#[test]
fn an_export_is_extended_from_a_running_and_a_stopped_node_and_rebuilt_from_its_snapshot() {
    in_three_groups(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        let (out, home) = (testnet.path("export"), testnet.network.node("n0").unwrap().home.clone());
        write(testnet, "1").await;
        let first = export(testnet, &out, &["--blocks", "1..2"]).await.json();
        assert_eq!(values(&out), ["1"; 3]);
        // The transaction began in block 2 of its coordinator, and ended later.
        assert_eq!(rows(&out, "transactions").len(), 0);
        write(testnet, "2").await;
        export(testnet, &out, &[]).await.json();
        assert_eq!((values(&out), rows(&out, "transactions").len()), (vec!["2".to_owned(); 3], 2));
        write(testnet, "3").await;
        testnet.settled().await;
        testnet.network.stop("n0").await.unwrap();
        let last = export(testnet, &out, &["--home", text(&home)]).await.json();
        assert!(blocks(&first).iter().all(|range| blocks(&last).contains(range)), "{last}");
        assert_eq!(rows(&out, "transactions").len(), 3);
        verifies(testnet, &out).await;
        assert!(refusal(&export(testnet, &out, &["--blocks", "900.."]).await).contains("do not continue"));
        verifies(testnet, &out).await;

        let (copy, snapshot) = (testnet.path("copy"), out.join("proof/state.snapshot"));
        let rebuilt = export(testnet, &copy, &["--snapshot", text(&snapshot)]).await.json();
        assert_eq!((&rebuilt["groups"], values(&copy)), (&last["groups"], values(&out)));
        assert!(refusal(&export(testnet, &home, &[]).await).contains("neither empty nor an export"));
    });
}

#[test]
fn blocks_of_another_history_of_the_same_chain_are_not_appended() {
    in_three_groups(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        let out = testnet.path("export");
        write(testnet, "1").await;
        export(testnet, &out, &["--blocks", ".."]).await.json();
        for name in testnet.names() {
            testnet.network.stop(&name).await.unwrap();
        }
        for name in testnet.names() {
            let home = testnet.network.node(&name).unwrap().home.clone();
            ["data", "signed"].iter().for_each(|folder| std::fs::remove_dir_all(home.join(folder)).unwrap());
            testnet.network.start(&name).unwrap();
        }
        for name in testnet.names() {
            testnet.ready(&name).await;
        }
        for value in ["2", "3", "4"] {
            write(testnet, value).await;
        }
        // The root group must be past its exported height too, which an idle block may have raised.
        testnet.run(&["chain", "upgrade", "--json"]).await.json();
        let refused = refusal(&export(testnet, &out, &[]).await);
        assert!(refused.contains("Was the network reset or recovered?"), "{refused}");
        verifies(testnet, &out).await;
    });
}

#[test]
fn a_node_that_lacks_a_group_is_refused() {
    in_groups_apart(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        let out = testnet.path("export");
        assert!(refusal(&export(testnet, &out, &[]).await).contains("it lacks group 2"));
        assert_eq!(std::fs::read_dir(out).unwrap().count(), 0);
    });
}

#[test]
fn a_pruned_range_and_a_dying_node_leave_no_manifest_and_the_export_resumes() {
    let slot = Slot::take();
    let spec =
        Spec { shards: 3, max_tx_lifetime: Some(LIFETIME), port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        let out = testnet.path("export");
        let [pruned, dying, whole] =
            ["n1", "n2", "n3"].map(|name| testnet.network.node(name).unwrap().home.clone());
        until("n1 has pruned block 1 of shard 1", async || {
            // Pruning compacts the database, which costs far more than a write.
            for _ in 0..10 {
                commit(testnet, "n0", in_each_shard("old")).await;
            }
            let report =
                run(&["db", "prune", "--keep-blocks", "1", "--home", text(&pruned), "--json"]).await.json();
            at_least(report["groups"][1]["oldestHeight"].as_u64(), Some(2))
        })
        .await;
        let from = |home| ["--blocks", "..", "--home", text(home)];
        assert!(refusal(&export(testnet, &out, &from(&pruned)).await).contains("block 1 is pruned"));
        commit(testnet, "n0", in_each_shard("new")).await;

        let pid = testnet.network.pid("n2").unwrap();
        signal(pid, Signal::SIGSTOP);
        let waiting = testnet
            .command(&[&["export", "--json", "--out", text(&out)][..], &from(&dying)].concat())
            .spawn()
            .unwrap();
        // The kernel lists each connection that waits for the paused node under the name of its socket.
        until("the export calls the node", async || {
            at_least(std::fs::read_to_string("/proc/net/unix")?.matches(text(&dying)).count(), 2)
        })
        .await;
        signal(pid, Signal::SIGKILL);
        assert!(refusal(&finish(waiting).await).contains("stopped before it had finished"));
        assert!(!out.join("manifest.json").exists());

        export(testnet, &out, &from(&whole)).await.json();
        assert_eq!(values(&out), ["old"; 3], "it continued with the first snapshot");
        verifies(testnet, &out).await;
    });
}

/// `fixtures/README.md` describes the stored export.
#[test]
fn a_stored_export_of_format_1_verifies() {
    from_nothing(EngineKind::HotStuff, async |_| {
        let testnet = Testnet::unpack("protocol-3");
        let archive = format!("{}/tests/acceptance/fixtures/export-1.tar.gz", env!("CARGO_MANIFEST_DIR"));
        let tar =
            std::process::Command::new("tar").args(["-xzf", &archive, "-C"]).arg(testnet.path("")).status();
        assert!(tar.unwrap().success());
        let report =
            testnet.run(&["verify", text(&testnet.path("export")), "--complete", "--json"]).await.json();
        assert_eq!(report["complete"], true);
        assert_eq!(values(&testnet.path("export")), ["kept"; 3]);
    });
}
