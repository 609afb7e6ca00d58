//! What is written is read back, and what is not a transaction is refused by the path to what is wrong.

use super::*;
use crate::encoding::Encoding;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Map, Value, json};
use witan_types::genesis::Parameters;
use witan_types::{
    Account, ChainId, Change, ChangeKind, Check, Hash, Key, Op, Operators, PublicKey, Signature,
    SignedTransaction, Transaction,
};

fn account() -> impl Strategy<Value = Account> {
    any::<[u8; 32]>().prop_map(|bytes| Account(PublicKey(bytes)))
}

fn key() -> impl Strategy<Value = Key> {
    "[a-z{}@/]{1,20}".prop_map(|text| Key(text.into_bytes()))
}

fn value() -> impl Strategy<Value = Vec<u8>> {
    "\\PC{0,20}".prop_map(String::into_bytes)
}

fn check() -> impl Strategy<Value = Check> {
    prop_oneof![
        key().prop_map(|key| Check::Absent { key }),
        key().prop_map(|key| Check::Exists { key }),
        (key(), value()).prop_map(|(key, value)| Check::Value { key, value }),
        (key(), any::<u128>()).prop_map(|(key, version)| Check::Version { key, version }),
        (account(), any::<u128>()).prop_map(|(account, at_least)| Check::Balance { account, at_least }),
        (key(), any::<i128>()).prop_map(|(key, bound)| Check::AtLeast { key, bound }),
        (key(), any::<i128>()).prop_map(|(key, bound)| Check::AtMost { key, bound }),
        Just(Check::ThreePhase),
    ]
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        (key(), value()).prop_map(|(key, value)| Op::Put { key, value }),
        key().prop_map(|key| Op::Delete { key }),
        (key(), value()).prop_map(|(key, item)| Op::Append { key, item }),
        (key(), any::<i128>()).prop_map(|(key, delta)| Op::Add { key, delta }),
        (account(), any::<u128>()).prop_map(|(to, amount)| Op::Transfer { to, amount }),
        key().prop_map(|key| Op::Get { key }),
        change().prop_map(|change| Op::Approve { change }),
        (key(), value(), 1..1_u64 << 38).prop_map(|(key, value, ttl_ms)| Op::PutExpiring {
            key,
            value,
            ttl_ms
        }),
        (key(), 1..1_u64 << 38).prop_map(|(key, ttl_ms)| Op::Renew { key, ttl_ms }),
        (key(), any::<i128>(), ..0_i128, 0_i128..).prop_map(|(key, delta, min, max)| Op::AddBounded {
            key,
            delta,
            min,
            max
        }),
        (any::<u64>(), value(), proptest::option::of(account()), value(), 0..1_000_u64)
            .prop_map(|(salt, code, admin, input, fuel)| Op::Deploy { salt, code, admin, input, fuel }),
        (account(), value(), proptest::option::of(account()), value(), 0..1_000_u64).prop_map(
            |(contract, code, admin, input, fuel)| Op::Upgrade { contract, code, admin, input, fuel }
        ),
        (account(), "[a-z]{1,8}", value(), 0..1_000_u64, any::<u128>(), any::<u128>()).prop_map(
            |(contract, method, input, fuel, deposit, withdraw)| Op::Call {
                contract,
                method,
                input,
                fuel,
                deposit,
                withdraw
            }
        ),
        (key(), forced_value()).prop_map(|(key, value)| Op::Force { key, value }),
        (account(), value(), proptest::option::of(account()))
            .prop_map(|(contract, code, admin)| Op::ForceContract { contract, code, admin }),
    ]
}

fn forced_value() -> impl Strategy<Value = witan_types::force::ForcedValue> {
    use witan_types::force::ForcedValue;
    prop_oneof![
        value().prop_map(ForcedValue::Bytes),
        proptest::collection::vec(value(), 1..4).prop_map(ForcedValue::List),
        any::<i128>().prop_map(ForcedValue::Counter),
        (value(), 1..1_u64 << 38).prop_map(|(bytes, ttl_ms)| ForcedValue::Expiring { bytes, ttl_ms }),
    ]
}

fn change() -> impl Strategy<Value = Change> {
    let parameters = (any::<u64>(), any::<u64>()).prop_map(|(block_time_ms, max_block_bytes)| {
        ChangeKind::Parameters(Parameters { block_time_ms, max_block_bytes, ..Parameters::default() })
    });
    let operators = (vec(account(), 0..4), any::<u16>())
        .prop_map(|(accounts, threshold)| ChangeKind::Operators(Operators { accounts, threshold }));
    (any::<u64>(), prop_oneof![parameters, operators]).prop_map(|(version, kind)| Change { version, kind })
}

