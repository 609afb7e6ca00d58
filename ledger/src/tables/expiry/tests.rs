use super::*;
use crate::fixtures::account;
use witan_types::Action;
use witan_types::action::BUDGET_PROTOCOL;

fn fill(index: &mut ExpiryIndex, prefix: &str, count: usize) {
    let entry = |number: usize| (Arc::new(Key([prefix.as_bytes(), &number.to_be_bytes()].concat())), 0);
    index.by_key.append(&mut (0..count).map(entry).collect());
}

#[test]
fn other_writers_cannot_use_up_the_expiring_keys_of_a_protected_prefix() {
    let (mut index, mut rules) = (ExpiryIndex::default(), WriteRules::default());
    for prefix in [&b"app/"[..], b"app/jobs/", b"app/jobs/a", b"app/locks/", b"app/\xff"] {
        let grant = Action::AllowWriter { prefix: prefix.into(), account: account(1), allowed: true };
        rules = rules.after(&grant).unwrap();
    }
    let room_under = |index: &ExpiryIndex, protocol| {
        ["open", "app/key", "app/locks/key"]
            .map(|key| index.has_room([&key.into()].into_iter(), &rules, protocol))
    };
    let room = |index: &ExpiryIndex| room_under(index, BUDGET_PROTOCOL);
    fill(&mut index, "flood", MAX_EXPIRING_KEYS);
    assert_eq!(room_under(&index, BUDGET_PROTOCOL - 1), [false; 3]);
    fill(&mut index, "app/jobs/b", SHARED_RESERVE - 1);
    assert_eq!(room(&index), [false, true, true]);
    fill(&mut index, "app/locks/a", PREFIX_RESERVE - 1);
    fill(&mut index, "app/a", PREFIX_RESERVE - 1);
    assert_eq!(room(&index), [false, true, true]);
    fill(&mut index, "app/z", 1);
    assert_eq!(room(&index), [false, false, true]);
    fill(&mut index, "app/locks/b", 1);
    assert_eq!(room(&index), [false; 3]);
}
