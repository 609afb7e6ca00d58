//! A token with a fixed supply. Owners can let another contract, such as a swap, give their tokens away.

#![no_std]

#[cfg(test)]
mod tests;

use witan_contract::{Account, Item, Map, Op, Raw, Result, ensure, env, errors, export};

errors! {
    pub enum TokenError {
        InsufficientFunds = 1,
        NotSettled = 2,
        InsufficientAllowance = 3,
    }
}

const SUPPLY: Item<u128> = Item::new(b"s");
const BALANCES: Map<Account, u128> = Map::new(b"b");
/// By owner and spender.
const ALLOWANCES: Map<(Account, Account), u128> = Map::new(b"a");

export!(_init, transfer, approve, transfer_from, balance, allowance, supply);

fn _init(supply: u128) -> Result {
    SUPPLY.set(&supply);
    BALANCES.set(&env::signer(), &supply);
    Ok(())
}

fn transfer(to: Account, amount: u128) -> Result {
    move_tokens(env::signer(), to, amount)
}

fn approve(spender: Account, amount: u128) -> Result {
    ALLOWANCES.set(&(env::signer(), spender), &amount);
    Ok(())
}

/// Moves the owner's tokens to the signer. The spender consents in the next op, whose failure would undo this one.
fn transfer_from(owner: Account, amount: u128) -> Result {
    let next = env::neighbour(1).and_then(Op::into_call).ok_or(TokenError::NotSettled)?;
    let (token, from, settled, Raw(_)) = next.arguments().ok_or(TokenError::NotSettled)?;
    let is_this_transfer = (env::contract(), owner, amount) == (token, from, settled);
    ensure(next.method == b"settle" && is_this_transfer, TokenError::NotSettled)?;
    let key = (owner, next.contract);
    let left = ALLOWANCES.get(&key).and_then(|allowed| allowed.checked_sub(amount));
    ALLOWANCES.set(&key, &left.ok_or(TokenError::InsufficientAllowance)?);
    move_tokens(owner, env::signer(), amount)
}

fn balance(of: Account) -> Result<u128> {
    Ok(BALANCES.get(&of).unwrap_or(0))
}

fn allowance(owner: Account, spender: Account) -> Result<u128> {
    Ok(ALLOWANCES.get(&(owner, spender)).unwrap_or(0))
}

fn supply() -> Result<u128> {
    Ok(SUPPLY.get().unwrap_or(0))
}

fn move_tokens(from: Account, to: Account, amount: u128) -> Result {
    BALANCES.set(&from, &balance(from)?.checked_sub(amount).ok_or(TokenError::InsufficientFunds)?);
    // Read after the debit, so that a transfer to oneself mints nothing. The sum is at most the supply.
    BALANCES.set(&to, &(balance(to)? + amount));
    env::emit(&(from, to, amount));
    Ok(())
}
