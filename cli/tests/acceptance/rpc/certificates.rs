//! Renewal of a running node's certificate, and the checks before a restart.

use crate::harness::command::{finish, run, text, witan};
use crate::harness::http::get;
use crate::harness::network::signal;
use crate::harness::wait::{require, until};
use crate::node::signals::with_home;
use nix::sys::signal::Signal;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, chown, symlink};
use std::path::Path;
use witan_rpc::{Client, ClientOptions, TrustRoots};

const FIRST: &str = include_str!("../../../../rpc/tests/certificates/first.pem");
const EXPIRED: &str = include_str!("../../../../rpc/tests/certificates/expired.pem");

/// Replaces `tls/server.pem` as Kubernetes updates a secret: by swapping a link to its folder.
fn mount(home: &Path, version: &str, pem: &str) {
    let file = home.join(version).join("server.pem");
    fs::create_dir(home.join(version)).unwrap();
    fs::write(&file, pem).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
    symlink(version, home.join("next")).unwrap();
    fs::rename(home.join("next"), home.join("tls")).unwrap();
}

#[test]
fn an_expired_certificate_is_reported_and_renewed_without_a_restart() {
    with_home(async |testnet, home| {
        let entry = testnet.network.node("n0").unwrap();
        let connect = async || {
            let options = ClientOptions::default().roots(Some(TrustRoots::from_pem(FIRST).unwrap()));
            Client::with_options(&entry.rpc.replace("http:", "https:"), &options).unwrap().status().await
        };
        let shows = async |line: &str| {
            until(line, async || {
                let metrics = get(entry.metrics.trim_end_matches("/metrics"), "/metrics").await.body;
                require(metrics.as_str().unwrap().lines().any(|it| it == line), &metrics)
            })
            .await;
        };
        mount(home, "1", EXPIRED);
        run(&["config", "set", "rpc.tls=tls/server.pem", "--home", text(home), "--json"]).await.json();
        let doctor = run(&["doctor", "--home", text(home)]).await;
        assert!(doctor.code == Some(1) && doctor.stdout.contains("expired at 2021-01-01"), "{doctor:?}");
        let node = witan(&["start", "--home", text(home)]).spawn().unwrap();
        until("the node has started", async || require(home.join("data/admin.sock").exists(), ())).await;
        shows("witan_tls_certificate_not_after_seconds 1609459200").await;

        mount(home, "2", FIRST);
        shows("witan_tls_certificate_not_after_seconds 4733510400").await;
        connect().await.unwrap();
        mount(home, "3", "");
        shows("witan_reload_failed{setting=\"rpc.tls\"} 1").await;
        connect().await.unwrap();

        signal(node.id().unwrap(), Signal::SIGTERM);
        let log = finish(node).await.stderr;
        for words in ["expired at 2021-01-01", "not_after=2120-01-01", "cannot reload"] {
            assert_eq!(log.matches(words).count(), 1, "{words}: {log}");
        }
    });
}

#[test]
fn config_check_works_beside_a_running_node() {
    with_home(async |testnet, home| {
        let _node = witan(&["start", "--home", text(home)]).spawn().unwrap();
        testnet.ready("n0").await;
        run(&["config", "check", "--home", text(home), "--json"]).await.json();
        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let listen = format!("rpc.listen={}", taken.local_addr().unwrap());
        run(&["config", "set", &listen, "rpc.tls=typo.pem", "--home", text(home), "--json"]).await.json();
        fs::remove_file(home.join("keys/validator.key")).unwrap();
        let said = run(&["config", "check", "--home", text(home)]).await;
        for cause in ["rpc.listen", "No such file", "validator.key is missing"] {
            assert!(said.code == Some(1) && said.stderr.contains(cause), "{cause}: {said:?}");
        }
        assert!(!said.stderr.contains("p2p.listen"), "{said:?}");
    });
}

#[test]
fn a_local_node_with_tls_is_seen_to_start() {
    with_home(async |testnet, home| {
        mount(home, "1", FIRST);
        run(&["config", "set", "rpc.tls=tls/server.pem", "--home", text(home), "--json"]).await.json();
        let started = testnet.run(&["testnet", "start", "n0", "--json"]).await;
        testnet.run(&["testnet", "down", "--json"]).await.json();
        started.json();
    });
}

#[test]
fn checks_name_an_empty_certificate_and_leave_a_pipe_unread() {
    with_home(async |_, home| {
        fs::write(home.join("empty"), "").unwrap();
        assert!(std::process::Command::new("mkfifo").arg(home.join("pipe")).status().unwrap().success());
        for (setting, cause) in [("rpc.tls=empty", "no certificate"), ("rpc.tls=pipe", "read only once")] {
            run(&["config", "set", setting, "--home", text(home), "--json"]).await.json();
            let said = run(&["config", "check", "--home", text(home)]).await;
            assert!(said.stderr.contains(cause), "{said:?}");
            let said = run(&["doctor", "--home", text(home)]).await;
            assert!(said.stdout.contains(cause), "{said:?}");
        }
    });
}

/// Root gives away the home except for its lock. Any other caller keeps the home, and cannot write the lock either.
#[test]
fn checks_fail_on_a_lock_that_the_homes_user_cannot_write() {
    with_home(async |testnet, home| {
        for folder in [testnet.path(".").as_path(), testnet.network.folder()] {
            fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).unwrap();
        }
        fs::create_dir_all(home.join("data")).unwrap();
        for path in
            [".", "config.toml", "genesis.json", "data", "keys", "keys/node.key", "keys/validator.key"]
        {
            chown(home.join(path), Some(65534), None).ok();
        }
        fs::write(home.join("data/LOCK"), "").unwrap();
        fs::set_permissions(home.join("data/LOCK"), fs::Permissions::from_mode(0o400)).unwrap();
        let said = run(&["config", "check", "--home", text(home)]).await;
        assert!(said.code == Some(1) && said.stderr.contains("LOCK: Permission denied"), "{said:?}");
        let said = run(&["doctor", "--home", text(home)]).await;
        assert!(said.code == Some(1) && said.stdout.contains("LOCK: Permission denied"), "{said:?}");
    });
}
