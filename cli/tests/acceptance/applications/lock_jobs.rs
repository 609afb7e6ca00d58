//! The processes under `witan lock`, abandoned attempts, and skewed clocks.

use super::writer;
use crate::harness::command::finish;
use crate::harness::network::{Testnet, binary, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, satisfying, until};
use crate::membership::epochs::json;
use nix::sys::signal::Signal;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use witan_rpc::At;
use witan_testnet::local::Spec;
use witan_testnet::unix_ms;

const HOUR: Duration = Duration::from_secs(3_600);
/// Needs a moment to save its work after a signal. It also ends when the test's folder is removed.
const WORKER: &str = r#"exec >/dev/null 2>&1
trap "${1-sleep 0.2 && echo yes >saved; exit}" TERM INT
echo $$ >worker; while [ -e worker ]; do sleep 0.05; done"#;

#[test]
fn a_lock_covers_every_process_of_its_job_and_nothing_else() {
    let slot = Slot::take();
    tell_story(Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() }, async |testnet| {
        json(testnet, "chain upgrade").await;
        std::fs::write(testnet.path("worker.sh"), WORKER).unwrap();
        sharing!(testnet:
            a_daemon_gets_its_grace_period_before_the_release,
            a_worker_finishes_its_cleanup_after_its_wrapper_has_ended,
            a_daemon_dies_if_the_lock_is_lost_or_its_holder_is_killed_or_suspended,
            signals_are_forwarded_unless_they_are_ignored,
            a_job_reads_the_terminal_and_ctrl_c_reaches_all_its_groups,
            an_ignored_sigchld_does_not_hide_the_exit_code,
            a_timeout_of_zero_takes_only_a_free_lock,
            a_cancelled_attempt_never_gets_its_ttl,
            a_holder_stays_inside_its_lease_by_its_own_clock,
        );
    });
}

#[test]
fn a_command_that_timed_out_in_an_outage_does_not_keep_the_lock() {
    let slot = Slot::take();
    tell_story(Spec { validators: 2, port_base: slot.port_base(), ..Spec::default() }, async |testnet| {
        json(testnet, "chain upgrade").await;
        let rpc = testnet.network.node("n0").unwrap().rpc.clone();
        until("n0 admits a TTL", async || {
            let said = testnet.run(&["tx", "put", "before", "v", "--ttl", "1h", "--rpc", &rpc]).await;
            require(said.code == Some(0), said)
        })
        .await;
        testnet.network.stop("n1").await.unwrap();
        let mut lock = testnet.command(&["lock", "late", "--ttl", "1h", "--timeout", "2s", "--rpc", &rpc]);
        let said = finish(lock.args(["--", "true"]).spawn().unwrap()).await;
        assert!(said.stderr.contains("timed out"), "{said:?}");
        testnet.network.start("n1").unwrap();
        testnet.put("n0", "after", "v").await;
        let held = testnet.client("n0").state(b"late", At::Latest, false).await.unwrap();
        assert!(held.expires_at_ms < Some(unix_ms() + 60_000), "more than a short claim: {held:?}");
    });
}

/// Runs a script under the lock `name`, in a folder of that name. `wrapper` executes `witan`.
fn job(testnet: &Testnet, wrapper: &[&str], name: &str, ttl: &str, script: &str) -> Command {
    std::fs::create_dir(testnet.path(name)).unwrap();
    let mut command = Command::new("env");
    command
        .args(wrapper)
        .arg(binary())
        .args(testnet.command(&["lock", name, "--ttl", ttl]).as_std().get_args());
    command.args(["--", "sh", "-c", script]).current_dir(testnet.path(name)).env_remove("WITAN_RPC");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

async fn written(testnet: &Testnet, path: &str) -> String {
    let read = || std::fs::read_to_string(testnet.path(path)).unwrap_or_default();
    until(path, async || satisfying(read(), |line| line.ends_with('\n'))).await.trim().to_owned()
}

fn is_running(pid: &str) -> bool {
    // A zombie has no command line.
    std::fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| !line.is_empty())
}

