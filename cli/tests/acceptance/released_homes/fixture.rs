//! One network of a release, unpacked into a temporary folder and moved to free ports.

use super::{ADVICE, files};
use crate::harness::command::{Said, finish};
use crate::harness::http;
use crate::harness::network::{DEADLINE, Testnet};
use crate::harness::wait::{Unmet, require_eq, until};
use regex::{Captures, Regex};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs;
use std::path::Path;
use std::process::Command;

/// `expected.json`: what the released binary left in the homes, and what it answered from them.
#[derive(Deserialize)]
pub(super) struct Expected {
    /// The node that gave the answers, restarted alone after the kill.
    pub(super) witness: String,
    /// The account of the encrypted key.
    pub(super) account: String,
    /// A key prefix for each user group.
    pub(super) tags: Vec<String>,
    pub(super) import: Import,
    /// Group, height, id and state root of a block that the witness executed and did not seal.
    pub(super) unsealed: Value,
    pub(super) pending: Vec<Pending>,
    pub(super) proofs: Vec<Proof>,
    /// Answers that hold for the witness until the network continues.
    pub(super) latest: Vec<Answer>,
    /// Answers about sealed history, which hold for every node at any time.
    pub(super) pinned: Vec<Answer>,
    /// Replaces `pinned` for the nodes that were pruned or restored from a snapshot.
    #[serde(default)]
    pub(super) truncated: BTreeMap<String, Vec<Answer>>,
    /// Commands that read the stopped homes, the snapshot and the export, in order.
    #[serde(default)]
    pub(super) offline: Vec<Offline>,
    /// The snapshot's file name. Release 0.1.0 has none.
    pub(super) snapshot: Option<String>,
    /// Present from protocol version 5 on.
    pub(super) applications: Option<Applications>,
}

/// A command line with its JSON output.
#[derive(Deserialize)]
pub(super) struct Offline {
    pub(super) command: String,
    pub(super) result: Value,
}

/// Keys whose behaviour depends on stored records besides their values.
#[derive(Deserialize)]
pub(super) struct Applications {
    /// Keys whose TTL ended after the kill.
    pub(super) expiring: Vec<String>,
    /// A key that only development account 1 may write.
    pub(super) protected: String,
    /// A counter with the value 2, in a slot that has moved.
    pub(super) moved: String,
    /// A counter contract that stands at 2. Present from protocol version 6 on.
    pub(super) contract: Option<String>,
}

/// An interrupted import.
#[derive(Deserialize)]
pub(super) struct Import {
    /// Records in the file.
    pub(super) records: u64,
    /// Records that the journal lists as committed.
    pub(super) done: u64,
}

/// A cross-shard transaction that appends `item` to each of `keys`, and still holds a lock in `participant`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Pending {
    pub(super) tx_id: String,
    /// Whether its coordinator had committed it.
    pub(super) decided: bool,
    pub(super) keys: Vec<String>,
    pub(super) item: String,
    pub(super) participant: u32,
}

/// A document for `witan verify`, with the command that made it and the release's verdict.
#[derive(Deserialize)]
pub(super) struct Proof {
    pub(super) command: String,
    pub(super) document: Value,
    pub(super) verdict: Value,
}

/// A JSON-RPC call with its result.
#[derive(Deserialize)]
pub(super) struct Answer {
    pub(super) method: String,
    pub(super) params: Value,
    pub(super) result: Value,
}

pub(super) struct Fixture {
    pub(super) testnet: Testnet,
    pub(super) expected: Expected,
    label: String,
    started: Vec<String>,
}

impl Fixture {
    pub(super) fn unpack(source: &Path, port_base: u16) -> Fixture {
        let folder = tempfile::tempdir().unwrap();
        let archive = source.join("homes.tar.gz");
        let tar = Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(folder.path()).status();
        assert!(tar.expect("tar is installed").success(), "tar can't unpack {}", archive.display());
        relocate(&folder.path().join("local"), port_base);
        let mut testnet = Testnet::open(folder);
        // A signer's key is encrypted.
        let password = testnet.path("password.txt");
        testnet.network.set_environment("WITAN_KEY_PASSWORD_FILE", password.to_str().unwrap());
        Fixture {
            testnet,
            expected: files::read_json(&source.join("expected.json")),
            label: files::label(source),
            started: Vec::new(),
        }
    }

    /// A failure message that names the fixture and the rule.
    pub(super) fn problem(&self, what: impl Display) -> String {
        format!("{}: {what}\n{ADVICE}", self.label)
    }

    /// Creates a follower that executes every block it lacks, though some peers have pruned theirs.
    pub(super) fn add_follower(&mut self) -> String {
        let follower = self.testnet.network.add_follower().unwrap();
        self.testnet.network.configure(&follower, "[sync]\nmode = \"blocks\"\n").unwrap();
        follower
    }