fn signed() -> impl Strategy<Value = SignedTransaction> {
    let fields =
        (any::<[u8; 32]>(), account(), any::<u64>(), any::<u64>(), vec(check(), 0..4), vec(op(), 0..5));
    (fields, any::<[u8; 64]>()).prop_map(|((chain, signer, salt, expires_at_ms, checks, ops), signature)| {
        let chain = ChainId(Hash(chain));
        let transaction = Transaction { chain, signer, salt, expires_at_ms, checks, ops };
        SignedTransaction { transaction, signature: Signature(signature) }
    })
}

fn encoding() -> impl Strategy<Value = Encoding> {
    prop_oneof![Just(Encoding::Hex), Just(Encoding::Utf8), Just(Encoding::Base64)]
}

/// Through text, as it travels.
fn travel(json: Map<String, Value>) -> Map<String, Value> {
    serde_json::from_str(&serde_json::to_string(&json).unwrap()).unwrap()
}

proptest! {
    #[test]
    fn a_signed_transaction_comes_back_from_its_json(signed in signed(), encoding in encoding()) {
        let json = travel(signed_to_json(&signed, encoding));
        prop_assert_eq!(signed_from_json(&json, "tx", encoding), Ok(signed));
    }

    #[test]
    fn an_unsigned_transaction_comes_back_from_its_json(signed in signed(), encoding in encoding()) {
        let json = travel(unsigned_to_json(&signed.transaction, encoding));
        prop_assert_eq!(unsigned_from_json(&json, "unsigned", encoding), Ok(signed.transaction));
    }

    #[test]
    fn a_transaction_with_one_field_more_or_less_is_refused(signed in signed(), place in 0_usize..5) {
        let mut json = unsigned_to_json(&signed.transaction, Encoding::Hex);
        let mut longer = json.clone();
        longer.insert("nonce".into(), json!(1));
        prop_assert_eq!(unsigned_from_json(&longer, "tx", Encoding::Hex).unwrap_err().path, "tx.nonce");

        let needed = ["chain", "signer", "salt", "expiresAtMs"];
        if let Some(field) = needed.get(place) {
            json.remove(*field);
            let error = unsigned_from_json(&json, "tx", Encoding::Hex).unwrap_err();
            prop_assert_eq!(error.path, format!("tx.{field}"));
            prop_assert_eq!(error.found.as_deref(), Some("nothing"));
        }
    }
}

fn sample() -> Map<String, Value> {
    let json = json!({
        "chain": Hash([1; 32]).to_string(),
        "signer": Account(PublicKey([2; 32])).to_string(),
        "salt": 7,
        "expiresAtMs": 1000,
        "ops": [{"op": "put", "key": "k", "value": "v"}, {"op": "add", "key": "n", "delta": "-3"}],
    });
    json.as_object().unwrap().clone()
}

fn refusal(change: impl FnOnce(&mut Map<String, Value>)) -> String {
    let mut json = sample();
    change(&mut json);
    unsigned_from_json(&json, "tx", Encoding::Utf8).unwrap_err().to_string()
}

#[test]
fn a_salt_may_be_a_number_and_checks_may_be_left_out() {
    let transaction = unsigned_from_json(&sample(), "tx", Encoding::Utf8).unwrap();
    assert_eq!((transaction.salt, transaction.checks.len(), transaction.ops.len()), (7, 0, 2));
}

#[test]
fn an_upgrade_makes_the_code_final_only_with_a_null_admin() {
    let mut json = sample();
    json["ops"] = json!([{"op": "upgrade", "contract": json["signer"], "code": "0x00", "fuel": 1}]);
    assert_eq!(unsigned_from_json(&json, "tx", Encoding::Utf8).unwrap_err().path, "tx.ops[0].admin");

    json["ops"][0]["admin"] = Value::Null;
    let ops = unsigned_from_json(&json, "tx", Encoding::Utf8).unwrap().ops;
    assert!(matches!(ops[..], [Op::Upgrade { admin: None, .. }]));
}

