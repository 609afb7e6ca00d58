use super::*;

#[test]
fn a_leader_waits_under_load_until_as_many_transactions_are_pending_as_the_parent_had() {
    let pace = Pace { min_transactions: 4, gap: Duration::ZERO };
    let applies = |in_parent, undecided, new| pace.applies(false, in_parent, undecided, new);
    assert!(!applies(3, 3, 2), "light load is not delayed");
    assert!(applies(4, 0, 0) && applies(0, 4, 0), "decided or not");
    assert!(applies(90, 0, 89) && !applies(90, 0, 90));
    assert!(pace.applies(true, 0, 0, 1), "CPU pressure delays any load");
    assert!(!pace.applies(true, 90, 90, 90));
}
