use super::*;
use crate::ingress::inbound::tests::{CHAIN, transaction_with};
use futures::FutureExt as _;
use tokio::sync::Semaphore;

fn routed(group: u32, salt: u64) -> Result<Routed, Refused> {
    Ok((GroupId(group), transaction_with(CHAIN, salt).into()))
}

#[test]
fn each_group_gets_one_request_and_each_transaction_its_own_result() {
    let forged = Refused::BadSignature;
    let (first, to_first) = Submission::new(vec![routed(2, 10), Err(forged), routed(1, 11)], None);
    let (hung_up, _) = Submission::new(vec![routed(1, 12)], None);
    let (last, to_last) = Submission::new(vec![routed(1, 13), routed(3, 14), routed(2, 15)], None);
    let mut asked = Vec::new();
    admit(vec![first, hung_up, last], |group, list| {
        asked.push(group.0);
        let hosted = list.iter().filter(|_| group != GroupId(3));
        hosted.map(|(_, known)| Admission::Final(known.transaction.salt)).collect()
    });
    assert_eq!(asked, [1, 2, 3]);
    let of = |salt| Ok(Admission::Final(salt));
    assert_eq!(to_first.answers().now_or_never().unwrap(), [of(10), Err(forged), of(11)]);
    assert_eq!(to_last.answers().now_or_never().unwrap(), [of(13), Ok(Admission::Elsewhere), of(15)]);
}

#[test]
fn each_transaction_reaches_its_group_with_its_own_source() {
    let origins = [1, 2].map(|last| Origin::Client([10, 0, 0, last].into()));
    let submissions = origins.map(|origin| Submission::new(vec![routed(1, 0)], None).0.with_origin(origin));
    let mut seen = Vec::new();
    admit(submissions.into(), |_, list| {
        seen.extend(list.iter().map(|(origin, _)| *origin));
        vec![Admission::Pending; list.len()]
    });
    assert_eq!(seen, origins);
}

#[test]
fn a_block_waiter_is_woken_by_every_status_except_pending() {
    let is_woken = |transaction, admission: Admission| {
        let (submission, submitted) = Submission::new(vec![transaction], None);
        admit(vec![submission], |_, _| vec![admission.clone()]);
        submitted.objection().now_or_never().is_some()
    };
    assert!(!is_woken(routed(1, 0), Admission::Pending));
    assert!(is_woken(routed(1, 0), Admission::MempoolFull) && is_woken(routed(1, 0), Admission::Final(1)));
    assert!(is_woken(Err(Refused::BadSignature), Admission::Pending));
}

#[test]
fn a_cancelled_submission_holds_its_capacity_until_the_response() {
    let room = Arc::new(Semaphore::new(1));
    let (submission, _) = Submission::new(vec![routed(1, 0)], Arc::clone(&room).try_acquire_owned().ok());
    assert_eq!(room.available_permits(), 0);
    admit(vec![submission], |_, _| vec![Admission::Pending]);
    assert_eq!(room.available_permits(), 1);
}
