//! An order book that swaps two tokens atomically, whichever shards they are on. A taker signs three consecutive ops:
//!
//! ```text
//! give_token.transfer_from(maker, give_amount)
//! swap.settle(give_token, maker, give_amount, id)
//! want_token.transfer(maker, want_amount)
//! ```

#![no_std]

#[cfg(test)]
mod tests;

use borsh::{BorshDeserialize, BorshSerialize};
use witan_contract::{Account, Map, Result, ensure, env, errors, export};

errors! {
    pub enum SwapError {
        IdInUse = 1,
        NotFound = 2,
        WrongTerms = 3,
        NotDelivered = 4,
        NotPaid = 5,
    }
}

#[derive(BorshSerialize, BorshDeserialize)]
struct Order {
    give_token: Account,
    give_amount: u128,
    want_token: Account,
    want_amount: u128,
}

#[derive(BorshSerialize)]
enum Step {
    Offered,
    Cancelled,
    Settled,
}

/// By maker and id.
const ORDERS: Map<(Account, u64), Order> = Map::new(b"o");

export!(offer, cancel, settle, order);

fn offer(id: u64, order: Order) -> Result {
    let key = (env::signer(), id);
    ensure(ORDERS.get(&key).is_none(), SwapError::IdInUse)?;
    ORDERS.set(&key, &order);
    env::emit(&(Step::Offered, key));
    Ok(())
}

fn cancel(id: u64) -> Result {
    let maker = env::signer();
    order(maker, id)?;
    close(Step::Cancelled, (maker, id))
}

/// Its success lets `token` give `amount` of the maker's tokens to the signer.
fn settle(token: Account, maker: Account, amount: u128, id: u64) -> Result {
    let order = order(maker, id)?;
    ensure((token, amount) == (order.give_token, order.give_amount), SwapError::WrongTerms)?;
    // The offsets are fixed, so that one payment cannot settle two orders.
    let is_call = |offset, token, method, amount: u128| {
        env::neighbour(offset).is_some_and(|op| op.is_call(token, method, &(maker, amount)))
    };
    ensure(is_call(-1, token, "transfer_from", amount), SwapError::NotDelivered)?;
    ensure(is_call(1, order.want_token, "transfer", order.want_amount), SwapError::NotPaid)?;
    close(Step::Settled, (maker, id))
}

fn order(maker: Account, id: u64) -> Result<Order> {
    Ok(ORDERS.get(&(maker, id)).ok_or(SwapError::NotFound)?)
}

fn close(step: Step, key: (Account, u64)) -> Result {
    ORDERS.remove(&key);
    env::emit(&(step, key));
    Ok(())
}
