//! `witan-contract`, as a contract's native tests compile it.

use witan_contract::testing::{Cause, Code, Failure, Host, Outcome};
use witan_contract::{Account, Call, Error, Item, Map, Op, Raw, Result, ensure, env, errors, export};

built!(Call { contract: Account, method: Vec<u8>, input: Vec<u8>, deposit: u128, withdraw: u128 });
read!(Outcome { output: Vec<u8>, events: Vec<Vec<u8>>, paid: u128 });
read!(Failure { op: u32, cause: Cause });

signatures! {
    Account => fn([u8; 32]) -> Account;
    Raw => fn(Vec<u8>) -> Raw;
    Error => fn(u32) -> Error;
    env::signer => fn() -> Account;
    env::contract => fn() -> Account;
    env::time_ms => fn() -> u64;
    env::deposit => fn() -> u128;
    env::neighbour => fn(i32) -> Option<Op>;
    env::pay => fn(u128);
    env::emit => fn(&u64);
    env::fail => fn(Error) -> !;
    Item::<u64>::get => fn(&Item<u64>) -> Option<u64>;
    Item::<u64>::set => fn(&Item<u64>, &u64);
    Map::<u8, u64>::get => fn(&Map<u8, u64>, &u8) -> Option<u64>;
    Map::<u8, u64>::remove => fn(&Map<u8, u64>, &u8);
    Op::Call => fn(Call) -> Op;
    Call::new => fn(Account, &str, &u64) -> Call;
    Cause::Rejected => fn(Error) -> Cause;
    Host::set_balance => fn(&mut Host, Account, u128);
    Host::deploy => fn(&mut Host, Account, Code, &u64) -> Result<Account, Failure>;
    Host::upgrade => fn(&mut Host, Account, Account, Code, &u64) -> Result<Outcome, Failure>;
    Host::call => fn(&mut Host, Account, Account, &str, &u64) -> Result<Outcome, Failure>;
    Host::transact => fn(&mut Host, Account, &[Op]) -> Result<Vec<Outcome>, Failure>;
    Host::query => fn(&Host, Account, &str, &u64) -> Result<u128, Failure>;
}

errors! {
    enum PledgeError {
        TooSmall = 1,
    }
}

const MINIMUM: Item<u128> = Item::new(b"m");
const PLEDGES: Map<Account, u128> = Map::new(b"p");

fn _init(minimum: u128) -> Result {
    MINIMUM.set(&minimum);
    Ok(())
}

fn pledge() -> Result {
    ensure(MINIMUM.get() <= Some(env::deposit()), PledgeError::TooSmall)?;
    PLEDGES.set(&env::signer(), &env::deposit());
    Ok(())
}

export!(_init, pledge: payable);

const _: Code = CONTRACT;
