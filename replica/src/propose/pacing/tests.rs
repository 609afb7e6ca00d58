use super::*;

#[test]
fn a_leader_waits_under_load_until_as_many_are_back_as_the_parent_carried() {
    let pace = Pace { from_transactions: 4, gap: Duration::ZERO };
    let is_kept = |in_parent, undecided, fresh| pace.is_kept(false, in_parent, undecided, fresh);
    assert!(!is_kept(3, 3, 2), "a few pay nothing for others");
    assert!(is_kept(4, 0, 0) && is_kept(0, 4, 0), "decided or not");
    assert!(is_kept(90, 0, 89) && !is_kept(90, 0, 90));
    assert!(pace.is_kept(true, 0, 0, 1), "where the processor is short, whatever is under way");
    assert!(!pace.is_kept(true, 90, 90, 90));
}
