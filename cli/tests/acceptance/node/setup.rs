//! The commands that prepare a node, with good and bad input. `deploy/tests` runs them on several hosts.

use crate::harness::command::{Said, finish, witan};
use crate::harness::network::{DEADLINE, Testnet, on_four_validators};
use crate::harness::wait::{require, until};
use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt as _;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use witan_types::EngineKind;

const FREE_PORTS: &str = "--set p2p.listen=127.0.0.1:0 --set rpc.listen=127.0.0.1:0 --set metrics.listen=off";

struct Folder(TempDir);

impl Folder {
    fn new() -> Folder {
        Folder(tempfile::tempdir().unwrap())
    }

    async fn run(&self, line: &str) -> Said {
        let mut command = witan(&line.split(' ').collect::<Vec<_>>());
        finish(command.current_dir(self.0.path()).spawn().unwrap()).await
    }

    async fn json(&self, line: &str) -> Value {
        self.run(&format!("{line} --json")).await.json()
    }

    /// Checks that a command fails with these words, and leaves a file as it was.
    async fn refuses(&self, line: &str, words: &str, file: &str) {
        let (before, said) = (self.read(file), self.run(line).await);
        assert!(said.code == Some(1) && said.stderr.contains(words), "{line}: {said:?}");
        assert_eq!(self.read(file), before, "{line}");
    }

    /// Runs a node until it has started.
    async fn start_log(&self, home: &str) -> String {
        let mut node = witan(&["start", "--home", home]).current_dir(self.0.path()).spawn().unwrap();
        let (mut stderr, mut log) = (BufReader::new(node.stderr.take().unwrap()), String::new());
        while !log.contains(r#""started""#) {
            let read = tokio::time::timeout(DEADLINE, stderr.read_line(&mut log)).await;
            assert!(matches!(read, Ok(Ok(1..))), "{log}");
        }
        node.kill().await.unwrap();
        log
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }
}

#[tokio::test]
async fn a_genesis_is_built_from_identities_and_mistakes_change_nothing() {
    let (folder, file) = (Folder::new(), "genesis.json");
    let keys = folder.json("init --home v0 --plain --set node.name=v0").await["keys"].clone();
    folder.json("genesis new acme").await;
    folder.refuses("genesis new other", "exists", file).await;
    folder.refuses("genesis check genesis.json", "validators", file).await;
    folder.refuses("genesis add-validator v0/identity.json v0/identity.json", "already listed", file).await;
    folder.refuses("genesis add-validator v0/keys/validator.key", "identity.json", file).await;
    folder.json("genesis add-validator v0/identity.json").await;
    let report = folder.json("genesis check genesis.json").await;
    let warnings = report["warnings"].to_string();
    assert!(warnings.contains("no operators") && warnings.contains("no fault tolerance"), "{warnings}");

    let joined = folder.json("init --home v0 --chain genesis.json").await;
    assert_eq!((&joined["chain"], &joined["keys"]), (&report["chain"], &keys));
    folder.refuses("init --home v0 --chain genesis.json", "exists", "v0/keys/validator.key").await;
    folder.refuses("genesis add-account v0/keys/node.key --operator --threshold 2", "threshold", file).await;
    std::fs::create_dir_all(folder.0.path().join("v0/data/ledger")).unwrap();
    let late = "genesis add-account v0/keys/node.key --operator --genesis v0/genesis.json";
    folder.refuses(late, "a node that has run", "v0/genesis.json").await;
}

