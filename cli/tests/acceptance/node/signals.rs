//! Signals in each phase of a node's life, and a log that nobody reads.

use crate::harness::command::{finish, run, text, witan};
use crate::harness::http::get;
use crate::harness::network::{DEADLINE, Testnet, binary, signal};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, satisfying, until};
use nix::sys::signal::Signal;
use nix::sys::termios::{LocalFlags, tcgetattr};
use serde_json::json;
use std::io::{ErrorKind, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::unix::pipe::{OpenOptions, Sender};
use tokio::process::{Child, Command};
use witan_testnet::local::Spec;

/// Runs a story on the home of a single validator that is not running.
pub(crate) fn with_home(story: impl AsyncFn(&Testnet, &Path)) {
    let slot = Slot::take();
    let spec = Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() };
    crate::harness::network::runtime().block_on(async {
        let testnet = Testnet::make(spec);
        story(&testnet, &testnet.network.node("n0").unwrap().home).await;
    });
}

/// An output whose buffer is full, and its reading end.
fn full_output() -> (Stdio, UnixStream) {
    let (mut writer, reader) = UnixStream::pair().unwrap();
    writer.set_nonblocking(true).unwrap();
    let full = std::iter::repeat_with(|| writer.write(b"\n")).find_map(Result::err).unwrap();
    assert_eq!(full.kind(), ErrorKind::WouldBlock);
    writer.set_nonblocking(false).unwrap();
    (OwnedFd::from(writer).into(), reader)
}

async fn exit_code(child: &mut Child) -> Option<i32> {
    tokio::time::timeout(DEADLINE, child.wait()).await.expect("the process ends").unwrap().code()
}

async fn commits(testnet: &Testnet) {
    testnet.ready("n0").await;
    testnet.put("n0", "key", "value").await;
}

#[test]
fn a_node_whose_log_is_not_read_commits_and_stops_in_order() {
    with_home(async |testnet, home| {
        let (output, _unread) = full_output();
        let mut node = witan(&["start", "--home", text(home)]).stderr(output).spawn().unwrap();
        commits(testnet).await;
        signal(node.id().unwrap(), Signal::SIGTERM);
        assert_eq!(exit_code(&mut node).await, Some(0));
    });
}

#[test]
fn a_node_starts_although_its_warnings_are_not_read() {
    with_home(async |testnet, home| {
        let (output, _unread) = full_output();
        let mut start =
            witan(&["start", "--home", text(home), "--set", "log.level=warn", "--log-level", "info"]);
        start.envs((0..500).map(|number| (format!("WITAN_UNKNOWN_{number}"), "1")));
        let mut node = start.stderr(output).spawn().unwrap();
        commits(testnet).await;
        signal(node.id().unwrap(), Signal::SIGTERM);
        assert_eq!(exit_code(&mut node).await, Some(0));
    });
}

#[test]
fn dropped_log_lines_are_counted_and_reported_when_the_reader_returns() {
    with_home(async |testnet, home| {
        let (output, reader) = full_output();
        let mut start = witan(&["start", "--home", text(home), "--set", "log.format=json"]);
        let _node = start.stderr(output).spawn().unwrap();
        commits(testnet).await;
        // Each call logs its filter, which makes for 2 MB of lines.
        let filter = format!("witan=info,{}=off", "x".repeat(20_000));
        for _ in 0..100 {
            set_log_filter(home, &filter).await;
        }
        let address = testnet.network.node("n0").unwrap().metrics.trim_end_matches("/metrics");
        let dropped = until("dropped lines are counted", async || {
            let metrics = get(address, "/metrics").await.body;
            let mut lines = metrics.as_str().unwrap().lines();
            let dropped = lines.find_map(|line| line.strip_prefix("witan_log_lines_dropped_total "));
            satisfying(dropped.ok_or("the metric is missing")?.parse::<u64>()?, |count| *count > 0)
        })
        .await;

        reader.set_nonblocking(true).unwrap();
        let mut log = BufReader::new(tokio::net::UnixStream::from_std(reader).unwrap()).lines();
        let report = async {
            loop {
                let line = log.next_line().await.unwrap().unwrap();
                if line.contains("log lines were dropped") {
                    return serde_json::from_str::<serde_json::Value>(&line).unwrap();
                }
            }
        };
        let report = tokio::time::timeout(DEADLINE, report).await.unwrap();
        assert!(report["dropped"].as_u64().unwrap() >= dropped, "{report}");
    });
}

