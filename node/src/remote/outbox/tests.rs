//! Retry and removal of transactions in the outbox.

use super::*;
use witan_types::{Account, ChainId, Hash, Key, Op, SecretKey, Transaction};

const GROUP: GroupId = GroupId(2);
const ORIGIN: Origin = Origin::Client(crate::remote::tests::CLIENT);
const ENOUGH: usize = 2;

fn pooled(salt: u64, bytes: usize) -> IdentifiedTransaction {
    let key = SecretKey::from_seed([1; 32]);
    let ops = vec![Op::Put { key: Key::from("k"), value: vec![7; bytes] }];
    let (chain, signer) = (ChainId(Hash([7; 32])), Account(key.public()));
    let transaction = Transaction { chain, signer, salt, expires_at_ms: 1_000 + salt, checks: vec![], ops };
    transaction.sign(&key).into()
}

fn node(place: u8) -> NodeId {
    NodeId(Hash([place; 32]))
}

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// The ids that are due.
fn due(kept: &mut Outbox, now: Duration) -> Vec<TxId> {
    kept.next_retry(now, GROUP, &[node(1)])
        .into_iter()
        .flat_map(|(_, list)| list)
        .map(|pooled| pooled.id())
        .collect()
}

fn holding(pooled: &IdentifiedTransaction) -> Outbox {
    let mut kept = Outbox::new(Limits::default());
    kept.keep(secs(0), ORIGIN, GROUP, pooled.clone()).unwrap();
    kept
}

#[test]
fn unaccepted_transactions_are_retried_every_second_and_accepted_ones_less_often() {
    let one = pooled(1, 1);
    let mut kept = holding(&one);
    assert!(due(&mut kept, secs(0)).is_empty(), "the caller has just offered it");
    for second in [1, 2, 3] {
        assert_eq!(due(&mut kept, secs(second)), [one.id()]);
        assert!(due(&mut kept, secs(second)).is_empty(), "once each time");
    }
    kept.heard(secs(3), &one.id(), node(1), &Admission::Pending, ENOUGH);
    assert!(due(&mut kept, secs(5)).is_empty());
    assert_eq!(due(&mut kept, secs(6)), [one.id()]);
    kept.heard(secs(6), &one.id(), node(1), &Admission::MempoolFull, ENOUGH);
    assert_eq!(due(&mut kept, secs(7)), [one.id()], "a member without room is no reason to wait");
}

#[test]
fn finality_needs_reports_from_enough_members() {
    let one = pooled(1, 1);
    let mut kept = holding(&one);
    for _ in 0..3 {
        kept.heard(secs(1), &one.id(), node(1), &Admission::Final(5), ENOUGH);
    }
    assert_eq!(kept.group_of(&one.id()), Some(GROUP), "one member may lie");
    kept.heard(secs(1), &one.id(), node(2), &Admission::Final(5), ENOUGH);
    assert_eq!(kept.group_of(&one.id()), None);
    assert!(due(&mut kept, secs(60)).is_empty());
}

#[test]
fn expired_and_provably_final_transactions_are_removed() {
    let (one, two) = (pooled(1, 1), pooled(2, 1));
    let mut kept = holding(&one);
    kept.keep(secs(0), ORIGIN, GROUP, two.clone()).unwrap();
    kept.expire(1_002);
    assert_eq!(due(&mut kept, secs(1)), [two.id()]);
    kept.end(&two.id());
    assert!(due(&mut kept, secs(9)).is_empty());
    assert!(kept.keep(secs(9), ORIGIN, GROUP, two).is_ok(), "and room is free again");
}

#[test]
fn a_request_is_bounded_and_the_remainder_goes_into_the_next() {
    let mut kept = Outbox::new(Limits::default());
    let large: Vec<IdentifiedTransaction> = (0..4).map(|salt| pooled(salt, 60_000)).collect();
    large.iter().for_each(|one| assert_eq!(kept.keep(secs(0), ORIGIN, GROUP, one.clone()), Ok(true)));
    let (first, second) = (due(&mut kept, secs(1)), due(&mut kept, secs(1)));
    assert_eq!((first.len(), second.len()), (2, 2));
    assert!(first.iter().all(|id| !second.contains(id)));
}

