//! Multi-Paxos on real processes. `crashes` restarts all members, and `moves::engines` moves slots between Paxos shards.

use crate::harness::load::Load;
use crate::harness::network::{GROUP, Testnet, put, tell_story, text_of};
use crate::harness::slots::Slot;
use crate::harness::wait::{Unmet, at_least, require, satisfying, until};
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
        let (_, leader) = common_leader(testnet).await;
        let mut names = testnet.names();
        names.sort_by_key(|name| *name != leader);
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

/// The ballot and the leader that a node follows.
async fn followed(testnet: &Testnet, node: &str) -> Result<(u64, String), Unmet> {
    let status = testnet.client(node).consensus(GROUP).await?;
    let leader = status.leader.ok_or_else(|| format!("{node} has no leader in ballot {}", status.view))?;
    Ok((status.view, format!("n{}", leader.0)))
}

/// Asks all members, because one may still name a deposed leader.
async fn common_leader(testnet: &Testnet) -> (u64, String) {
    until("all follow one leader", async || {
        let mut all = Vec::new();
        for name in testnet.names() {
            all.push(followed(testnet, &name).await?);
        }
        require(all.iter().all(|it| *it == all[0]), &all)?;
        Ok(all.remove(0))
    })
    .await
}

/// A node publishes its status after it has sent its messages, so a peer may show the effect of a promise first.
async fn promises_above(testnet: &Testnet, node: &str, before: u64) {
    until("a higher ballot is promised", async || at_least(ballot(testnet, node).await, before + 1)).await;
}

/// Commits some writes through `node`, and checks that it has them.
async fn commits(testnet: &Testnet, node: &String) {
    let load = Load::start(testnet, std::slice::from_ref(node), 4);
    load.commits(40).await;
    let told = load.end().await;
    assert_eq!(told.open.len(), 0);
    testnet.holds(node, &told.committed).await;
}

/// Each leader in turn is cut off with blocks in flight. It returns to the one acceptor that it shares with its successor, whom it
/// cannot hear, so both propose for the same heights.
#[test]
fn duelling_proposers_choose_one_block_for_each_height() {
    among(3, async |testnet, names| {
        let load = Load::paced(testnet, names, 2);
        for _ in 0..3 {
            let (before, old) = common_leader(testnet).await;
            let others: Vec<&String> = names.iter().filter(|name| **name != old).collect();
            fault(testnet, &format!("partition {old} {},{}", others[0], others[1])).await;
            let new = until("a rival leads", async || {
                satisfying(followed(testnet, others[0]).await?.1, |it| *it != old)
            })
            .await;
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