    /// Starts these nodes, and waits until each has opened all groups.
    pub(super) async fn start(&mut self, nodes: &[String]) {
        for node in nodes {
            self.testnet.network.start(node).unwrap();
            self.started.push(node.clone());
        }
        if let Err(error) = self.testnet.network.wait_answering(nodes, DEADLINE).await {
            panic!("{}", self.problem(format!("a node does not start: {error}")));
        }
        let groups = self.testnet.network.description().groups.len();
        for node in nodes {
            self.until(&format!("{node} opens all groups"), async || {
                require_eq(self.testnet.client(node).status().await?.groups.len(), groups)
            })
            .await;
        }
    }

    /// Waits for `condition`, and fails at once if a node exits.
    pub(super) async fn until<T>(&self, what: &str, condition: impl AsyncFn() -> Result<T, Unmet>) -> T {
        until(&self.problem(what), async || {
            self.assert_running();
            condition().await
        })
        .await
    }

    fn assert_running(&self) {
        let network = &self.testnet.network;
        if let Some(node) = self.started.iter().find(|node| !network.is_running(node)) {
            let error = network.error_of(node).unwrap_or_else(|| "see its log".to_owned());
            panic!("{}", self.problem(format!("{node} exited: {error}")));
        }
    }

    /// The result of a call, as untyped JSON: the current client's types would hide a renamed field.
    pub(super) async fn call(&self, node: &str, method: &str, params: Value) -> Value {
        self.assert_running();
        let rpc = &self.testnet.network.node(node).unwrap().rpc;
        let mut body = http::call(rpc, method, params.clone()).await.body;
        let result = body.get_mut("result").map(Value::take);
        result.unwrap_or_else(|| panic!("{}", self.problem(format!("{method} {params} on {node}: {body}"))))
    }

    /// The newest value of a key on a node.
    pub(super) async fn value(&self, node: &str, key: &str) -> Value {
        self.call(node, "state_get", json!({"key": key, "encoding": "utf8"})).await["value"].take()
    }

    /// Runs a command with `--json` in the fixture's folder.
    pub(super) async fn attempt(&self, arguments: &[&str]) -> Said {
        let mut command = self.testnet.command(arguments);
        command.arg("--json").current_dir(self.testnet.path(""));
        command.env("WITAN_KEY_PASSWORD_FILE", self.testnet.path("password.txt"));
        finish(command.spawn().unwrap()).await
    }

    /// Returns the JSON output of a command that must succeed.
    pub(super) async fn run(&self, arguments: &[&str]) -> Value {
        let said = self.attempt(arguments).await;
        assert!(said.code == Some(0), "{}", self.problem(format!("witan {}: {said:?}", arguments.join(" "))));
        said.json()
    }
}

/// Points `testnet.json` and the nodes' configurations at this folder and at ports from `port_base`. It edits them as
/// untyped JSON and text, so the current binary reads the fields that the release wrote.
fn relocate(network: &Path, port_base: u16) {
    let path = network.join("testnet.json");
    let mut description: Value = files::read_json(&path);
    let (mut ports, mut with_addresses) = (BTreeMap::new(), vec![path.clone()]);
    for (node, first) in
        description["nodes"].as_array_mut().unwrap().iter_mut().zip((port_base..).step_by(10))
    {
        let home = network.join(node["name"].as_str().unwrap());
        for (port, new) in node["ports"].as_array_mut().unwrap().iter_mut().zip(first..) {
            ports.insert(port.to_string(), new);
            *port = new.into();
        }
        // The documented step for a validator's home that was copied: "Moving a home" in docs/recovery.md.
        fs::remove_file(home.join("data/consensus/ORIGINAL")).unwrap();
        let signer = network.join(format!("{}-signer", node["name"].as_str().unwrap()));
        if signer.exists() {
            fs::remove_file(signer.join("data/state/ORIGINAL")).unwrap();
        }
        with_addresses.push(home.join("config.toml"));
        node["home"] = json!(home);
    }
    fs::write(&path, description.to_string()).unwrap();
    let address = Regex::new(r"127\.0\.0\.1:([0-9]+)").unwrap();
    for path in with_addresses {
        let text = fs::read_to_string(&path).unwrap();
        let moved = address.replace_all(&text, |found: &Captures<'_>| {
            // Addresses in comments are examples.
            ports.get(&found[1]).map_or_else(|| found[0].to_owned(), |port| format!("127.0.0.1:{port}"))
        });
        fs::write(&path, moved.as_bytes()).unwrap();
    }
}
