use super::*;
use crate::contract::{code_keys, data_key, descriptor_key, event_count_key, result_key};
use crate::{ChainId, Check, SecretKey};

fn account(seed: u8) -> Account {
    Account(SecretKey::from_seed([seed; 32]).public())
}

fn form(checks: Vec<Check>, ops: Vec<Op>) -> Result<(), TransactionError> {
    Transaction { chain: ChainId::default(), signer: account(1), salt: 0, expires_at_ms: 0, checks, ops }
        .check_form()
}

fn force(key: Key, value: ForcedValue) -> Result<(), TransactionError> {
    form(vec![], vec![Op::Force { key, value }])
}

#[test]
fn any_key_of_an_account_or_a_contracts_storage_can_be_forced_and_no_other_system_key() {
    let (other, bytes) = (account(2), || ForcedValue::Bytes(vec![1]));
    let owned = Key(format!("@{other}/name").into_bytes());
    for key in ["plain".into(), owned, data_key(&other, b"n"), data_key(&other, b""), event_count_key(&other)]
    {
        assert_eq!(force(key, bytes()), Ok(()));
    }
    let [code, _] = code_keys(&other);
    let upper = Key(format!("@{}/balance", other.to_string().to_uppercase()).into_bytes());
    for key in [
        Key::balance_of(&other),
        Key::balance_of(&account(1)),
        upper,
        descriptor_key(&other),
        code,
        result_key(&other),
        Key([event_count_key(&other).0, b"x".to_vec()].concat()),
        "@/data/{nobody}/n".into(),
        "@nobody/n".into(),
        Key(vec![0, 1]),
    ] {
        assert_eq!(force(key.clone(), bytes()), Err(TransactionError::ForbiddenKey(key)));
    }
    let key = data_key(&other, b"n");
    assert_eq!(force(key.clone(), ForcedValue::Counter(1)), Err(TransactionError::ForbiddenKey(key)));
}

#[test]
fn a_forced_value_has_the_bounds_of_the_op_that_builds_it() {
    let list = |bytes| force("k".into(), ForcedValue::List(vec![vec![0; bytes]]));
    assert_eq!(list(MAX_VALUE_BYTES - 9), Ok(()));
    assert_eq!(list(MAX_VALUE_BYTES - 8), Err(TransactionError::ValueTooLarge(MAX_VALUE_BYTES + 1)));
    assert_eq!(force("k".into(), ForcedValue::List(vec![])), Err(TransactionError::EmptyList));
    let timeless = ForcedValue::Expiring { bytes: vec![], ttl_ms: 0 };
    assert_eq!(force("k".into(), timeless), Err(TransactionError::Ttl(0)));
}

#[test]
fn forced_writes_share_a_transaction_only_with_each_other() {
    let forced = || Op::Force { key: "k".into(), value: ForcedValue::Counter(1) };
    let contract = Op::ForceContract { contract: account(2), code: vec![], admin: None };
    assert_eq!(form(vec![], vec![forced(), contract]), Ok(()));
    assert_eq!(form(vec![], vec![forced(), Op::Get { key: "k".into() }]), Err(TransactionError::ForceAlone));
    assert_eq!(
        form(vec![Check::Absent { key: "k".into() }], vec![forced()]),
        Err(TransactionError::ForceAlone)
    );
}