async fn ends_with_saved_work(testnet: &Testnet, name: &str, holder: Child, code: i32) {
    let said = finish(holder).await;
    assert_eq!((said.code, testnet.path(name).join("saved").exists()), (Some(code), true), "{said:?}");
    assert!(!is_running(&written(testnet, &format!("{name}/worker")).await));
}

async fn a_daemon_gets_its_grace_period_before_the_release(testnet: &Testnet) {
    let inherited = r#"(until [ -s worker ]; do sleep 0.05; done; sleep 60 & echo $! >inherited) >/dev/null 2>&1 &
        exec "$@""#;
    let script = "(env -i setsid sh ../worker.sh &); until [ -s inherited ]; do sleep 0.05; done; exit 7";
    let holder = job(testnet, &["sh", "-c", inherited, "sh"], "daemon", "1h", script).spawn().unwrap();
    ends_with_saved_work(testnet, "daemon", holder, 7).await;
    let inherited = written(testnet, "daemon/inherited").await;
    assert!(is_running(&inherited), "the orphan of an inherited child is not part of the job");
    signal(inherited.parse().unwrap(), Signal::SIGKILL);
}

async fn an_ignored_sigchld_does_not_hide_the_exit_code(testnet: &Testnet) {
    let said =
        finish(job(testnet, &["--ignore-signal=CHLD"], "reaped", "1h", "exit 7").spawn().unwrap()).await;
    assert_eq!(said.code, Some(7), "{said:?}");
}

async fn a_worker_finishes_its_cleanup_after_its_wrapper_has_ended(testnet: &Testnet) {
    let holder = job(testnet, &[], "wrapped", "1h", "sh ../worker.sh; true").spawn().unwrap();
    written(testnet, "wrapped/worker").await;
    signal(holder.id().unwrap(), Signal::SIGTERM);
    ends_with_saved_work(testnet, "wrapped", holder, 143).await;
}

async fn a_daemon_dies_if_the_lock_is_lost_or_its_holder_is_killed_or_suspended(testnet: &Testnet) {
    let case = |(name, fault): (&'static str, Option<Signal>)| async move {
        let holder =
            job(testnet, &[], name, "3s", "(setsid sh ../worker.sh '' &); sleep 600").spawn().unwrap();
        let (pid, worker) = (holder.id().unwrap(), written(testnet, &format!("{name}/worker")).await);
        match fault {
            Some(fault) => signal(pid, fault),
            None => drop(json(testnet, &format!("tx delete {name}")).await),
        }
        until("the daemon is killed", async || require(!is_running(&worker), name)).await;
        signal(pid, Signal::SIGCONT);
        let said = finish(holder).await;
        assert!(fault == Some(Signal::SIGKILL) || said.stderr.contains("lost the lock"), "{said:?}");
    };
    let faults = [("lost", None), ("killed", Some(Signal::SIGKILL)), ("suspended", Some(Signal::SIGSTOP))];
    futures::future::join_all(faults.map(case)).await;
}

async fn signals_are_forwarded_unless_they_are_ignored(testnet: &Testnet) {
    let script = "trap 'echo hup' HUP; trap 'echo >usr1' USR1; trap 'exit 5' USR2; echo >ready
        while [ -e ready ]; do sleep 0.05; done";
    for (wrapper, name, printed) in [("--default-signal=HUP", "hup", "hup\n"), ("nohup", "nohup", "")] {
        let holder = job(testnet, &[wrapper], name, "1h", script).spawn().unwrap();
        written(testnet, &format!("{name}/ready")).await;
        signal(holder.id().unwrap(), Signal::SIGHUP);
        signal(holder.id().unwrap(), Signal::SIGUSR1);
        written(testnet, &format!("{name}/usr1")).await;
        signal(holder.id().unwrap(), Signal::SIGUSR2);
        let said = finish(holder).await;
        assert_eq!((said.code, said.stdout.as_str()), (Some(5), printed), "{said:?}");
    }
}

