//! A copy of a network's folder is a network of its own.

use crate::harness::command::{Said, finish, text, witan};
use crate::harness::network::{DEADLINE, Testnet, tell_story};
use crate::harness::slots::Slot;
use std::collections::BTreeMap;
use std::path::Path;
use witan_testnet::local::Spec;

/// Runs a command about the network in the working directory, with a relative `--dir`.
async fn run_in(dir: &Path, line: &str) -> Said {
    let words: Vec<&str> = line.split(' ').collect();
    finish(witan(&words).args(["--dir", ".", "--json"]).current_dir(dir).spawn().unwrap()).await
}

#[test]
fn a_copy_runs_beside_its_original_and_each_keeps_its_own_ledger() {
    let slot = Slot::take();
    let spec = Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |original: &mut Testnet| {
        original.put("n0", "note", "original").await;
        let dir = tempfile::tempdir().unwrap();
        // A copy that is taken during writes may be torn.
        original.network.stop("n0").await.unwrap();
        let mut cp = std::process::Command::new("cp");
        assert!(cp.arg("-a").args([original.network.folder(), dir.path()]).status().unwrap().success());
        original.network.start("n0").unwrap();
        original.network.wait_ready(DEADLINE).await.unwrap();
        // With this file the copy records the original's process, like a copy of a running network.
        std::fs::copy(original.network.description_path(), dir.path().join("local/testnet.json")).unwrap();
        let copy = Testnet::open(dir);
        let dir = copy.path("");

        for (line, why) in
            [("tx put note copy", "no node of the network"), ("testnet up -d", "--port-base 0")]
        {
            let refused = run_in(&dir, line).await.json_after(1);
            assert!(refused["error"].as_str().unwrap().contains(why), "{line}: {refused}");
        }
        run_in(&dir, "testnet up -d --port-base 0").await.json();
        assert_eq!(run_in(&dir, "state get note").await.json()["value"], value(original).await);
        run_in(&dir, "tx put note copy").await.json();
        assert_ne!(run_in(&dir, "state get note").await.json()["value"], value(original).await);

        let exported: BTreeMap<String, String> =
            serde_json::from_value(run_in(&dir, "testnet env").await.json()).unwrap();
        assert!(exported["WITAN_GENESIS"].starts_with(text(&dir)), "{exported:?}");
        let down = finish(witan(&["testnet", "down"]).envs(&exported).spawn().unwrap()).await;
        assert_eq!((down.code, down.stderr.as_str()), (Some(0), ""), "exported variables get no warning");
        assert!(down.stdout.starts_with("Stopped n0") && original.network.is_running("n0"), "{down:?}");
    });
}

async fn value(testnet: &Testnet) -> serde_json::Value {
    testnet.run(&["state", "get", "note", "--json"]).await.json()["value"].clone()
}
