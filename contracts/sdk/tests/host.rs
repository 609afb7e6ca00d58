//! The SDK on its test host.

use witan_contract::testing::{Cause, Failure, Host, Outcome};
use witan_contract::{Account, Call, Error, Op, Raw};

const ALICE: Account = Account([1; 32]);
const BOB: Account = Account([2; 32]);

mod probe {
    use witan_contract::{Account, Error, Item, Map, Op, Raw, Result, ensure, env, export};

    const DATA: Map<Raw, Raw> = Map::new(b"");
    const NUMBER: Item<u32> = Item::new(b"n");

    export!(_init, number, put, remove, context: payable, pay, emit, divide, is_tipped);

    fn _init(number: u32) -> Result {
        NUMBER.set(&number);
        ensure(number > 0, Error(7))
    }

    fn number() -> Result<Option<u32>> {
        Ok(NUMBER.get())
    }

    fn put(key: Vec<u8>, bytes: u32) -> Result {
        DATA.set(&Raw(key), &Raw(vec![0; bytes as usize]));
        Ok(())
    }

    fn remove() -> Result {
        NUMBER.remove();
        Ok(())
    }

    fn context() -> Result<(Account, Account, u64, u128, u32)> {
        Ok((env::signer(), env::contract(), env::time_ms(), env::deposit(), env::op_index()))
    }

    fn pay(amounts: Vec<u128>) -> Result {
        amounts.into_iter().for_each(env::pay);
        Ok(())
    }

    fn emit(event_bytes: u32, output: Raw) -> Result<Raw> {
        env::emit(&Raw(vec![0; event_bytes as usize]));
        Ok(output)
    }

    fn divide(divisor: u32) -> Result<u32> {
        NUMBER.remove();
        Ok(12 / divisor)
    }

    fn is_tipped(offset: i32) -> Result<Option<bool>> {
        Ok(env::neighbour(offset).map(|op| op == Op::Transfer { to: env::contract(), amount: 1 }))
    }
}

mod wider {
    use witan_contract::{Item, Result, export};

    export!(_migrate, number);

    fn _migrate(factor: u64) -> Result {
        let old = Item::<u32>::new(b"n").get().unwrap_or(0);
        Item::new(b"n").set(&(u64::from(old) * factor));
        Ok(())
    }

    fn number() -> Result<Option<u64>> {
        Ok(Item::new(b"n").get())
    }
}

mod hookless {
    witan_contract::export!(nothing);

    fn nothing() -> witan_contract::Result {
        Ok(())
    }
}

fn deploy() -> (Host, Account) {
    let mut host = Host::new();
    host.set_balance(ALICE, 100);
    let probe = host.deploy(ALICE, probe::CONTRACT, &5_u32).unwrap();
    (host, probe)
}

fn deposit(probe: Account, deposit: u128) -> Call {
    Call { deposit, ..Call::new(probe, "context", &()) }
}

#[test]
fn a_method_sees_its_context() {
    let (mut host, probe) = deploy();
    host.set_time_ms(1_234);
    let outcomes = host.transact(ALICE, &[Op::Other, deposit(probe, 30).into()]).unwrap();
    assert_eq!(outcomes[1].output::<(Account, Account, u64, u128, u32)>(), (ALICE, probe, 1_234, 30, 1));
    assert_eq!([ALICE, probe].map(|account| host.balance(account)), [70, 30]);
}

#[test]
fn a_failure_undoes_the_ops_on_all_contracts() {
    let (mut host, first) = deploy();
    let second = host.deploy(BOB, probe::CONTRACT, &6_u32).unwrap();
    let ops = |divisor: u32| {
        [deposit(first, 30), Call::new(first, "remove", &()), Call::new(second, "divide", &divisor)]
            .map(Op::from)
    };
    let state = |host: &Host| {
        ([first, second].map(|it| host.query::<Option<u32>>(it, "number", &()).unwrap()), host.balance(ALICE))
    };
    assert_eq!(host.transact(ALICE, &ops(0)), Err(Failure::at(2, Cause::Panicked)));
    assert_eq!(state(&host), ([Some(5), Some(6)], 100));
    host.transact(ALICE, &ops(1)).unwrap();
    assert_eq!(state(&host), ([None, None], 70));
}

#[test]
fn payments_must_be_declared_and_funded() {
    let (mut host, probe) = deploy();
    assert_eq!(host.submit(ALICE, deposit(probe, 101)), Err(Cause::InsufficientBalance.into()));
    host.submit(ALICE, deposit(probe, 10)).unwrap();
    let pay = |withdraw| [Call { withdraw, ..Call::new(probe, "pay", &vec![2_u128, 4]) }.into()];
    for wrong in [5, 7] {
        assert_eq!(host.transact(BOB, &pay(wrong)), Err(Cause::WrongWithdrawal.into()));
    }
    host.transact(BOB, &pay(6)).unwrap();
    assert_eq!(host.transact(BOB, &pay(6)), Err(Cause::InsufficientBalance.into()));
    assert_eq!(host.call(BOB, probe, "pay", &vec![u128::MAX, 1]), Err(Cause::LimitExceeded.into()));
    assert_eq!(host.call(BOB, probe, "pay", &vec![3_u128]).unwrap().paid, 3);
    assert_eq!([BOB, probe].map(|account| host.balance(account)), [9, 1]);
}

