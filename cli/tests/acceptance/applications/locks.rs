//! `witan lock` with holders that die, pause or lose their key.

use super::{failure, key_in};
use crate::harness::command::{finish, text};
use crate::harness::network::{Testnet, in_three_groups, signal, tell};
use crate::harness::wait::{at_least, require_eq, satisfying, until};
use crate::membership::epochs::json;
use nix::sys::signal::Signal;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::process::Child;
use witan_types::EngineKind;

const TTL_MS: u64 = 8_000;
/// Logs its token and process IDs, then waits for a file named after the token.
const JOB: &str = r#"echo $WITAN_LOCK_TOKEN $PPID $$ >> "$0"; until [ -e "$0.$WITAN_LOCK_TOKEN" ]; do sleep 0.1; done; exit 7"#;

/// A line that [`JOB`] logged.
#[derive(Debug)]
struct Holder {
    token: u128,
    pid: u32,
    job: u32,
}

fn contend(testnet: &Testnet, key: &str) -> Child {
    let mut command = testnet.command(&["lock", key, "--ttl", &format!("{TTL_MS}ms")]);
    command.args(["--", "sh", "-c", JOB, text(&testnet.path("holders"))]).spawn().unwrap()
}

fn holders(testnet: &Testnet) -> Vec<Holder> {
    let parse = |line: &str| {
        let words: Vec<&str> = line.split(' ').collect();
        Holder {
            token: words[0].parse().unwrap(),
            pid: words[1].parse().unwrap(),
            job: words[2].parse().unwrap(),
        }
    };
    std::fs::read_to_string(testnet.path("holders")).unwrap_or_default().lines().map(parse).collect()
}

async fn holder(testnet: &Testnet, turn: usize) -> Holder {
    until("the lock has its next holder", async || {
        Ok(satisfying(holders(testnet), |all| all.len() > turn)?.swap_remove(turn))
    })
    .await
}

async fn job_ends(holder: &Holder) {
    // A zombie has no command line.
    let path = format!("/proc/{}/cmdline", holder.job);
    until("the command is stopped", async || {
        require_eq(std::fs::read_to_string(&path).unwrap_or_default(), "")
    })
    .await;
}

async fn expiry_ms(testnet: &Testnet, key: &str) -> u64 {
    testnet.client("n1").strict_state(key.as_bytes()).await.unwrap().expires_at_ms.unwrap()
}

#[test]
fn eight_contenders_get_increasing_tokens_while_holders_die_and_pause_and_a_validator_restarts() {
    in_three_groups(EngineKind::HotStuff, async |testnet| {
        let (key, guarded) = (key_in(testnet, 1, "lock"), key_in(testnet, 2, "guarded"));
        let write = |token: u128| format!("tx put {guarded} {token} --check {key}=version:{token}");
        let mut contenders: BTreeMap<u32, Child> =
            (0..8).map(|_| contend(testnet, &key)).map(|child| (child.id().unwrap(), child)).collect();
        let mut previous: Option<u128> = None;
        for turn in 0..8 {
            let current = holder(testnet, turn).await;
            let child = contenders.remove(&current.pid).unwrap();
            json(testnet, &write(current.token)).await;
            if let Some(stale) = previous.replace(current.token) {
                assert!(current.token > stale);
                assert!(failure(testnet, &write(stale)).await.contains("CHECK_FAILED"));
            }
            assert_eq!(holders(testnet).len(), turn + 1, "two holders at once");
            match turn {
                1 | 5 => {
                    signal(current.pid, Signal::SIGKILL);
                    let due_ms = expiry_ms(testnet, &key).await;
                    job_ends(&current).await;
                    if turn == 1 {
                        json(testnet, "testnet restart n0").await;
                    }
                    holder(testnet, turn + 1).await;
                    let late_ms =
                        witan_testnet::unix_ms().checked_sub(due_ms).expect("it is held until its expiry");
                    tell(
                        "a dead holder's lock was taken after its TTL",
                        Duration::from_millis(late_ms),
                        "soon",
                    );
                }
                3 => {
                    signal(current.pid, Signal::SIGSTOP);
                    holder(testnet, turn + 1).await;
                    signal(current.pid, Signal::SIGCONT);
                    let said = finish(child).await;
                    assert!(said.code == Some(1) && said.stderr.contains("lost the lock"), "{said:?}");
                    job_ends(&current).await;
                }
                _ => {
                    std::fs::write(testnet.path(&format!("holders.{}", current.token)), "").unwrap();
                    assert_eq!(finish(child).await.code, Some(7));
                }
            }
        }
        assert_eq!(testnet.client("n1").strict_state(key.as_bytes()).await.unwrap().value, None);
    });
}

#[test]
fn a_holder_renews_through_another_node_and_stops_its_command_when_its_key_is_deleted() {
    in_three_groups(EngineKind::Raft, async |testnet| {
        let key = key_in(testnet, 1, "lock");
        let child = contend(testnet, &key);
        let current = holder(testnet, 0).await;
        let first_ms = expiry_ms(testnet, &key).await;
        testnet.network.stop("n0").await.unwrap();
        let mut impatient = testnet.command(&["lock", &key, "--timeout", "1s"]);
        let said = finish(impatient.args(["--", "true"]).spawn().unwrap()).await;
        assert!(said.code == Some(1) && said.stderr.contains("timed out"), "{said:?}");
        until("it outlives its first TTL", async || {
            at_least(expiry_ms(testnet, &key).await, first_ms + TTL_MS + 1)
        })
        .await;
        json(testnet, &format!("tx delete {key} --check {key}=version:{}", current.token)).await;
        let said = finish(child).await;
        assert!(said.code == Some(1) && said.stderr.contains("lost the lock"), "{said:?}");
        job_ends(&current).await;
    });
}
