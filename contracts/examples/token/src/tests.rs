use super::{CONTRACT, TokenError};
use witan_contract::testing::{Failure, Host};
use witan_contract::{Account, Call};

const ALICE: Account = Account([1; 32]);
const BOB: Account = Account([2; 32]);

/// A spender that agrees to everything.
mod spender {
    use witan_contract::{Raw, Result, export};

    export!(settle, other);

    fn settle(_: Raw) -> Result {
        Ok(())
    }

    fn other(_: Raw) -> Result {
        Ok(())
    }
}

fn deploy() -> (Host, Account) {
    let mut host = Host::new();
    let token = host.deploy(ALICE, CONTRACT, &100_u128).unwrap();
    (host, token)
}

fn balances(host: &Host, token: Account) -> [u128; 2] {
    [ALICE, BOB].map(|account| host.query(token, "balance", &account).unwrap())
}

#[test]
fn a_transfer_moves_tokens_and_emits_an_event() {
    let (mut host, token) = deploy();
    let outcome = host.call(ALICE, token, "transfer", &(BOB, 30_u128)).unwrap();
    assert_eq!(outcome.events::<(Account, Account, u128)>(), [(ALICE, BOB, 30)]);
    assert_eq!(balances(&host, token), [70, 30]);
    assert_eq!(host.query(token, "supply", &()), Ok(100_u128));
    assert_eq!(host.stored(token, &[&b"b"[..], &BOB.0].concat()), Some(&30_u128.to_le_bytes()[..]));
}

#[test]
fn transfers_mint_nothing() {
    let (mut host, token) = deploy();
    assert_eq!(
        host.call(ALICE, token, "transfer", &(BOB, 101_u128)),
        Err(TokenError::InsufficientFunds.into())
    );
    host.call(ALICE, token, "transfer", &(ALICE, 100_u128)).unwrap();
    assert_eq!(balances(&host, token), [100, 0]);
}

#[test]
fn only_an_approved_spender_that_settles_this_transfer_gives_tokens_away() {
    let (mut host, token) = deploy();
    let [spender, stranger] = [(); 2].map(|()| host.deploy(BOB, spender::CONTRACT, &()).unwrap());
    host.call(ALICE, token, "approve", &(spender, 15_u128)).unwrap();
    let take = Call::new(token, "transfer_from", &(ALICE, 10_u128));
    assert_eq!(host.submit(BOB, take.clone()), Err(TokenError::NotSettled.into()));

    let mut take_with = |contract, method, terms: (Account, Account, u128)| {
        host.transact(BOB, &[take.clone().into(), Call::new(contract, method, &terms).into()]).err()
    };
    let refused = |error: TokenError| Some(Failure::from(error));
    for terms in [(stranger, ALICE, 10), (token, BOB, 10), (token, ALICE, 9)] {
        assert_eq!(take_with(spender, "settle", terms), refused(TokenError::NotSettled));
    }
    let terms = (token, ALICE, 10);
    assert_eq!(take_with(spender, "other", terms), refused(TokenError::NotSettled));
    assert_eq!(take_with(stranger, "settle", terms), refused(TokenError::InsufficientAllowance));
    assert_eq!(take_with(spender, "settle", terms), None);
    assert_eq!(take_with(spender, "settle", terms), refused(TokenError::InsufficientAllowance));
    assert_eq!(balances(&host, token), [90, 10]);
    assert_eq!(host.query(token, "allowance", &(ALICE, spender)), Ok(5_u128));
}