#[tokio::test]
async fn genesis_check_doctor_and_the_log_warn_of_an_open_network() {
    const OPEN: &str = "not permissioned";
    for (flag, is_open) in [("", true), (" --permissioned", false)] {
        let folder = Folder::new();
        folder.json(&format!("init --home v0 --plain {FREE_PORTS}")).await;
        folder.json(&format!("genesis new acme{flag}")).await;
        folder.json("genesis add-validator v0/identity.json").await;
        folder.json("init --home v0 --chain genesis.json").await;
        let report = folder.json("genesis check").await;
        assert_eq!(report["warnings"].to_string().contains(OPEN), is_open, "{report}");

        // The exit code also depends on the checks of this machine.
        let report: Value =
            serde_json::from_str(&folder.run("doctor --home v0 --json").await.stdout).unwrap();
        let check = report["checks"].as_array().unwrap().iter().find(|it| it["name"] == "P2P exposure");
        assert_eq!(check.unwrap()["verdict"], if is_open { "warning" } else { "ok" }, "{report}");

        let log = folder.start_log("v0").await;
        assert_eq!(log.lines().any(|line| line.contains("WARN") && line.contains(OPEN)), is_open, "{log}");
    }
}

#[tokio::test]
async fn every_step_to_a_running_node_says_that_its_genesis_is_a_devnet() {
    for is_devnet in [true, false] {
        let folder = Folder::new();
        folder.json(&format!("init --home v0 --plain {FREE_PORTS}")).await;
        folder.json("genesis new acme --permissioned").await;
        let genesis =
            folder.read("genesis.json").replace(r#""devnet": false"#, &format!(r#""devnet": {is_devnet}"#));
        folder.write("genesis.json", &genesis);
        for line in [
            "genesis add-validator v0/identity.json",
            "genesis check",
            "init --home v0 --chain genesis.json",
            "config check --home v0",
            "doctor --home v0",
        ] {
            let Said { stdout, stderr, .. } = folder.run(line).await;
            assert_eq!((stdout + &stderr).contains("forced write"), is_devnet, "{line}");
        }
        assert_eq!(folder.start_log("v0").await.contains("forced write"), is_devnet);
    }
}

#[tokio::test]
async fn a_name_that_no_later_validator_may_have_is_not_added_to_a_genesis_but_still_opens() {
    let (folder, file) = (Folder::new(), "genesis.json");
    folder.json("init --home v0 --plain --set node.name=alice").await;
    folder.json("genesis new acme").await;
    for name in ["", r"a\nb"] {
        folder.write("bad.json", &folder.read("v0/identity.json").replace("alice", name));
        folder.refuses("genesis add-validator bad.json", "control characters", file).await;
    }
    folder.json("genesis add-validator v0/identity.json").await;
    folder.write(file, &folder.read(file).replace("alice", r"a\nb"));
    folder.json("genesis check").await;
}

#[tokio::test]
async fn a_new_genesis_scales_its_timeouts_and_a_check_names_those_that_cannot_work() {
    let folder = Folder::new();
    let scaled = folder.json("genesis new acme --genesis scaled.json --set blockTimeMs=6000").await;
    let expected = witan_types::genesis::Parameters::for_block_time(6_000);
    assert_eq!(scaled["genesis"]["parameters"], json!(expected));
    folder.json("genesis new acme --genesis given.json --set blockTimeMs=500 --set maxTimeoutMs=1000").await;

    let said = folder.run("genesis new acme --set blockTimeMs=6000 --set prepareTimeoutMs=5000").await;
    let advice = "prepareTimeoutMs must be at least 12100";
    assert!(said.code == Some(0) && said.stderr.contains(advice), "{said:?}");
    folder.json("init --home v0 --plain").await;
    folder.json("genesis add-validator v0/identity.json").await;
    assert!(folder.json("genesis check").await["warnings"].to_string().contains(advice));
}

#[tokio::test]
async fn settings_are_validated_before_they_are_written() {
    let (folder, file) = (Folder::new(), "home/config.toml");
    folder.json("init --home home --plain").await;
    folder.refuses("config set --home home rpc.max_bach=5", "rpc.max_batch", file).await;
    folder
        .refuses("config set --home home rpc.max_batch=5 p2p.advertise=0.0.0.0:1", "p2p.advertise", file)
        .await;
    folder.refuses("config set --home home rpc.tls_key=key.pem", "needs rpc.tls", file).await;
    folder.json("config set --home home rpc.max_batch=5").await;
    assert_eq!(folder.json("config explain rpc.max_batch --home home").await["value"], 5);
    assert_eq!(folder.json("config show --changed --home home").await.as_array().unwrap().len(), 1);
    folder.write(file, "[rpc]\nmax_batch = \"x\"\n[log]\nlevl = 1\n");
    for problem in ["rpc.max_batch", "log.levl"] {
        folder.refuses("config check --home home", problem, file).await;
    }
    folder.write(file, "[rpc]\nmax_batch\n");
    folder.refuses("config set --home home rpc.max_batch=5", "line 2", file).await;
    let link = folder.0.path().join(file);
    std::fs::remove_file(&link).unwrap();
    std::os::unix::fs::symlink("unmounted.toml", &link).unwrap();
    assert!(folder.run("config set --home home rpc.max_batch=5").await.code == Some(1) && link.is_symlink());
}

#[tokio::test]
async fn keys_are_exchanged_in_the_format_of_rfc_8410() {
    let folder = Folder::new();
    // The example of section 10.3.
    let body = "MC4CAQAwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhC";
    let pem = format!("-----BEGIN PRIVATE KEY-----\n{body}\n-----END PRIVATE KEY-----\n");
    folder.write("in.pem", &pem.replace('\n', " \r\n"));
    let public = folder.json("keys import in.pem --out a.key --plain").await["public"].clone();
    assert_eq!(public, "0x19bf44096984cdfe8541bac167dc3b96c85086aa30b6b6cb0c5c38ad703166e1");
    assert_eq!(folder.run("keys export a.key --out -").await.stdout, pem);
    folder.json("keys export a.key --out seed --format hex").await;
    assert_eq!(folder.0.path().join("seed").metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(folder.json("keys import seed --out b.key --plain").await["public"], public);
    folder.refuses("keys export a.key --out b.key", "exists", "b.key").await;
    folder.refuses("keys import typo.pem --out c.key --plain", "No such file", "b.key").await;
    folder.write("cut.pem", &pem.replace("VhC", ""));
    let said = folder.run("keys import cut.pem --out c.key --plain").await;
    assert!(said.code == Some(1) && !said.stderr.contains(&body[20..40]), "{said:?}");
}

#[tokio::test]
async fn doctor_reports_every_failed_check() {
    let folder = Folder::new();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = format!("--set p2p.listen={} --set rpc.listen=127.0.0.1:0", taken.local_addr().unwrap());
    let reserve = format!("--set rpc.tls=missing.pem --set storage.min_free_bytes={}", 1_u64 << 60);
    folder.json(&format!("init --home home --plain --set metrics.listen=off {listen} {reserve}")).await;
    let readable = std::fs::Permissions::from_mode(0o644);
    std::fs::set_permissions(folder.0.path().join("home/keys/node.key"), readable).unwrap();
    let report = folder.run("doctor --home home --json").await.json_after(1);
    let checks = report["checks"].as_array().unwrap().iter();
    let failed: Vec<&Value> = checks.filter(|it| it["verdict"] == "failed").map(|it| &it["name"]).collect();
    assert_eq!(
        json!(failed),
        json!(["genesis", "keys", "disk space", "ports", "RPC exposure", "certificate"]),
        "{report}"
    );
}

#[test]
fn status_and_peers_follow_a_paused_validator() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        let url = testnet.client("n0").url().to_owned();
        until("n0 votes", async || {
            let status = crate::harness::command::run(&["status", "--rpc", &url]).await;
            require(status.stdout.starts_with("n0: ready; validator, voting"), &status)
        })
        .await;
        testnet.run(&["testnet", "fault", "pause", "n3", "--json"]).await.json();
        until("n3 is suspected", async || {
            let peers = crate::harness::command::run(&["peers", "--rpc", &url, "--json"]).await.json();
            let is_suspected = |it: &Value| it["name"] == "n3" && it["suspicion"].as_u64() >= Some(8);
            require(peers["items"].as_array().unwrap().iter().any(is_suspected), &peers)
        })
        .await;
        testnet.run(&["testnet", "fault", "heal", "--json"]).await.json();
    });
}
