//! The command line's requests to an untrusted node, and its handling of text from that node and from users.

use crate::harness::command::{Said, run, text};
use crate::harness::http::post;
use crate::harness::network::{Testnet, tell_story};
use crate::harness::slots::Slot;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use witan_testnet::local::Spec;

/// Text that would start a line, clear the screen in two ways, and reverse what follows.
const HOSTILE: &str = "x\nFORGED\x1b[2J\u{9b}2J\u{202e}";

fn on_one_node(story: impl AsyncFn(&Testnet)) {
    let slot = Slot::take();
    let spec = Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| story(testnet).await);
}

/// Runs a command through a relay that edits each response. Also returns the requests.
async fn relayed(testnet: &Testnet, words: &[&str], edit: impl Fn(&mut Value)) -> (Said, Vec<Value>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (node, mut requests) = (&testnet.network.node("n0").unwrap().rpc, Vec::new());
    let relay = async {
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let Some(request) = read_body(&mut stream).await else { continue };
            requests.push(serde_json::from_slice(&request).unwrap());
            let mut response = post(node, &request).await.body;
            edit(&mut response);
            let body = response.to_string();
            let head = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}", body.len());
            // A command that has failed on another response may have ended.
            stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await.ok();
        }
    };
    let words = [words, &["--rpc", &url]].concat();
    let said = tokio::select! {
        said = testnet.run(&words) => said,
        () = relay => unreachable!(),
    };
    (said, requests)
}

async fn read_body(stream: &mut BufReader<TcpStream>) -> Option<Vec<u8>> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        stream.read_line(&mut head).await.ok().filter(|read| *read > 0)?;
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    stream.read_exact(&mut body).await.ok().map(|_| body)
}

#[track_caller]
fn assert_shown_as_text(said: &Said) {
    let all = format!("{}{}", said.stdout, said.stderr);
    assert!(all.contains(r"x\nFORGED"), "{said:?}");
    assert!(!all.contains("\nFORGED") && !all.contains(['\x1b', '\u{9b}', '\u{202e}']), "{said:?}");
}

#[test]
fn only_a_submission_carries_a_signature() {
    on_one_node(async |testnet| {
        let signed_methods = |requests: &[Value]| -> Vec<Value> {
            assert!(requests.iter().any(|it| it["method"] == "tx_simulate"), "{requests:?}");
            requests
                .iter()
                .filter(|it| !it["params"]["tx"].is_null())
                .map(|it| it["method"].clone())
                .collect()
        };
        let approve = ["tx", "approve", "--set", "idleIntervalMs=2000", "--dry-run", "--json"];
        for words in [&approve[..], &["tx", "put", "a", "b", "--dry-run", "--json"]] {
            let (said, requests) = relayed(testnet, words, |_| ()).await;
            assert_eq!(signed_methods(&requests), [""; 0]);
            let (printed, node) = (said.json(), &testnet.network.node("n0").unwrap().rpc);
            let submitted =
                crate::harness::http::call(node, "tx_submit", json!({ "tx": printed["tx"] })).await.body;
            assert_eq!(submitted["result"]["status"], "committed");
            assert_eq!(submitted["result"]["txId"], printed["simulated"]["txId"]);
        }

        // If the node does not name the failed check, the command simulates each.
        let unnamed = |response: &mut Value| {
            response.pointer_mut("/result/result/failedCheck").map(Value::take);
        };
        let put = ["tx", "put", "a", "c", "--check", "a=exists", "--check", "b=exists"];
        let (said, requests) = relayed(testnet, &put, unnamed).await;
        assert!(said.stderr.contains("check that fails now: b=exists"), "{said:?}");
        assert_eq!(signed_methods(&requests), ["tx_submit"]);
    });
}

