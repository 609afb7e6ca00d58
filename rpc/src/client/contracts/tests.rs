use super::*;
use serde_json::{Value, json};
use witan_types::{Key, SecretKey};

fn call(fuel: u64, withdraw: u128) -> Op {
    let contract = Account(SecretKey::from_seed([1; 32]).public());
    Op::Call { contract, method: "run".into(), input: Vec::new(), fuel, deposit: 0, withdraw }
}

fn filled(mut ops: Vec<Op>, items: &Value) -> Vec<Op> {
    let estimate: EstimateView = serde_json::from_value(json!({ "items": items })).unwrap();
    let open = open_withdrawals(&ops);
    estimate.fill(&mut ops, &open);
    ops
}

#[test]
fn an_estimate_fills_only_what_is_unset() {
    let get = Op::Get { key: Key(b"a".to_vec()) };
    let item = |op: u8| json!({"op": op, "fuel": 900, "fuelUsed": 700, "withdraw": "8"});
    assert_eq!(
        filled(vec![get.clone(), call(0, 0), call(0, 3), call(50, 0)], &json!([item(1), item(2), item(3)])),
        [get, call(900, 8), call(900, 3), call(50, 0)]
    );
}

#[test]
fn declared_fuel_shrinks_the_margins_before_the_measured_fuel() {
    let items = json!([
        {"op": 0, "fuel": 10, "fuelUsed": 5},
        {"op": 1, "fuel": 3_000},
        {"op": 2, "fuel": 1_600, "fuelUsed": 600},
    ]);
    let declared = call(MAX_FUEL - 1_000, 0);
    assert_eq!(
        filled(vec![declared.clone(), call(0, 0), call(0, 0)], &items),
        [declared, call(300, 0), call(700, 0)]
    );
}

#[test]
fn a_faulty_estimate_cannot_exceed_the_limit() {
    let items = json!([
        {"op": 0, "fuel": u64::MAX, "fuelUsed": u64::MAX},
        {"op": 1, "fuel": u64::MAX},
        {"op": 9, "fuel": 1},
    ]);
    assert_eq!(filled(vec![call(0, 0), call(0, 0)], &items), [call(MAX_FUEL, 0), call(0, 0)]);
}

#[test]
fn the_hosts_of_different_contracts_complete_an_estimate_together() {
    let view = |items: [Value; 2]| serde_json::from_value::<EstimateView>(json!({ "items": items })).unwrap();
    let measured = |op: u8| json!({"op": op, "fuel": 9, "fuelUsed": 7, "withdraw": "5"});
    let unmeasured = |op: u8| json!({"op": op, "fuel": 4_000_000});
    let mut estimate = view([measured(0), unmeasured(1)]);
    assert!(!estimate.is_complete());
    estimate.merge(view([unmeasured(0), measured(1)]));
    assert_eq!(estimate, view([measured(0), measured(1)]));
    assert!(estimate.is_complete());
}