#[test]
fn a_refusal_names_the_path_and_what_was_expected_there() {
    let of_op = |field: &'static str, value: Value| refusal(move |json| json["ops"][1][field] = value);
    assert_eq!(
        of_op("delta", json!("3.5")),
        r#"tx.ops[1].delta: expected a whole number from -2^127 to 2^127 - 1 as a decimal string, got "3.5""#
    );
    assert_eq!(
        of_op("delta", json!("+3")),
        r#"tx.ops[1].delta: expected a whole number from -2^127 to 2^127 - 1 as a decimal string, got "+3""#
    );
    assert_eq!(
        of_op("delta", json!((1_u128 << 127).to_string())),
        "tx.ops[1].delta: expected a whole number from -2^127 to 2^127 - 1 as a decimal string, got \
         \"170141183460469231731687303715884105728\""
    );
    assert_eq!(of_op("key", json!(4)), "tx.ops[1].key: expected text, got 4");
    assert_eq!(
        of_op("value", json!("")),
        "tx.ops[1].value: expected no such field; tx.ops[1] has op, key, delta, min, max"
    );
    assert!(of_op("op", json!("burn")).starts_with(r#"tx.ops[1].op: expected "put", "delete""#));
    assert!(
        refusal(|json| json["salt"] = json!("18446744073709551616"))
            .starts_with("tx.salt: expected a number")
    );
    assert!(refusal(|json| json["ops"] = json!({})).starts_with("tx.ops: expected an array of at most 128"));
    assert_eq!(
        refusal(|json| json["ops"] = vec![json!({}); 129].into()),
        "tx.ops: expected an array of at most 128, got an array of 129"
    );
    assert!(refusal(|json| json["ops"][0] = json!([])).starts_with("tx.ops[0]: expected an object"));
}

#[test]
fn a_transaction_with_bytes_that_are_no_text_is_written_in_hex_and_says_so() {
    let mut transaction = unsigned_from_json(&sample(), "tx", Encoding::Utf8).unwrap();
    transaction.ops.push(Op::Put { key: Key::from("k"), value: vec![0xff, 0xfe] });
    let mut json = unsigned_to_json(&transaction, Encoding::Utf8);
    assert_eq!(json["encoding"], "hex");
    assert_eq!(json["ops"][0], json!({"op": "put", "key": "0x6b", "value": "0x76"}), "all or none");
    assert_eq!(json["ops"][2]["value"], "0xfffe");
    assert_eq!(unsigned_from_json(&json, "tx", Encoding::Utf8), Ok(transaction.clone()));
    assert_eq!(unsigned_to_json(&transaction, Encoding::Base64).get("encoding"), None);

    json["encoding"] = json!("latin1");
    let refused = unsigned_from_json(&json, "tx", Encoding::Utf8).unwrap_err().to_string();
    assert_eq!(refused, r#"tx.encoding: expected "hex", "utf8" or "base64", got "latin1""#);
}

#[test]
fn an_id_beside_a_transaction_has_to_be_its_own() {
    let transaction = unsigned_from_json(&sample(), "tx", Encoding::Utf8).unwrap();
    let signed = SignedTransaction { transaction, signature: Signature([7; 64]) };
    let mut json = signed_to_json(&signed, Encoding::Utf8);
    json.insert("txId".into(), signed.id().to_string().into());
    assert_eq!(signed_from_json(&json, "tx", Encoding::Utf8), Ok(signed));
    json["txId"] = json!(Hash([1; 32]).to_string());
    assert_eq!(signed_from_json(&json, "tx", Encoding::Utf8).unwrap_err().path, "tx.txId");
}

#[test]
fn a_change_that_leaves_a_parameter_out_is_refused_and_never_filled_up() {
    let approving = |change: Value| {
        let op = json!({"op": "approve", "change": change});
        let mut json = sample();
        json["ops"] = json!([op]);
        unsigned_from_json(&json, "tx", Encoding::Utf8).map_err(|error| error.to_string())
    };
    let parameters = serde_json::to_value(Parameters::default()).unwrap();
    let whole = approving(json!({"version": 2, "parameters": parameters})).unwrap();
    assert!(whole.approves().is_some());

    let mut less = parameters.clone();
    less.as_object_mut().unwrap().remove("idleIntervalMs");
    assert_eq!(
        approving(json!({"version": 2, "parameters": less})).unwrap_err(),
        "tx.ops[0].change.parameters.idleIntervalMs: expected a number: a change must list every parameter, got nothing"
    );
    let mut more = parameters;
    more["idleIntervall"] = json!(3);
    let refused = approving(json!({"version": 2, "parameters": more})).unwrap_err();
    assert!(
        refused.starts_with("tx.ops[0].change.parameters.idleIntervall: expected no such field"),
        "{refused}"
    );
    let nothing = approving(json!({"version": 2})).unwrap_err();
    assert_eq!(nothing, "tx.ops[0].change.parameters: expected an object, got nothing");
    let nobody = json!({"version": 2, "operators": {"accounts": ["me"], "threshold": 1}});
    let refused = approving(nobody).unwrap_err();
    assert!(refused.starts_with("tx.ops[0].change.operators.accounts[0]: expected an account"), "{refused}");
}
