use crate::fixture::{Network, ONE, ROOT, identity, request};
use crate::{Refusal, Request, Step, preview, recover_all, recover_group};
use witan_types::genesis::GenesisValidator;

#[test]
fn omitting_a_connected_member_gives_a_warning_or_a_refusal() {
    let listed = Request { may_omit_nodes: true, ..request() };
    for group in [ROOT, ONE] {
        let mut network = Network::four().losing(&[group]);
        network.0.truncate(2);
        let refusal = recover_all(&network.0, &listed).unwrap_err();
        assert!(refusal.to_string().contains("still connected (n2, n3)"), "{refusal}");
        let warns = |step: Result<Step, Refusal>| match step {
            Ok(Step::Recover(plan)) => plan.notes.join(" ").contains("still connected (n2, n3)"),
            other => panic!("{other:?}"),
        };
        assert!(warns(recover_group(&network.0, group, &request())));
        assert!(warns(recover_all(&network.0, &Request { force: true, ..listed.clone() })));
        assert!(!warns(recover_all(&network.without("n2").without("n3").0, &listed)));
    }
}

#[test]
fn a_plan_names_its_members_and_the_removed_validators() {
    let notes = |network: Network| preview(&network.0, ROOT, &request()).unwrap().notes.join(" ");
    let half = notes(Network::four().without("n2").without("n3"));
    assert!(half.contains("Members: n0 n1. Removed from the network: n2 n3."), "{half}");
    let whole = notes(Network::four().losing(&[ROOT]));
    assert!(whole.contains("Members: n0 n1 n2 n3.") && !whole.contains("Removed"), "{whole}");
}

#[test]
fn a_replacement_without_effect_is_an_error() {
    let replace = |new| recover_all(&Network::four().0, &Request { replacements: vec![new], ..request() });
    assert_eq!(replace(identity(3)), Ok(Step::Done));
    assert!(matches!(
        replace(GenesisValidator { name: "n3".into(), ..identity(9) }),
        Err(Refusal::Invalid(_))
    ));
}
