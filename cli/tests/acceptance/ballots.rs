//! Multi-Paxos on real processes. `crashes` restarts all members, and `moves::engines` moves slots between Paxos shards.

use crate::load::Load;
use crate::network::{GROUP, Testnet, put, tell_story, text_of, until};
use crate::slots::Slot;
use std::time::Duration;
use witan_rpc::{RpcError, Wait};
use witan_testnet::local::Spec;
use witan_types::EngineKind;

/// Tells a story of `validators` members. It gets their names, the leader's first.
fn among(validators: usize, story: impl AsyncFn(&Testnet, &[String])) {
    let slot = Slot::take();
    let (engine, port_base) = (EngineKind::Paxos, slot.port_base());
    let spec = Spec { validators, engine, permissioned: true, port_base, ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        testnet.put("n0", "first", "write").await;
        let leader =
            until("a leader", async || testnet.client("n0").consensus(GROUP).await.ok()?.leader).await;
        let mut names = testnet.names();
        names.rotate_left(leader.at());
        story(testnet, &names).await;
        testnet.goes_on("the faults").await;
        testnet.same_chain(&names).await;
    });
}

async fn fault(testnet: &Testnet, line: &str) {
    let words: Vec<&str> = ["testnet", "fault", "--json"].into_iter().chain(line.split(' ')).collect();
    testnet.run(&words).await.json();
}

async fn ballot(testnet: &Testnet, node: &str) -> u64 {
    testnet.client(node).consensus(GROUP).await.unwrap().view
}

/// A node publishes its status after it has sent its messages, so a peer may show the effect of a promise first.
async fn promises_above(testnet: &Testnet, node: &str, before: u64) {
    until("a higher ballot is promised", async || (ballot(testnet, node).await > before).then_some(())).await;
}

/// Commits some writes through `node`, and checks that it has them.
async fn commits(testnet: &Testnet, node: &String) {
    let load = Load::start(testnet, std::slice::from_ref(node), 4);
    until("writes commit", async || (load.committed() >= 40).then_some(())).await;
    let told = load.end().await;
    assert_eq!(told.open.len(), 0);
    testnet.holds(node, &told.committed).await;
}

/// Each leader in turn is cut off with blocks in flight. It returns to the one acceptor that it shares with its successor, whom it
/// cannot hear, so both propose for the same heights.
#[test]
fn duelling_proposers_choose_one_block_for_each_height() {
    among(3, async |testnet, names| {
        let load = Load::start(testnet, names, 2);
        let leader = async |node: &str| {
            Some(format!("n{}", testnet.client(node).consensus(GROUP).await.ok()?.leader?.0))
        };
        for _ in 0..3 {
            // After a heal, a member may still name the deposed leader.
            let (before, old) = until("all follow one leader", async || {
                let mut followed = Vec::new();
                for name in names {
                    followed.push((ballot(testnet, name).await, leader(name).await?));
                }
                followed.pop().filter(|last| followed.iter().all(|it| it == last))
            })
            .await;
            let others: Vec<&String> = names.iter().filter(|name| **name != old).collect();
            fault(testnet, &format!("partition {old} {},{}", others[0], others[1])).await;
            let new = until("a rival leads", async || leader(others[0]).await.filter(|it| *it != old)).await;
            let acceptor = others.into_iter().find(|name| **name != new).unwrap();
            promises_above(testnet, acceptor, before).await;
            fault(testnet, &format!("partition {old} {new}")).await;
            let faults = testnet.run(&["testnet", "fault", "list", "--json"]).await.json();
            fault(testnet, &format!("heal {}", faults[0]["id"])).await;
            commits(testnet, acceptor).await;
            fault(testnet, "heal").await;
        }
        let told = load.end().await;
        testnet.agreement(names).await;
        for name in names {
            testnet.holds(name, &told.committed).await;
        }
    });
}

#[test]
fn a_deaf_leader_is_replaced_and_a_deaf_member_disturbs_nobody() {
    among(3, async |testnet, names| {
        let (deaf, before) = (&names[0], ballot(testnet, &names[1]).await);
        fault(testnet, &format!("link --from {} --to {deaf} --loss 100%", names[1..].join(","))).await;
        commits(testnet, &names[1]).await;
        promises_above(testnet, &names[1], before).await;
        let stuck = testnet.signed(vec![put("deaf", "write")]);
        testnet.client(deaf).submit(&stuck, Wait::Committed, Duration::from_secs(4)).await.unwrap_err();
        // It has had several timeouts, and no majority supported it.
        assert!(ballot(testnet, deaf).await <= before);
        commits(testnet, &names[2]).await;
        fault(testnet, "heal").await;
    });
}

#[test]
fn a_minority_with_the_leader_commits_nothing() {
    among(5, async |testnet, names| {
        let (minority, majority) = names.split_at(2);
        testnet.agreement(names).await;
        fault(testnet, &format!("partition {} {}", minority.join(","), majority.join(","))).await;
        let (height, client) = (testnet.height(&minority[0]).await, testnet.client(&minority[0]));
        let stuck = testnet.signed(vec![put("minority", "write")]);
        let (refused, _) = tokio::join!(
            client.submit(&stuck, Wait::Committed, Duration::from_secs(4)),
            testnet.put(&majority[0], "first", "changed")
        );
        assert!(matches!(refused.unwrap_err().rpc(), Some(RpcError::WaitTimeout { .. })));
        for node in minority {
            assert_eq!(testnet.height(node).await, height);
        }
        let read = testnet.client(&majority[1]).strict_state(b"first").await.unwrap();
        assert_eq!(text_of(read.value).unwrap(), "changed");
        fault(testnet, "heal").await;
    });
}

#[test]
fn a_lossy_network_loses_no_write() {
    among(3, async |testnet, names| {
        fault(testnet, "link --from n0,n1,n2 --loss 15% --duplicate 10% --delay 5ms --jitter 5ms").await;
        for name in names {
            commits(testnet, name).await;
        }
        fault(testnet, "heal").await;
    });
}
