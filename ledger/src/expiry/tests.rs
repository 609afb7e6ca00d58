use super::*;
use crate::fixtures::{account, genesis, transaction};
use witan_types::{Action, GroupId, Scheme};

fn fill(state: &mut GroupState, prefix: &str, count: usize) {
    let entry = |number: usize| (Arc::new(Key([prefix.as_bytes(), &number.to_be_bytes()].concat())), 0);
    state.expiries.by_key.append(&mut (0..count).map(entry).collect());
}

#[test]
fn other_writers_cannot_use_up_the_expiring_keys_of_a_protected_prefix() {
    let mut state = GroupState::first(&genesis(), GroupId(1), Scheme::StandIn);
    for prefix in [&b"app/"[..], b"app/jobs/", b"app/jobs/a", b"app/locks/", b"app/\xff"] {
        let grant = Action::AllowWriter { prefix: prefix.into(), account: account(1), allowed: true };
        state.access.apply(&grant, &mut state.records);
    }
    let room = |state: &GroupState| {
        ["open", "app/key", "app/locks/key"].map(|key| {
            let lease = Op::PutExpiring { key: key.into(), value: Vec::new(), ttl_ms: 1 };
            state.has_room_to_expire(&transaction(0, vec![], vec![lease]), Part::Whole)
        })
    };
    fill(&mut state, "flood", MAX_EXPIRING_KEYS);
    state.epoch.terms.protocol = BUDGET_PROTOCOL - 1;
    assert_eq!(room(&state), [false; 3]);
    state.epoch.terms.protocol = BUDGET_PROTOCOL;
    fill(&mut state, "app/jobs/b", SHARED_RESERVE - 1);
    assert_eq!(room(&state), [false, true, true]);
    fill(&mut state, "app/locks/a", PREFIX_RESERVE - 1);
    fill(&mut state, "app/a", PREFIX_RESERVE - 1);
    assert_eq!(room(&state), [false, true, true]);
    fill(&mut state, "app/z", 1);
    assert_eq!(room(&state), [false, false, true]);
    fill(&mut state, "app/locks/b", 1);
    assert_eq!(room(&state), [false; 3]);
}
