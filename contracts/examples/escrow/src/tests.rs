use super::{CONTRACT, EscrowError};
use witan_contract::testing::Host;
use witan_contract::{Account, Call};

const PAYER: Account = Account([1; 32]);
const PAYEE: Account = Account([2; 32]);
const ARBITER: Account = Account([3; 32]);
const ID: u64 = 7;
const KEY: (Account, u64) = (PAYER, ID);
const DEADLINE_MS: u64 = 1_000;

fn open(escrow: Account, id: u64, deposit: u128) -> Call {
    Call { deposit, ..Call::new(escrow, "open", &(id, PAYEE, ARBITER, DEADLINE_MS)) }
}

/// An escrow of 40 out of the payer's 100, just before its deadline.
fn opened() -> (Host, Account) {
    let mut host = Host::new();
    host.set_balance(PAYER, 100);
    let escrow = host.deploy(PAYER, CONTRACT, &()).unwrap();
    host.submit(PAYER, open(escrow, ID, 40)).unwrap();
    host.set_time_ms(DEADLINE_MS - 1);
    (host, escrow)
}

#[test]
fn the_payee_claims_a_released_escrow_once_and_even_after_the_deadline() {
    for releaser in [PAYER, ARBITER] {
        let (mut host, escrow) = opened();
        assert_eq!(host.call(PAYEE, escrow, "claim", &KEY), Err(EscrowError::NotReleased.into()));
        assert_eq!(host.call(PAYEE, escrow, "release", &KEY), Err(EscrowError::WrongSigner.into()));
        host.call(releaser, escrow, "release", &KEY).unwrap();
        assert_eq!(host.call(releaser, escrow, "release", &KEY), Err(EscrowError::AlreadyReleased.into()));
        assert_eq!(host.query(escrow, "escrow", &KEY), Ok((PAYEE, ARBITER, DEADLINE_MS, 40_u128, true)));

        host.set_time_ms(DEADLINE_MS);
        assert_eq!(host.call(PAYER, escrow, "refund", &ID), Err(EscrowError::AlreadyReleased.into()));
        assert_eq!(host.call(releaser, escrow, "claim", &KEY), Err(EscrowError::WrongSigner.into()));
        let claimed = host.call(PAYEE, escrow, "claim", &KEY).unwrap();
        assert_eq!(claimed.events::<(u8, Account, u64, u128)>(), [(2, PAYER, ID, 40)]);
        assert_eq!(host.call(PAYEE, escrow, "claim", &KEY), Err(EscrowError::NotFound.into()));
        assert_eq!([PAYER, PAYEE, escrow].map(|account| host.balance(account)), [60, 40, 0]);
    }
}

#[test]
fn the_payer_gets_one_refund_from_the_deadline_on() {
    let (mut host, escrow) = opened();
    assert_eq!(host.call(PAYER, escrow, "refund", &ID), Err(EscrowError::TooEarly.into()));
    host.set_time_ms(DEADLINE_MS);
    assert_eq!(host.call(ARBITER, escrow, "release", &KEY), Err(EscrowError::TooLate.into()));
    assert_eq!(host.call(PAYEE, escrow, "refund", &ID), Err(EscrowError::NotFound.into()));
    host.call(PAYER, escrow, "refund", &ID).unwrap();
    assert_eq!(host.call(PAYER, escrow, "refund", &ID), Err(EscrowError::NotFound.into()));
    assert_eq!([PAYER, escrow].map(|account| host.balance(account)), [100, 0]);
}

#[test]
fn opening_needs_a_free_id_a_deposit_and_a_future_deadline() {
    let (mut host, escrow) = opened();
    assert_eq!(host.submit(PAYER, open(escrow, ID, 1)), Err(EscrowError::IdInUse.into()));
    assert_eq!(host.submit(PAYER, open(escrow, ID + 1, 0)), Err(EscrowError::NoDeposit.into()));
    host.set_time_ms(DEADLINE_MS);
    assert_eq!(host.submit(PAYER, open(escrow, ID + 1, 1)), Err(EscrowError::TooLate.into()));
    assert_eq!(host.balance(PAYER), 60);
}
