//! A counter that anyone can increment.

#![no_std]

use witan_contract::{Item, Result, env, errors, export};

errors! {
    /// A failed call shows its code, and its transaction has no effect.
    pub enum CounterError {
        Overflow = 1,
    }
}

const COUNT: Item<u64> = Item::new(b"count");

export!(increment, count);

/// Adds one, and returns the new count.
fn increment() -> Result<u64> {
    let count = count()?.checked_add(1).ok_or(CounterError::Overflow)?;
    COUNT.set(&count);
    env::emit(&count);
    Ok(count)
}

fn count() -> Result<u64> {
    Ok(COUNT.get().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::CONTRACT;
    use witan_contract::Account;
    use witan_contract::testing::Host;

    #[test]
    fn each_call_adds_one() {
        let mut host = Host::new();
        let alice = Account([1; 32]);
        let counter = host.deploy(alice, CONTRACT, &()).unwrap();

        host.call(alice, counter, "increment", &()).unwrap();
        let second = host.call(alice, counter, "increment", &()).unwrap();

        assert_eq!(second.output::<u64>(), 2);
        assert_eq!(second.events::<u64>(), [2]);
        assert_eq!(host.query(counter, "count", &()), Ok(2_u64));
    }
}