async fn a_job_reads_the_terminal_and_ctrl_c_reaches_all_its_groups(testnet: &Testnet) {
    let terminal = nix::pty::openpty(None, None).unwrap();
    let script = "trap 'exit 3' INT; read -r line; setsid sh ../worker.sh; true";
    let holder =
        job(testnet, &["setsid", "--ctty"], "terminal", "1h", script).stdin(terminal.slave).spawn().unwrap();
    nix::unistd::write(&terminal.master, b"go\n").unwrap();
    written(testnet, "terminal/worker").await;
    nix::unistd::write(&terminal.master, b"\x03").unwrap();
    ends_with_saved_work(testnet, "terminal", holder, 3).await;
}

async fn a_timeout_of_zero_takes_only_a_free_lock(testnet: &Testnet) {
    let mut once = testnet.command(&["lock", "once", "--timeout", "0s", "--json"]);
    once.args(["--", "printenv", "WITAN_LOCK_TOKEN_TEXT"]);
    let said = finish(once.spawn().unwrap()).await;
    let padded = format!("{:0>39}", said.json()["token"].as_str().unwrap());
    assert!(said.json()["tokenText"] == padded && said.stderr.contains(&padded), "{said:?}");
    writer(testnet, 0).await.lock(b"once", b"", HOUR).await.unwrap();
    let said = finish(once.spawn().unwrap()).await;
    assert!(said.code == Some(1) && (said.stdout + &said.stderr).contains("timed out"));
}

async fn a_cancelled_attempt_never_gets_its_ttl(testnet: &Testnet) {
    let (writer, node) = (writer(testnet, 0).await, testnet.pids()["n0"].unwrap());
    signal(node, Signal::SIGSTOP);
    let attempt = tokio::time::timeout(Duration::from_millis(200), writer.lock(b"late", b"", HOUR)).await;
    signal(node, Signal::SIGCONT);
    assert!(attempt.is_err());
    writer.locks_settled().await;
    assert!(writer.try_lock(b"late", b"", HOUR).await.unwrap().is_some());
}

async fn a_holder_stays_inside_its_lease_by_its_own_clock(testnet: &Testnet) {
    let (writer, client) = (writer(testnet, 0).await, testnet.client("n0"));
    json(testnet, "testnet fault clock n0 --behind 2500ms").await;
    // Blocks resume once the slow clock has reached the last one.
    tokio::time::sleep(Duration::from_millis(2_500)).await;
    let lease = writer.lock(b"behind", b"", HOUR).await.unwrap();
    let expiry_ms = client.state(b"behind", At::Latest, false).await.unwrap().expires_at_ms.unwrap();
    let left = Duration::from_millis(expiry_ms + 2 - unix_ms());
    assert!(lease.valid_until() <= std::time::Instant::now() + left);
    let refused = writer.try_lock(b"short", b"", Duration::from_secs(3)).await;
    assert!(matches!(refused, Err(witan_rpc::WriteError::ClockSkew(_))), "{refused:?}");
    assert_eq!(writer.holder(b"short").await.unwrap(), None);
    let said = finish(job(testnet, &[], "skewed", "3s", "echo ran").spawn().unwrap()).await;
    assert!(said.stdout.is_empty() && said.stderr.contains("synchronize the clocks"), "{said:?}");

    client.clear_faults(None).await.unwrap();
    json(testnet, "testnet fault clock n0 --ahead 500ms").await;
    let earliest_block_ms = unix_ms() + 500;
    writer.lock(b"ahead", b"", HOUR).await.unwrap();
    assert!(unix_ms() + 2 >= earliest_block_ms, "the lease has not begun on this clock");
}
