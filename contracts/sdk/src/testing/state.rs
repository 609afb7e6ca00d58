//! The balances and contracts of the test host. After an error, the host restores an earlier copy.

use super::sys::{self, Frame, Storage};
use super::{Cause, Code, Outcome};
use crate::Account;
use std::collections::BTreeMap;
use std::mem;

#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) balances: BTreeMap<Account, u128>,
    pub(super) contracts: BTreeMap<Account, Contract>,
}

impl State {
    pub(super) fn balance(&self, account: Account) -> u128 {
        self.balances.get(&account).copied().unwrap_or(0)
    }

    pub(super) fn transfer(&mut self, from: Account, to: Account, amount: u128) -> Result<(), Cause> {
        self.balances.insert(from, self.balance(from).checked_sub(amount).ok_or(Cause::InsufficientBalance)?);
        self.balances.insert(to, self.balance(to).checked_add(amount).ok_or(Cause::LimitExceeded)?);
        Ok(())
    }

    pub(super) fn contract(&mut self, address: Account) -> Result<&mut Contract, Cause> {
        self.contracts.get_mut(&address).ok_or(Cause::NoContract)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Contract {
    pub(super) code: Code,
    pub(super) admin: Account,
    pub(super) storage: Storage,
}

impl Contract {
    pub(super) fn new(code: Code, admin: Account) -> Contract {
        Contract { code, admin, storage: Storage::new() }
    }

    pub(super) fn invoke(&mut self, name: &[u8], frame: Frame) -> Result<Outcome, Cause> {
        let (_, method) = self.code.0.iter().find(|(it, _)| it.as_bytes() == name).ok_or(Cause::NoMethod)?;
        let frame = sys::run(*method, Frame { storage: mem::take(&mut self.storage), ..frame })?;
        self.storage = frame.storage;
        Ok(frame.outcome)
    }
}
