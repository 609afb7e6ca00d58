use super::*;
use witan_types::GroupId;

fn set(list: &[&str]) -> Result<Parameters, String> {
    let list: Vec<String> = list.iter().map(ToString::to_string).collect();
    parameters_with(&Parameters::default(), &list)
}

#[test]
fn what_is_not_set_stays_as_it_is() {
    let both = set(&["idleIntervalMs=2000", "prepareTimeoutMs=3000"]).unwrap();
    let expected = Parameters { idle_interval_ms: 2_000, prepare_timeout_ms: 3_000, ..Parameters::default() };
    assert_eq!(both, expected);
}

#[test]
fn a_name_that_no_parameter_has_is_answered_with_those_there_are() {
    let refused = set(&["idleInterval=2000"]).unwrap_err();
    assert!(refused.contains("unknown parameter \"idleInterval\""), "{refused}");
    assert!(refused.contains("idleIntervalMs"), "{refused}");
    assert!(set(&["idleIntervalMs"]).unwrap_err().contains("expected NAME=VALUE"));
    assert!(set(&["idleIntervalMs=2s"]).unwrap_err().contains("\"2s\" is not a whole number"));
}

#[test]
fn members_are_named_by_their_nodes_in_any_order_and_once() {
    assert_eq!(group_nodes("2=n4+n10+n5"), Ok((GroupId(2), vec![4, 5, 10])));
    for (wrong, why) in
        [("1", "such as"), ("root=n0", "invalid group"), ("1=n0+x", "invalid node"), ("1=", "invalid node")]
    {
        assert!(group_nodes(wrong).unwrap_err().contains(why), "{wrong}");
    }
    assert!(group_nodes("1=n2+n2").unwrap_err().contains("twice"));
}