async fn set_log_filter(home: &Path, filter: &str) {
    let body =
        json!({"jsonrpc": "2.0", "id": 1, "method": "admin_setLogFilter", "params": [filter]}).to_string();
    let head =
        "POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: application/json\r\n";
    let mut socket = tokio::net::UnixStream::connect(home.join("data/admin.sock")).await.unwrap();
    socket.write_all(format!("{head}Content-Length: {}\r\n\r\n{body}", body.len()).as_bytes()).await.unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await.unwrap();
    assert!(answer.contains("\"result\""), "{answer}");
}

#[test]
fn a_node_that_fails_exits_although_its_error_is_not_read() {
    with_home(async |_, home| {
        for json in [&[][..], &["--json"]] {
            let ((stdout, _unread), (stderr, _also_unread)) = (full_output(), full_output());
            let mut start = witan(&["start", "--home", text(home), "--set", "no.such=setting"]);
            let mut node = start.args(json).stdout(stdout).stderr(stderr).spawn().unwrap();
            assert_eq!(exit_code(&mut node).await, Some(1));
        }
    });
}

/// Starts a node that blocks in its startup, on a named pipe in place of its genesis; returns the pipe's writing end too.
async fn blocked_in_startup(home: &Path) -> (Child, Sender) {
    let genesis = home.join("genesis.json");
    std::fs::remove_file(&genesis).unwrap();
    assert!(Command::new("mkfifo").arg(&genesis).status().await.unwrap().success());
    let node = witan(&["start", "--home", text(home)]).spawn().unwrap();
    let pipe =
        until("the node opens its genesis", async || Ok(OpenOptions::new().open_sender(&genesis)?)).await;
    (node, pipe)
}

#[test]
fn a_node_that_is_still_starting_exits_cleanly_on_sigterm_and_sigint() {
    with_home(async |_, home| {
        for stop in [Signal::SIGTERM, Signal::SIGINT] {
            let (node, _pipe) = blocked_in_startup(home).await;
            signal(node.id().unwrap(), stop);
            let said = finish(node).await;
            assert!(said.code == Some(0) && said.stderr.contains("stopped while starting"), "{said:?}");
        }
    });
}

#[test]
fn sighup_and_sigxfsz_end_neither_a_starting_nor_a_serving_node() {
    with_home(async |testnet, home| {
        let genesis = std::fs::read(home.join("genesis.json")).unwrap();
        let (node, mut pipe) = blocked_in_startup(home).await;
        let send_both = || [Signal::SIGHUP, Signal::SIGXFSZ].map(|it| signal(node.id().unwrap(), it));
        send_both();
        pipe.write_all(&genesis).await.unwrap();
        drop(pipe);
        commits(testnet).await;
        send_both();
        commits(testnet).await;
        signal(node.id().unwrap(), Signal::SIGINT);
        let said = finish(node).await;
        assert!(said.code == Some(0) && said.stderr.contains("stopped\n"), "{said:?}");
    });
}

/// `setsid` of util-linux makes a pseudo-terminal the node's controlling terminal.
#[cfg(target_os = "linux")]
#[test]
fn a_signal_at_the_password_prompt_restores_the_terminal() {
    with_home(async |testnet, home| {
        let (encrypted, password) = (testnet.path("encrypted"), testnet.path("password"));
        std::fs::write(&password, "a long password").unwrap();
        let chain = home.join("genesis.json");
        let init = ["init", "--follower", "--home", text(&encrypted), "--chain", text(&chain)];
        assert_eq!(run(&[&init[..], &["--password-file", text(&password)]].concat()).await.code, Some(0));
        for stop in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
            let terminal = nix::pty::openpty(None, None).unwrap();
            let echoes = || tcgetattr(&terminal.master).unwrap().local_flags.contains(LocalFlags::ECHO);
            let side = || terminal.slave.try_clone().unwrap();
            let mut start = Command::new("setsid");
            start
                .args(["--ctty", binary(), "start", "--home", text(&encrypted)])
                .env_remove("WITAN_KEY_PASSWORD_FILE");
            let mut node = start.stdin(side()).stderr(side()).kill_on_drop(true).spawn().unwrap();
            until("the prompt turns echo off", async || require(!echoes(), "the terminal still echoes"))
                .await;
            signal(node.id().unwrap(), stop);
            assert_eq!((exit_code(&mut node).await, echoes()), (Some(0), true), "{stop}");
        }
    });
}