#[test]
fn keys_and_values_stay_on_their_line_and_a_piped_value_is_unchanged() {
    on_one_node(async |testnet| {
        let odd = "x\nFORGED\t\u{202e}";
        assert_shown_as_text(&testnet.run(&["tx", "put", odd, odd, "--dry-run"]).await);
        testnet.run(&["tx", "put", odd, odd, "--json"]).await.json();
        for words in [&["state", "scan", "x"][..], &["state", "slot", odd], &["tx", "get", odd]] {
            assert_shown_as_text(&testnet.run(words).await);
        }
        assert_eq!(testnet.run(&["state", "get", odd]).await.stdout, format!("{odd}\n"));
        let said = testnet.run(&["state", "get", odd, "--json"]).await;
        assert_shown_as_text(&said);
        assert_eq!(said.json()["value"], odd);
    });
}

#[test]
fn a_nodes_names_and_errors_stay_text_of_bounded_size() {
    on_one_node(async |testnet| {
        let rename = |response: &mut Value| {
            let renamed = response.to_string().replace("\"n0\"", &json!(HOSTILE).to_string());
            *response = serde_json::from_str(&renamed).unwrap();
        };
        for command in ["status", "validator list", "chain epoch"] {
            assert_shown_as_text(&relayed(testnet, &Vec::from_iter(command.split(' ')), rename).await.0);
        }
        let advise = |response: &mut Value| {
            response["result"]["summary"] = HOSTILE.into();
            rename(response);
        };
        assert_shown_as_text(&relayed(testnet, &["explain"], advise).await.0);

        let long = HOSTILE.repeat(1_000);
        let fail = |response: &mut Value| {
            let error = json!({"code": 1, "message": long, "data": {"hint": long}});
            *response = json!({"jsonrpc": "2.0", "id": response["id"], "error": error});
        };
        let (said, _) = relayed(testnet, &["peers"], fail).await;
        assert_shown_as_text(&said);
        assert!(said.stderr.lines().count() == 1 && said.stderr.len() < 4_000, "{said:?}");

        let widen = |response: &mut Value| response["result"]["more"] = vec![json!({}); 20_000].into();
        let (said, _) = relayed(testnet, &["status"], widen).await;
        assert!(said.stderr.contains("too many values"), "{said:?}");
    });
}

#[tokio::test]
async fn a_hostile_document_gets_a_short_refusal() {
    let folder = tempfile::tempdir().unwrap();
    let (path, genesis) = (folder.path().join("proof.json"), "src/commands/verify/vectors/genesis.json");
    for (document, cause) in [
        (format!(r#"{{"proof":[{}0]}}"#, r#"{"a":0},"#.repeat(20_000)), "too many values"),
        (json!({ "proof": HOSTILE.repeat(1_000) }).to_string(), "expected"),
    ] {
        std::fs::write(&path, document).unwrap();
        let said = run(&["verify", text(&path), "--genesis", genesis]).await;
        assert!(said.stderr.contains(cause) && said.stderr.len() < 1_000, "{:.1000}", said.stderr);
    }
}

/// The relay adds the report, because the planner's counts refuse a simple loss first, with the same words.
#[test]
fn a_shard_that_reports_a_broken_channel_is_recovered_only_by_force() {
    let slot = Slot::take();
    let group_nodes = [(witan_types::GroupId(1), vec![0, 3])].into();
    let spec = Spec { validators: 4, shards: 2, group_nodes, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        crate::membership::epochs::govern(testnet, "chain upgrade").await;
        testnet.network.stop("n3").await.unwrap();
        let words = ["chain", "recover", "--group", "1", "--dry-run"];
        crate::harness::wait::until("the recovery can be planned", async || {
            let (said, _) = relayed(testnet, &words, |_| ()).await;
            crate::harness::wait::require(said.code == Some(0), said)
        })
        .await;
        let report = |response: &mut Value| {
            if let Some(hosted) = response.pointer_mut("/result/groups/1/hosted") {
                hosted["brokenChannels"] = json!([2]);
            }
        };
        let (said, _) = relayed(testnet, &words, report).await;
        assert!(said.code == Some(1) && said.stderr.contains("recovery of group 2 dropped"), "{said:?}");
        let (said, _) = relayed(testnet, &[&words[..], &["--force"]].concat(), report).await;
        assert_eq!(said.code, Some(0), "{said:?}");
    });
}
