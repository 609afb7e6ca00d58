//! An escrow of native balance. The payee can claim it once it is released; the payer can take it back if the deadline
//! comes first.

#![no_std]

#[cfg(test)]
mod tests;

use borsh::{BorshDeserialize, BorshSerialize};
use witan_contract::{Account, Map, Result, ensure, env, errors, export};

errors! {
    pub enum EscrowError {
        IdInUse = 1,
        NotFound = 2,
        WrongSigner = 3,
        TooLate = 4,
        TooEarly = 5,
        NotReleased = 6,
        NoDeposit = 7,
        AlreadyReleased = 8,
    }
}

#[derive(BorshSerialize, BorshDeserialize)]
struct Escrow {
    payee: Account,
    arbiter: Account,
    deadline_ms: u64,
    amount: u128,
    is_released: bool,
}

#[derive(BorshSerialize)]
enum Step {
    Opened,
    Released,
    Claimed,
    Refunded,
}

/// By payer and id, so that nobody can occupy another payer's id.
const ESCROWS: Map<(Account, u64), Escrow> = Map::new(b"e");

export!(open: payable, release, claim, refund, escrow);

fn open(id: u64, payee: Account, arbiter: Account, deadline_ms: u64) -> Result {
    let (key, amount) = ((env::signer(), id), env::deposit());
    ensure(amount > 0, EscrowError::NoDeposit)?;
    ensure(env::time_ms() < deadline_ms, EscrowError::TooLate)?;
    ensure(ESCROWS.get(&key).is_none(), EscrowError::IdInUse)?;
    ESCROWS.set(&key, &Escrow { payee, arbiter, deadline_ms, amount, is_released: false });
    env::emit(&(Step::Opened, key, amount));
    Ok(())
}

/// A contract pays only the signer, so the payee collects the amount with `claim`.
fn release(payer: Account, id: u64) -> Result {
    let escrow = escrow(payer, id)?;
    ensure([payer, escrow.arbiter].contains(&env::signer()), EscrowError::WrongSigner)?;
    ensure(!escrow.is_released, EscrowError::AlreadyReleased)?;
    ensure(env::time_ms() < escrow.deadline_ms, EscrowError::TooLate)?;
    ESCROWS.set(&(payer, id), &Escrow { is_released: true, ..escrow });
    env::emit(&(Step::Released, payer, id, escrow.amount));
    Ok(())
}

fn claim(payer: Account, id: u64) -> Result {
    let escrow = escrow(payer, id)?;
    ensure(env::signer() == escrow.payee, EscrowError::WrongSigner)?;
    ensure(escrow.is_released, EscrowError::NotReleased)?;
    close(Step::Claimed, (payer, id), escrow.amount)
}

fn refund(id: u64) -> Result {
    let payer = env::signer();
    let escrow = escrow(payer, id)?;
    ensure(!escrow.is_released, EscrowError::AlreadyReleased)?;
    ensure(env::time_ms() >= escrow.deadline_ms, EscrowError::TooEarly)?;
    close(Step::Refunded, (payer, id), escrow.amount)
}

fn escrow(payer: Account, id: u64) -> Result<Escrow> {
    Ok(ESCROWS.get(&(payer, id)).ok_or(EscrowError::NotFound)?)
}

fn close(step: Step, key: (Account, u64), amount: u128) -> Result {
    ESCROWS.remove(&key);
    env::pay(amount);
    env::emit(&(step, key, amount));
    Ok(())
}
