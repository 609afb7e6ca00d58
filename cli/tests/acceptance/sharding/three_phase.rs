//! Both commit protocols on disjoint shards, while the coordinator's whole shard is down.

use crate::harness::network::{Testnet, put, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, require_eq, until};
use futures::future::join_all;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use witan_rpc::{TransactionState, Wait};
use witan_testnet::local::Spec;
use witan_types::{Check, EngineKind, GroupId, Op, SignedTransaction, Transaction, TxId};

const PATIENCE: Duration = Duration::from_secs(60);
const PARTICIPANT: GroupId = GroupId(2);
/// The transactions of each protocol that the load keeps in flight.
const CLIENTS: usize = 12;

/// A transaction that writes a key in each shard, and that shard 1 coordinates.
struct Write {
    signed: SignedTransaction,
    keys: [String; 2],
}

impl Write {
    fn new(testnet: &Testnet, tags: &[String; 2], number: usize) -> Write {
        let keys = tags.each_ref().map(|tag| format!("{{{tag}}}{number}"));
        let mut ops: Vec<Op> = keys.iter().map(|key| put(key, "written")).collect();
        ops.extend(number.is_multiple_of(3).then(|| Op::Get { key: keys[1].as_str().into() }));
        let checks = number.is_multiple_of(2).then_some(Check::ThreePhase).into_iter().collect();
        Write { signed: Transaction { checks, ..testnet.unsigned(0, ops) }.sign(&testnet.secret(0)), keys }
    }

    fn is_three_phase(&self) -> bool {
        self.signed.transaction.is_three_phase()
    }
}

async fn tag_of(testnet: &Testnet, group: GroupId) -> String {
    for tag in (0..).map(|number| format!("tag{number}")) {
        if testnet.client("n0").shard_of(tag.as_bytes()).await.unwrap().group == group {
            return tag;
        }
    }
    unreachable!("some number leads to each group")
}

/// The transactions that hold locks at the participant: those under two-phase commit, and those under three-phase commit.
async fn holders(testnet: &Testnet) -> [BTreeSet<TxId>; 2] {
    let locks = testnet.client("n1").locks(PARTICIPANT, 100, None).await.unwrap().items;
    [false, true]
        .map(|wanted| locks.iter().filter(|it| it.phase.is_some() == wanted).map(|it| it.tx_id).collect())
}

/// Loads both shards, and kills shard 1 while transactions of both protocols hold locks in shard 2.
async fn kill_under_load(testnet: &mut Testnet, tags: &[String; 2]) -> Vec<Write> {
    let (writes, next) = (RefCell::new(Vec::new()), Cell::new(0));
    let client = async |parity: usize| loop {
        let write = Write::new(testnet, tags, 2 * next.replace(next.get() + 1) + parity % 2);
        let signed = write.signed.clone();
        writes.borrow_mut().push(write);
        drop(testnet.client("n2").submit(&signed, Wait::Committed, PATIENCE).await);
    };
    let pid = testnet.network.pid("n0").unwrap();
    let stop = async {
        until("the load runs", async || require(next.get() > 8 * CLIENTS, next.get())).await;
        until("a pause of the coordinator leaves locks of both protocols", async || {
            crate::harness::network::signal(pid, nix::sys::signal::Signal::SIGSTOP);
            tokio::time::sleep(Duration::from_secs(1)).await;
            let held = holders(testnet).await;
            if held.iter().any(BTreeSet::is_empty) {
                crate::harness::network::signal(pid, nix::sys::signal::Signal::SIGCONT);
            }
            require(held.iter().all(|it| !it.is_empty()), &held)
        })
        .await;
    };
    tokio::select! {
        () = stop => {}
        _ = join_all((0..2 * CLIENTS).map(client)) => unreachable!("the load goes on"),
    }
    testnet.network.kill("n0").await.unwrap();
    writes.into_inner()
}

/// Checks what a node says of a three-phase transaction that held locks, and returns whether it committed.
async fn learn_outcome(testnet: &Testnet, node: &str, write: &Write) -> bool {
    let (client, id) = (testnet.client(node), write.signed.id());
    let (status, witness) = until("a witness knows the outcome", async || {
        let status = client.transaction(id).await?;
        require(status.witness.is_some(), &status).map(|()| (status.status, status.witness.unwrap()))
    })
    .await;
    let commits = witness.outcome == TransactionState::Committed;
    if commits && write.signed.transaction.ops.len() > 2 {
        assert_eq!(status, TransactionState::Pending, "only the coordinator has the reads");
    } else {
        let again = client.submit(&write.signed, Wait::Committed, PATIENCE).await.unwrap();
        assert_eq!((status, again.status), (witness.outcome, witness.outcome));
    }
    let read = testnet.client("n1").strict_states(&write.keys[1..]).await.unwrap();
    assert_eq!(read.items[0].value.is_some(), commits);
    commits
}

#[test]
fn only_three_phase_commit_releases_its_locks_while_the_coordinators_shard_is_down() {
    let slot = Slot::take();
    let spec = Spec {
        engine: EngineKind::Raft,
        validators: 4,
        permissioned: true,
        shards: 3,
        group_nodes: [(GroupId(1), vec![0]), (PARTICIPANT, vec![1, 2]), (GroupId(3), vec![3])].into(),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet| {
        let tags = [tag_of(testnet, GroupId(1)).await, tag_of(testnet, PARTICIPANT).await];
        testnet.run(&["tx", "put", &tags[0], "upgrades", "--commit", "three-phase", "--json"]).await.json();
        let writes = kill_under_load(testnet, &tags).await;
        let (stopped, [blocked, held]) = (Instant::now(), holders(testnet).await);
        let shown = testnet.run(&["shard", "locks", "--group", "2"]).await;
        assert!(shown.stdout.contains("THREE-PHASE"), "{shown:?}");
        let status = testnet.client("n1").transaction(*held.first().unwrap()).await.unwrap();
        assert!(status.witness.is_some() || status.phases.len() == 2, "{status:?}");
        until("the three-phase locks are released", async || require_eq(holders(testnet).await[1].len(), 0))
            .await;
        crate::harness::network::tell(
            "releasing the three-phase locks",
            stopped.elapsed(),
            "within three prepare timeouts",
        );

        let mut outcomes = Vec::new();
        for write in writes.iter().filter(|it| held.contains(&it.signed.id())) {
            // n3 hosts neither shard.
            let commits = learn_outcome(testnet, "n3", write).await;
            testnet.put("n1", &write.keys[1], "free").await;
            outcomes.push((write, commits));
        }
        // The coordinator's own decision reached the participant, so the root group knows nothing of it.
        let early =
            writes.iter().find(|it| it.is_three_phase() && it.signed.transaction.ops.len() == 2).unwrap();
        assert!(learn_outcome(testnet, "n3", early).await && learn_outcome(testnet, "n1", early).await);
        assert_eq!(holders(testnet).await[0], blocked);

        testnet.network.start("n0").unwrap();
        testnet.ready("n0").await;
        for (write, commits) in outcomes {
            until("the coordinator agrees", async || {
                let status = testnet.client("n0").transaction(write.signed.id()).await?;
                require(status.height.is_some(), &status)?;
                require_eq(status.status == TransactionState::Committed, commits)
            })
            .await;
            assert_eq!(testnet.text_at("n0", &write.keys[0]).await.is_some(), commits);
        }
        until("the two-phase locks are released", async || require_eq(holders(testnet).await[0].len(), 0))
            .await;
    });
}
