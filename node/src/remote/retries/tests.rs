//! The outbox's pace against scripted members, and its reports to the window.

use super::*;
use crate::remote::message::{Answer, QueryKind};
use crate::remote::tests::{CLIENT, GROUP, Stage, genesis, put};
use std::time::Instant;
use witan_ledger::Origin;
use witan_ledger::mempool::Load;
use witan_replica::{Discounted, Eligibility};

fn all(what: &QueryKind, admission: Admission) -> Answer {
    let QueryKind::Submit(list) = what else { return Answer::Busy };
    Answer::Admitted(vec![admission; list.len()])
}

fn executed(what: &QueryKind) -> Answer {
    all(what, Admission::Final(7))
}

fn full(what: &QueryKind) -> Answer {
    all(what, Admission::MempoolFull)
}

fn keep(remote: &RemoteGroups, group: GroupId, tx: IdentifiedTransaction) {
    lock(&remote.kept).keep(Duration::ZERO, Origin::Client(CLIENT), group, tx).unwrap();
}

#[test]
fn a_backlog_drains_without_a_second_poll_beside_useless_members_and_an_unreachable_shard() {
    let stage = Stage::new([executed, full, executed, |_| Answer::Busy]);
    let remote = &stage.elsewhere;
    // More requests than may run at once.
    (0..48).for_each(|salt| keep(remote, GROUP, put(salt, 50_000)));
    keep(remote, GroupId(1), put(48, 1));
    std::thread::sleep(RETRY_DELAY);
    stage.runtime.block_on(async {
        let drained = async {
            while !remote.backlog_age(GROUP).is_zero() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            () = remote.drain(Duration::from_secs(3_600)) => {}
            result = tokio::time::timeout(Duration::from_secs(60), drained) => result.unwrap(),
        }
    });
    assert_eq!(lock(&remote.kept).backlog(GROUP, &remote.parameters, 4).drained.count, 48);
}

#[test]
fn a_refused_retry_is_followed_by_a_pause() {
    let (stage, member) = (Stage::new([full; 4]), genesis().validators[0].node);
    let started = Instant::now();
    stage.runtime.block_on(stage.elsewhere.retry(GROUP, member, vec![put(0, 1)]));
    assert!(started.elapsed() >= RETRY_DELAY);
}

#[test]
fn the_window_is_shut_only_while_an_old_backlog_of_a_remote_shard_reaches_no_member() {
    let stage = Stage::new([full; 4]);
    let (remote, tx) = (&stage.elsewhere, put(0, 1));
    let is_shut = |seconds| {
        remote.report_backlog(Duration::from_secs(seconds), GROUP);
        remote.window.lock().limit(GROUP) == Some(Load::default())
    };
    keep(remote, GROUP, tx.clone());
    assert!(!is_shut(5), "members are connected");
    let everyone: Discounted = genesis().validators.iter().map(|it| (GROUP, it.node)).collect();
    remote.topology.eligibility.set(Eligibility::from(everyone));
    assert_eq!([4, 5].map(is_shut), [false, true]);

    remote.clock.set_offset_ms(3_600_000);
    assert!(remote.expire().contains(&GROUP), "an empty outbox is reported too");
    assert!(!is_shut(6));

    keep(remote, GROUP, tx);
    remote.topology.hosted.update(|hosted| hosted.extend([GROUP]));
    assert!(!is_shut(7), "the event loop reports a hosted shard");
}
