//! `witan dev`, and what a binary says about its build.

use crate::harness::command::{Said, finish, run, text, witan};
use crate::harness::network::{Testnet, binary};
use crate::harness::slots::Slot;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use witan_types::NEWEST_PROTOCOL;

/// Projects hard-code it, so no release may change it.
const FIRST_ACCOUNT: &str = "witan1cvn0xr7xh8lrcp6uulfd224ydvq3z346cn69v8wr660gw9lx3mqslhvzuc";
const OTHER_ACCOUNTS: &str = "created with other accounts";

fn line_after<'a>(said: &'a Said, heading: &str) -> &'a str {
    let mut lines = said.stdout.lines().skip_while(|line| !line.starts_with(heading));
    lines.nth(1).unwrap_or_else(|| panic!("no {heading}: {said:?}"))
}

/// Runs a line in a shell whose WITAN_RPC names no node.
async fn paste(line: &str, folder: &Path) -> String {
    let mut shell = tokio::process::Command::new("sh");
    shell.args(["-c", line]).current_dir(folder).env("WITAN_RPC", "no such node");
    let output = shell.output().await.unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn dev_has_the_newest_protocol_fixed_accounts_and_lines_to_paste() {
    let (slot, folder) = (Slot::take(), tempfile::tempdir().unwrap());
    let port = slot.port_base().to_string();
    let mut dev = witan(&["dev", "-d", "-n", "1", "--port-base", &port, "--dir", "."]);
    dev.current_dir(folder.path()).env("WITAN_RPC", "no such node");
    let started = finish(dev.spawn().unwrap()).await;
    let path = folder.path().to_owned();
    let testnet = Testnet::open(folder);
    assert!(started.code == Some(0) && !started.stdout.contains("Protocol"), "{started:?}");
    assert_eq!(testnet.client("n0").membership().await.unwrap().protocol, NEWEST_PROTOCOL);
    assert_eq!(testnet.network.description().accounts[0].address, FIRST_ACCOUNT);
    assert!(paste(line_after(&started, "Write and read"), &path).await.ends_with("\nhello\n"));
    assert!(paste(line_after(&started, "Stop"), &path).await.starts_with("Stopped n0."));

    let resumed = testnet.run(&["dev", "-d", "--json"]).await;
    assert_eq!(resumed.json()["accounts"][0]["address"], FIRST_ACCOUNT);
    assert_eq!(resumed.stderr, "");
    assert_eq!(testnet.run(&["state", "get", "greeting", "--json"]).await.json()["value"], "hello");
    testnet.run(&["testnet", "down", "--json"]).await.json();
}

#[tokio::test]
async fn dev_upgrades_an_older_network_and_says_that_its_accounts_differ() {
    let slot = Slot::take();
    let (testnet, created) = Testnet::up(&slot, &["-n", "1"]).await;
    let resumed = testnet.run(&["dev", "-d", "--json"]).await;
    assert_eq!(resumed.json()["accounts"], created["accounts"]);
    assert!(resumed.stderr.contains(OTHER_ACCOUNTS), "{resumed:?}");
    assert_eq!(testnet.client("n0").membership().await.unwrap().protocol, NEWEST_PROTOCOL);
    testnet.run(&["testnet", "down", "--json"]).await.json();
}

#[tokio::test]
async fn doctor_and_bench_name_each_binary_that_is_not_optimized() {
    let folder = tempfile::tempdir().unwrap();
    let is_optimized = Path::new(binary()).parent().unwrap().ends_with("release");
    let home = folder.path().join("home");
    run(&["init", "--home", text(&home), "--plain", "--json"]).await.json();
    let report = run(&["doctor", "--home", text(&home), "--json"]).await.json_after(1);
    let build = report["checks"].as_array().unwrap().iter().find(|it| it["name"] == "build").unwrap();
    assert_eq!(build["verdict"], if is_optimized { "ok" } else { "warning" });

    let node = folder.path().join("node");
    for (commit, is_named) in [("not recorded in a development build", true), ("e5fddfcb1234", false)] {
        std::fs::write(&node, format!("#!/bin/sh\necho 'commit: {commit}'\n")).unwrap();
        std::fs::set_permissions(&node, std::fs::Permissions::from_mode(0o755)).unwrap();
        // Too many dead validators end the command before it starts a network.
        let said = run(&["bench", "--dead", "4", "--node-binary", text(&node)]).await;
        assert_eq!(said.stderr.contains("warning: this binary is not optimized"), !is_optimized, "{said:?}");
        assert_eq!(said.stderr.contains("/node is not optimized"), is_named, "{said:?}");
    }
}
