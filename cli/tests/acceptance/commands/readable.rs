//! Output for people, key files with passwords, and readers that stall.

use crate::harness::command::{finish, run, text};
use crate::harness::network::{DEADLINE, Testnet, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, until};
use crate::membership::epochs::{govern, json, refusal};
use nix::sys::signal::Signal;
use serde_json::Value;
use std::time::{Duration, UNIX_EPOCH};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use witan_testnet::local::Spec;
use witan_types::GroupId;

/// No node hosts both shards, and the first member of shard 2 is not the first validator.
#[test]
fn commands_show_dates_names_and_ops_and_end_on_a_signal() {
    let slot = Slot::take();
    let group_nodes = [(GroupId(1), vec![0]), (GroupId(2), vec![1])].into();
    let spec = Spec { validators: 2, shards: 2, group_nodes, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        sharing!(testnet:
            a_transaction_is_shown_with_its_ops_and_its_time,
            an_encrypted_key_signs_with_a_password_file,
            a_follower_ends_on_a_signal_while_its_reader_stalls,
            a_block_names_the_members_of_its_own_epoch,
        );
    });
}

/// Both streams of a command that must succeed.
async fn shown(testnet: &Testnet, line: &str) -> String {
    let said = testnet.run(&line.split(' ').collect::<Vec<_>>()).await;
    assert_eq!(said.code, Some(0), "{said:?}");
    said.stderr + &said.stdout
}

async fn shows(testnet: &Testnet, line: &str, parts: &[&str]) {
    let shown = shown(testnet, line).await;
    assert!(parts.iter().all(|part| shown.contains(part)), "{line}: {parts:?} in {shown}");
}

fn date(time_ms: &Value) -> String {
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(time_ms.as_u64().unwrap()))
        .to_string()
}

/// Key a is in shard 2, and key b in shard 1.
async fn a_transaction_is_shown_with_its_ops_and_its_time(testnet: &mut Testnet) {
    let sent = json(testnet, "tx put a 1 --ttl 1d --check b=absent --wait applied").await;
    let (id, signer) = (sent["txId"].as_str().unwrap(), &testnet.network.description().accounts[0].address);
    assert_eq!(sent["phases"].as_array().unwrap().len(), 2);
    let document = json(testnet, &format!("tx show {id}")).await;
    assert_eq!(
        (&document["status"], &document["transaction"]["ops"][0]["key"]),
        (&"committed".into(), &"a".into())
    );
    let time = date(&document["timeMs"]);
    shows(testnet, &format!("tx show {id}"), &[&time, signer, "b=absent", "put a = 1  (TTL 1d)"]).await;
    shows(testnet, &format!("tx status {id}"), &[&format!("`witan tx show {id}")]).await;
    shows(testnet, "tx list --limit 1 --account 0", &["1 transaction up to", "Z  committed"]).await;
    let written = date(&json(testnet, "state history a").await["items"][0]["timeMs"]);
    shows(testnet, "state history a", &["1 version after", &written]).await;
    let expiry = date(&json(testnet, "state get a").await["expiresAtMs"]);
    shows(testnet, "state get a", &[&expiry]).await;
    assert!(refusal(testnet, &format!("tx show 0x{}", "0".repeat(64))).await.contains("is unknown"));
}

async fn an_encrypted_key_signs_with_a_password_file(testnet: &mut Testnet) {
    let (key, password) = (testnet.path("user.key"), testnet.path("password"));
    std::fs::write(&password, "a long enough password\n").unwrap();
    let (key, password) = (text(&key), text(&password));
    let made = run(&["keys", "new", "--out", key, "--password-file", password, "--json"]).await.json();
    let shown = run(&["keys", "show", key, "--json"]).await.json();
    assert_eq!((&shown["account"], &shown["encrypted"]), (&made["account"], &true.into()));
    for format in ["pem", "hex"] {
        let out = format!("{key}.{format}");
        run(&["keys", "export", key, "--password-file", password, "--format", format, "--out", &out]).await;
        assert_eq!(run(&["keys", "show", &out, "--json"]).await.json()["account"], made["account"]);
    }
    let sent = json(testnet, &format!("tx put signed 1 --from {key} --password-file {password}")).await;
    assert_eq!(sent["status"], "committed");
    let missing = format!("--from {key} --password-file {password}.missing");
    for command in ["shard auto run --once", "tx delete-prefix signed", "chain signers allow 1"] {
        let refused = refusal(testnet, &format!("{command} {missing}")).await;
        assert!(refused.contains("password.missing"), "{command}: {refused}");
    }
}

async fn a_follower_ends_on_a_signal_while_its_reader_stalls(testnet: &mut Testnet) {
    let (file, value) = (testnet.path("positions.json"), testnet.path("value"));
    // As hex, one such line is more than a pipe holds.
    std::fs::write(&value, [0; 60_000]).unwrap();
    let watch = ["state", "watch", "big/", "--positions", text(&file)];
    for (end, key) in [(Signal::SIGTERM, "big/1"), (Signal::SIGINT, "big/2")] {
        std::fs::remove_file(&file).ok();
        let mut child = testnet.command(&watch).spawn().unwrap();
        until("the watch has started", async || require(file.exists(), "no file")).await;
        json(testnet, &format!("tx put {key} --value-file {}", text(&value))).await;
        let mut stalled = child.stdout.take().unwrap();
        tokio::time::timeout(DEADLINE, stalled.read_u8()).await.unwrap().unwrap();
        signal(child.id().unwrap(), end);
        finish(child).await;
        let resumed = testnet.run(&[&watch[..], &["--limit", "1", "--json"]].concat()).await;
        assert_eq!(resumed.json()["key"], key, "the unfinished line is printed again");
    }
}

async fn a_block_names_the_members_of_its_own_epoch(testnet: &mut Testnet) {
    let first = json(testnet, "chain block --group 2 --at 1").await;
    govern(testnet, "chain set-members --group 2 n0 --force").await;
    let later = json(testnet, "tx put a 2 --wait sealed").await["height"].clone();
    assert_eq!(
        json(testnet, &format!("chain block --group 2 --at {later}")).await["proposer"],
        first["proposer"]
    );
    shows(testnet, "chain block --group 2 --at 1", &["proposer    n1,", &date(&first["timeMs"])]).await;
    shows(testnet, &format!("chain seal --group 2 --at {later}"), &["signed by n0\n"]).await;
    shows(testnet, &format!("chain light --group 2 --at {later}"), &["sealed by n0\n"]).await;
    let listed = shown(testnet, "chain blocks --group 2 --limit 1000").await;
    let proposers: Vec<&str> =
        listed.lines().skip(1).map(|row| row.split_whitespace().nth(2).unwrap()).collect();
    assert_eq!((proposers[0], proposers[proposers.len() - 1]), ("n0", "n1"), "{listed}");
    let mut follower =
        testnet.command(&["chain", "blocks", "--follow", "--group", "2", "--from", "1"]).spawn().unwrap();
    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines();
    let line = tokio::time::timeout(DEADLINE, lines.next_line()).await.unwrap().unwrap().unwrap();
    assert!(line.ends_with(&format!("by n1  {}", date(&first["timeMs"]))), "{line}");
}