#[test]
fn bad_calls_name_their_cause() {
    let (mut host, probe) = deploy();
    assert_eq!(host.call(ALICE, BOB, "number", &()), Err(Cause::NoContract.into()));
    for method in ["absent", "_init"] {
        assert_eq!(host.call(ALICE, probe, method, &1_u32), Err(Cause::NoMethod.into()));
    }
    for bytes in [3, 5] {
        assert_eq!(host.call(ALICE, probe, "divide", &Raw(vec![1; bytes])), Err(Error::BAD_INPUT.into()));
    }
    let gift = Call { deposit: 1, ..Call::new(probe, "number", &()) };
    assert_eq!(host.submit(ALICE, gift), Err(Error::NOT_PAYABLE.into()));
    host.call(ALICE, probe, "put", &("n", 3_u32)).unwrap();
    assert_eq!(host.call(ALICE, probe, "number", &()), Err(Error::BAD_STATE.into()));
}

#[test]
fn a_query_changes_nothing() {
    let (host, probe) = deploy();
    let refused = Err::<(), _>(Cause::ReadOnly.into());
    assert_eq!(host.query(probe, "put", &("k", 1_u32)), refused);
    assert_eq!(host.query(probe, "remove", &()), refused);
    assert_eq!(host.query(probe, "pay", &vec![0_u128]), refused);
    assert_eq!(host.query(probe, "emit", &0_u32), refused);
}

#[test]
fn sizes_have_the_limits_of_the_ledger() {
    use witan_types::contract::{MAX_CONTRACT_OPS, MAX_DATA_KEY_BYTES, MAX_INPUT_BYTES, MAX_RESULT_BYTES};
    use witan_types::transaction::{MAX_TRANSACTION_BYTES, MAX_VALUE_BYTES};

    let (mut host, probe) = deploy();
    let mut run =
        |calls: Vec<Call>| host.transact(ALICE, &Vec::from_iter(calls.into_iter().map(Op::from))).err();
    let put = |key: usize, value: usize| Call::new(probe, "put", &(vec![1_u8; key], value as u32));
    let emit = |event: usize, output: usize| Call::new(probe, "emit", &(event as u32, Raw(vec![0; output])));
    let input = |bytes: usize| Call::new(probe, "context", &Raw(vec![0; bytes]));
    let exceeded = Some(Cause::LimitExceeded.into());
    assert_eq!(run(vec![put(0, 0)]), exceeded);
    for (extra, expected) in [(0, None), (1, exceeded)] {
        assert_eq!(run(vec![put(MAX_DATA_KEY_BYTES + extra, 0)]), expected);
        assert_eq!(run(vec![put(1, MAX_VALUE_BYTES + extra)]), expected);
        assert_eq!(run(vec![emit(MAX_RESULT_BYTES - 4 + extra, 0)]), expected);
        assert_eq!(run(vec![emit(0, MAX_RESULT_BYTES - 4 + extra)]), expected);
        assert_eq!(run(vec![put(1, 1); MAX_CONTRACT_OPS + extra]), expected);
        assert_eq!(run(vec![input(MAX_INPUT_BYTES + extra)]), expected.or(Some(Error::BAD_INPUT.into())));
    }
    assert_eq!(run(vec![input(MAX_TRANSACTION_BYTES / 2); 2]), exceeded);
}

#[test]
fn a_method_sees_its_neighbours() {
    let (mut host, probe) = deploy();
    for (offset, expected) in [(-2, None), (-1, Some(true)), (0, Some(false)), (1, Some(false)), (2, None)] {
        let call = Call::new(probe, "is_tipped", &offset);
        let outcomes = host.transact(ALICE, &[Op::Transfer { to: probe, amount: 1 }, call.into(), Op::Other]);
        assert_eq!(outcomes.unwrap()[1].output::<Option<bool>>(), expected, "{offset}");
    }
    assert_eq!(host.balance(probe), 5);
}

#[test]
fn deploys_and_upgrades_run_their_hooks() {
    let (mut host, probe) = deploy();
    assert_eq!(host.deploy(ALICE, probe::CONTRACT, &0_u32), Err(Error(7).into()));
    assert_eq!(host.deploy(ALICE, hookless::CONTRACT, &1_u8), Err(Cause::NoMethod.into()));
    assert_eq!(host.upgrade(BOB, probe, wider::CONTRACT, &2_u64), Err(Cause::NotAdmin.into()));
    assert_eq!(host.upgrade(ALICE, probe, wider::CONTRACT, &()), Err(Error::BAD_INPUT.into()));
    assert_eq!(host.query(probe, "number", &()), Ok(Some(5_u32)));
    host.upgrade(ALICE, probe, wider::CONTRACT, &2_u64).unwrap();
    assert_eq!(host.query(probe, "number", &()), Ok(Some(10_u64)));
    assert_eq!(host.upgrade(ALICE, probe, hookless::CONTRACT, &()), Ok(Outcome::default()));
}

#[test]
fn the_ops_of_the_ledger_decode() {
    use witan_types::{Key, Op as LedgerOp, PublicKey, codec};

    let decode = |op| Op::decode(&codec::encode(&op));
    let bob = witan_types::Account(PublicKey(BOB.0));
    assert_eq!(decode(LedgerOp::Transfer { to: bob, amount: 3 }), Some(Op::Transfer { to: BOB, amount: 3 }));
    assert_eq!(decode(LedgerOp::Get { key: Key(vec![1]) }), Some(Op::Other));
    let call = LedgerOp::Call {
        contract: bob,
        method: "m".into(),
        input: vec![9],
        fuel: 1,
        deposit: 2,
        withdraw: 3,
    };
    assert_eq!(decode(call), Some(Call { deposit: 2, withdraw: 3, ..Call::new(BOB, "m", &9_u8) }.into()));
}