#[test]
fn mempool_limits_apply_and_a_duplicate_is_not_an_error() {
    let mut kept = Outbox::new(Limits { max_transactions: 1, ..Limits::default() });
    assert_eq!(kept.keep(secs(0), ORIGIN, GROUP, pooled(1, 1)), Ok(true));
    assert_eq!(kept.keep(secs(0), ORIGIN, GROUP, pooled(1, 1)), Ok(false));
    assert_eq!(kept.keep(secs(0), ORIGIN, GROUP, pooled(2, 1)), Err(Refusal::Full));
}

#[test]
fn a_retry_or_a_resubmission_counts_as_another_offer() {
    let one = pooled(1, 1);
    let (mut retried, mut resubmitted) = (holding(&one), holding(&one));
    assert!(retried.is_offered_once(&one.id()));
    due(&mut retried, secs(1));
    resubmitted.keep(secs(0), ORIGIN, GROUP, one.clone()).unwrap();
    assert!(!retried.is_offered_once(&one.id()) && !resubmitted.is_offered_once(&one.id()));
}

#[test]
fn the_oldest_go_first_and_refused_ones_do_not_starve_the_rest() {
    let mut kept = Outbox::new(Limits::default());
    let large: Vec<IdentifiedTransaction> = (0..8).map(|salt| pooled(salt, 60_000)).collect();
    large.iter().for_each(|one| assert_eq!(kept.keep(secs(0), ORIGIN, GROUP, one.clone()), Ok(true)));
    for (pair, second) in large.chunks(2).zip(1..) {
        assert_eq!(due(&mut kept, secs(second)), [pair[0].id(), pair[1].id()]);
        kept.heard(secs(second), &pair[0].id(), node(1), &Admission::QuotaExceeded, ENOUGH);
    }
}

#[test]
fn retries_rotate_over_the_members_that_have_not_reported_the_end() {
    let one = pooled(1, 1);
    let mut kept = holding(&one);
    kept.heard(secs(0), &one.id(), node(2), &Admission::Final(5), ENOUGH);
    assert!(kept.next_retry(secs(0), GROUP, &[]).is_none());
    let asked = [0, 1, 2].map(|second| kept.next_retry(secs(second), GROUP, &[1, 2, 3].map(node)).unwrap().0);
    assert_eq!(asked, [3, 1, 3].map(node));
}

#[test]
fn a_transaction_is_pending_until_its_first_report_and_drains_only_if_executed() {
    let mut kept = Outbox::new(Limits::default());
    let ids = [0, 1, 2, 3, 4].map(|salt| {
        let (tx, origin) = (pooled(salt, 1), if salt == 2 { Origin::Local } else { ORIGIN });
        kept.keep(secs(salt), origin, GROUP, tx.clone()).unwrap();
        tx.id()
    });
    let figures = |kept: &Outbox| {
        let Backlog { pending, drained, executed, .. } = kept.backlog(GROUP, &Parameters::default(), 4);
        (pending.clients().count, drained.count, executed.count, kept.age(secs(9), GROUP))
    };
    kept.heard(secs(5), &ids[0], node(1), &Admission::Pending, ENOUGH);
    assert_eq!(figures(&kept), (4, 0, 0, secs(9)));
    for member in [1, 2] {
        kept.heard(secs(5), &ids[0], node(member), &Admission::Final(5), ENOUGH);
        assert_eq!(figures(&kept), (3, 1, 1, secs(8)));
    }
    kept.on_proved(&ids[1]);
    kept.heard(secs(5), &ids[2], node(1), &Admission::Started, ENOUGH);
    kept.heard(secs(5), &ids[3], node(1), &Admission::Elsewhere, ENOUGH);
    assert_eq!(figures(&kept), (1, 2, 3, secs(5)));
    kept.expire(u64::MAX);
    assert_eq!((figures(&kept), kept.groups().count()), ((0, 2, 3, secs(0)), 0));
}
