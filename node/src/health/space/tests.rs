use super::*;
use witan_types::{Hash, SecretKey};

fn endangers(faults: FaultModel, members: u8, reports: &[(u8, Option<bool>)]) -> bool {
    let (mut space, node) = (Space::default(), |number| NodeId(Hash([number; 32])));
    reports.iter().for_each(|(number, is_low)| space.report(node(*number), *is_low));
    let keys = (0..members).map(|number| SecretKey::from_seed([number; 32]).public());
    space.endangers(&Committee::new(keys.collect(), faults), &(0..members).map(node).collect::<Vec<_>>())
}

#[test]
fn writes_resume_a_little_above_the_threshold() {
    let mut space = Space::default();
    for (free, is_low) in [(160, false), (159, true), (169, true), (170, false), (160, false)] {
        space.measure(free, 160);
        assert_eq!(space.is_low, is_low, "{free}");
    }
}

#[test]
fn a_group_is_low_once_it_cannot_do_without_its_members_that_are() {
    let low = [9, 0, 1, 2].map(|number| (number, Some(true)));
    for (faults, members, spare) in
        [(FaultModel::Byzantine, 4, 1), (FaultModel::Crash, 5, 2), (FaultModel::Failover, 2, 0)]
    {
        assert!(!endangers(faults, members, &low[..=spare]), "{faults:?}");
        assert!(endangers(faults, members, &low[..=spare + 1]), "{faults:?}");
    }
}

#[test]
fn an_old_report_counts_only_beside_a_current_one() {
    let after = |later: &[_]| {
        endangers(FaultModel::Byzantine, 4, &[&[(0, Some(true)), (1, Some(true))][..], later].concat())
    };
    assert!(after(&[(0, None)]));
    assert!(!after(&[(0, None), (1, None)]));
    assert!(!after(&[(0, Some(false)), (0, None)]));
}
