use crate::fixture::{Network, ONE, ROOT, identity, request};
use crate::{Refusal, Request, Step, preview, recover_all, recover_group};
use witan_types::genesis::GenesisValidator;

#[test]
fn a_connected_member_is_left_out_only_by_force() {
    let listed = Request { may_omit_nodes: true, ..request() };
    for group in [ROOT, ONE] {
        let mut network = Network::four().losing(&[group]);
        network.0.truncate(2);
        let refusal = recover_all(&network.0, &listed).unwrap_err();
        assert!(refusal.to_string().contains("still connected (n2, n3)"), "{refusal}");
        assert_eq!(recover_group(&network.0, group, &listed), Err(refusal));
        preview(&network.0, group, &Request { force: true, ..listed.clone() }).unwrap();
        preview(&network.without("n2").without("n3").0, group, &listed).unwrap();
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
